//! What the balancers send while all is well, and plain VRRP.

use super::{NODES, PATIENCE};
use crate::checks::{built, converged, healthy, holders, login};
use crate::failover::holder::closed_public_port;
use crate::lab::Lab;
use crate::load::{kill_up, up_while_users_log_in, up_without_a_host};
use crate::poll::until;

const VERDICTS: &str = "/run/keepalived.kuboard-ha";

/// On a busy machine, a late advert is a reason for beacons. So one quiet minute is enough.
pub fn few_broadcasts(lab: &Lab) {
    until("a minute with at most 12 broadcasts", || {
        let has = |host: &str, value: &str| lab.try_exec(host, &format!("grep -w {value} {VERDICTS}/memory"));
        NODES.iter().try_for_each(|host| has(host, "talks=0").map(drop))?;
        let holder = NODES.into_iter().find(|host| has(host, "held=5").is_ok()).ok_or("no holder")?;

        let counts = lab.exec(holder, &format!("python3 - <<'END'\n{}END", include_str!("broadcasts.py")));
        eprintln!("  broadcasts and TCP connections at {holder}: {counts}");
        let broadcasts: u32 = counts.split(' ').next().unwrap().parse().unwrap();
        if broadcasts <= 12 { Ok(()) } else { Err(counts) }
    });
}

pub fn with_ipv6(lab: &Lab) {
    lab.run(&["down", "--delete-data", "kuboard"]).exits(0);
    let text = lab.inventory.text();
    let mut lines = vec![text.split_once("\nhosts:").unwrap().0.to_owned(), "hosts:".to_owned()];
    for (place, host) in NODES.into_iter().enumerate() {
        let own = format!("fd00:99::1{place}");
        lab.exec(
            host,
            &format!(
                "sysctl -qw net.ipv6.conf.all.disable_ipv6=0 && ip address replace {own}/64 dev eth0 nodad"
            ),
        );
        lab.exec(host, &format!("systemd-run -q systemd-socket-activate --accept -l '[{own}]:5555' true"));
        lines.push(format!("  {host}: {{ address: '{own}', ssh: {{ host: {} }} }}", lab.address(host)));
    }
    let forward = "{ 8080: ['node-1:5555', 'node-2:5555'] }";
    lines.push(format!(
        "load_balancer: {{ address: 'fd00:99::20', hosts: [{}], forward: {forward} }}\n",
        NODES.join(", ")
    ));
    lab.inventory.write(&lines.join("\n"));

    built(lab);
    few_broadcasts(lab);
}

pub fn missing_judge(lab: &Lab) {
    lab.exec(NODES[1], &format!("rm -r {VERDICTS}"));
    lab.until_status("it is named", |status| status["findings"].to_string().contains("vip.unguarded"));
    lab.exec(NODES[1], "systemctl reload keepalived");
    healthy(lab);
}

pub fn plain_vrrp(lab: &Lab) {
    lab.inventory.edit("\nload_balancer:\n", "\nload_balancer:\n  failover: vrrp\n");
    kill_up(lab, "balancer.keepalived", 2);
    up_while_users_log_in(lab).exits(0);
    converged(lab);
    lab.exec_all(
        lab.hosts.keys(),
        "! grep -E 'user root|perl' /etc/keepalived/keepalived.conf /usr/libexec/keepalived/*",
    );

    let holder = holders(lab, &NODES)[0];
    lab.exec(holder, "systemctl kill -s STOP haproxy");
    until("another host serves the address", || login(&lab.floating(), PATIENCE));
    lab.exec(holder, "systemctl kill -s CONT haproxy");

    lab.inventory.edit("  failover: vrrp\n", "");
    up_without_a_host(lab).exits(0);
    built(lab);
    closed_public_port(lab);
}
