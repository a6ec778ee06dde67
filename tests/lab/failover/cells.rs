//! Faults in the network of one balancer, as the cells of a table: each combination of host, packets and effect.

use std::fmt;

use crate::lab::Lab;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// Three balancers that run everything.
    Shared,
    /// Two balancers on hosts of their own.
    Apart,
}

impl Layout {
    /// In the order of their addresses.
    pub fn balancers(self) -> &'static [&'static str] {
        match self {
            Self::Shared => &crate::load::NODES,
            Self::Apart => &["lb-1", "lb-2"],
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Host {
    Holder,
    /// A standby with a higher address than the holder. Between equal priorities, VRRP prefers it.
    Higher,
    Lower,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    In,
    Out,
    Both,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Packets {
    /// Also those of the containers, but not ARP.
    Ip,
    /// All but SSH and established connections, as with ufw. Docker's packets pass.
    Firewall,
    PublicPort,
    Vrrp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    Dropped,
    Rejected,
    /// 30 % of them.
    Lost,
}

#[derive(Clone, Copy, Debug)]
pub struct Cell {
    pub layout: Layout,
    pub host: Host,
    pub direction: Direction,
    pub packets: Packets,
    pub effect: Effect,
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { layout, host, direction, packets, effect } = self;
        write!(f, "{layout:?} {host:?} {direction:?} {packets:?} {effect:?}")
    }
}

const HOOKS: [&str; 4] = ["INPUT -i eth0", "FORWARD -i eth0", "OUTPUT -o eth0", "FORWARD -o eth0"];

impl Cell {
    pub fn all(layout: Layout) -> Vec<Self> {
        let mut cells = Vec::new();
        for host in [Host::Holder, Host::Higher, Host::Lower] {
            for direction in [Direction::In, Direction::Out, Direction::Both] {
                for packets in [Packets::Ip, Packets::Firewall, Packets::PublicPort, Packets::Vrrp] {
                    for effect in [Effect::Dropped, Effect::Rejected, Effect::Lost] {
                        cells.push(Self { layout, host, direction, packets, effect });
                    }
                }
            }
        }
        cells.retain(|cell| !cell.is_like_another());
        cells
    }

    /// Whether the standbys miss adverts that the holder sends, or the other way round.
    fn is_deaf(self) -> bool {
        self.direction != Direction::Out && self.packets != Packets::PublicPort
    }

    fn is_like_another(self) -> bool {
        // Keepalived ignores ICMP, and the address of a standby matters only if it stops hearing adverts.
        (self.packets == Packets::Vrrp && self.effect == Effect::Rejected)
            || (self.host == Host::Lower && !self.is_deaf())
    }

    /// The holder before the fault, and the host with the fault. A holder has the highest address, so that VRRP alone would keep it.
    pub fn hosts(self) -> (&'static str, &'static str) {
        let balancers = self.layout.balancers();
        let (lower, higher) = (balancers[balancers.len() - 2], balancers[balancers.len() - 1]);
        match self.host {
            Host::Holder => (higher, higher),
            Host::Higher => (lower, higher),
            Host::Lower => (higher, lower),
        }
    }

    /// Whether the host with the fault has etcd's leader.
    pub fn hits_leader(self) -> bool {
        self.layout == Layout::Shared && self.direction == Direction::Both
    }

    pub fn begin(self, lab: &Lab, host: &str) {
        let target = match self.effect {
            Effect::Dropped => "-j DROP",
            Effect::Rejected => "-j REJECT",
            Effect::Lost => "-m statistic --mode random --probability 0.3 -j DROP",
        };
        let mut rules = vec![":FAULT -".to_owned()];
        if self.packets == Packets::Firewall {
            rules.push("-A FAULT -p tcp -m multiport --ports 22 -j RETURN".to_owned());
            // Adverts of an earlier cell must not count as an established connection.
            rules.push("-A FAULT ! -p 112 -m conntrack --ctstate ESTABLISHED,RELATED -j RETURN".to_owned());
        }
        rules.push(match self.packets {
            Packets::Ip | Packets::Firewall => format!("-A FAULT {target}"),
            Packets::Vrrp => format!("-A FAULT -p 112 {target}"),
            Packets::PublicPort => format!(
                "-A FAULT -i eth0 -p tcp --dport 80 {target}\n-A FAULT -o eth0 -p tcp --sport 80 {target}"
            ),
        });

        let mut hooks = match self.direction {
            Direction::In => HOOKS[..2].to_vec(),
            Direction::Out => HOOKS[2..].to_vec(),
            Direction::Both => HOOKS.to_vec(),
        };
        hooks.retain(|hook| self.packets == Packets::Ip || !hook.starts_with("FORWARD"));
        rules.extend(hooks.iter().map(|hook| format!("-I {hook} -j FAULT")));
        lab.exec(host, &format!("echo '*filter\n{}\nCOMMIT' | iptables-restore --noflush", rules.join("\n")));
    }

    pub fn end(lab: &Lab, host: &str) {
        let unhook = HOOKS.map(|hook| format!("iptables -D {hook} -j FAULT 2>/dev/null")).join("; ");
        lab.exec(host, &format!("{unhook}; iptables -F FAULT && iptables -X FAULT"));
    }
}

#[test]
fn each_layout_has_82_cells() {
    assert_eq!(Cell::all(Layout::Shared).len(), 3 * 33 - 17);
}
