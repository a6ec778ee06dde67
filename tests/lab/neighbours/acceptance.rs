//! A security acceptance of a cluster with `etcd.tls: all`. systemd filters on node-1, and node-2 imitates cgroup v1.

use super::reach::{CONTAINER, OUTSIDE, USER, reaches, start_neighbours};
use crate::checks::{built, converged, is_healthy};
use crate::lab::Lab;
use crate::poll::until;

const HOSTS: [&str; 2] = ["node-1", "node-2"];
/// A container with the host's network, under the user number of many database images.
const DATABASE: &str = "setpriv --reuid=999";
const INSTALL_FIREWALLS: &str =
    "apt-get install -y -qq --no-install-recommends -o Dir::Cache::archives=/root nftables ufw firewalld";
const FIREWALL_COMMANDS: [&str; 8] = [
    "systemctl stop nftables",
    "systemctl start nftables",
    "nft -f /etc/nftables.conf",
    "systemctl reload nftables",
    "nft flush table inet kuboard_ha_outgoing; iptables -t mangle -F",
    "ufw allow 22 && ufw --force enable && ufw reload && ufw disable",
    "systemctl start firewalld && firewall-cmd --complete-reload && systemctl stop firewalld",
    "systemctl stop nftables",
];

/// Asserts that root reads keys of etcd, and that nobody else does: neither from the member nor through the proxy of the replica.
fn only_root_reads(lab: &Lab, host: &str, after: &str) {
    let address = lab.address(host);
    let readers = format!(
        "for client in '' '{USER}' '{DATABASE}' \"{CONTAINER}\"; do for server in 127.0.0.1 {address} 169.254.79.1; do
            $client etcdctl --endpoints $server:2379 --command-timeout 2s get --prefix / --keys-only 2>/dev/null | grep -q . && echo \"read by ${{client:-root}}\" &
        done; done; wait"
    );
    until(&format!("only root reads keys on {host} after {after}"), || {
        let readers = lab.exec(host, &readers);
        let is_only_root = !readers.trim().is_empty() && readers.lines().all(|line| line == "read by root");
        if is_only_root { Ok(()) } else { Err(readers) }
    });

    let ports = [22, 2379, 2380].map(|port| format!("{address}/{port}"));
    until(&format!("only sshd on {host} is open after {after}"), || {
        let reached = reaches(lab, "node-3", OUTSIDE, &ports);
        if reached == [true, false, false] { Ok(()) } else { Err(format!("{reached:?}")) }
    });
}

fn reboot(lab: &Lab, host: &str) {
    lab.hosts_do("kill", &[host]);
    lab.hosts_do("start", &[host]);
    lab.until_status("healthy after the boot", is_healthy);
    start_neighbours(lab, host);
}

/// SSH sessions find no cgroup v2, and systemd filters no addresses.
pub fn imitate_cgroup_v1(lab: &Lab, host: &str) {
    lab.exec(
        host,
        "set -e; cd /etc/systemd/system; mkdir -p ssh.service.d service.d
        printf '%s\\n' '[Service]' TemporaryFileSystem=/sys/fs/cgroup >ssh.service.d/cgroup.conf
        printf '%s\\n' '[Service]' IPAddressDeny= IPAccounting=no >service.d/z-no-filter.conf
        systemctl daemon-reload; systemctl restart ssh",
    );
}

/// A lab host resolves no names once a firewall has flushed its rules.
pub fn download_firewalls(lab: &Lab) {
    for host in HOSTS {
        lab.exec(host, &format!("apt-get update -qq && {INSTALL_FIREWALLS} --download-only"));
    }
}

pub fn etcd_stays_closed(lab: &Lab) {
    imitate_cgroup_v1(lab, "node-2");
    lab.exec("node-2", "systemctl restart etcd");
    until("etcd is open without the filter", || {
        let is_open = reaches(lab, "node-3", OUTSIDE, &[format!("{}/2379", lab.address("node-2"))])[0];
        if is_open { Ok(()) } else { Err("it is closed".to_owned()) }
    });
    built(lab);

    for host in HOSTS {
        start_neighbours(lab, host);
        only_root_reads(lab, host, "`up`");

        lab.exec(host, INSTALL_FIREWALLS);
        lab.exec(
            host,
            "systemctl disable --now nftables ufw firewalld; systemctl reload kuboard-ha-outgoing",
        );
        for command in FIREWALL_COMMANDS {
            lab.exec(host, command);
            only_root_reads(lab, host, command);
        }

        reboot(lab, host);
        only_root_reads(lab, host, "a reboot");
    }
    converged(lab);
}

/// Runs the rules that `explain` prints.
pub fn direct_port_closes(lab: &Lab) {
    let (host, port) = ("node-1", [format!("{}/80", lab.address("node-1"))]);
    let balancers = ["node-1", "node-2", "node-3"].map(|host| lab.address(host)).join(",");
    let page = std::fs::read_to_string("docs/codes/host.md").unwrap();
    let rules: Vec<&str> = page.lines().filter(|line| line.contains("to_replica")).collect();
    let rules = rules
        .join("\n")
        .replace("ADDRESS", lab.address(host))
        .replace("PORT", "80")
        .replace("BALANCERS", &balancers);

    assert_eq!(reaches(lab, "node-3", OUTSIDE, &port), [true]);
    lab.exec(host, &format!("set -e\n{rules}"));
    assert_eq!(reaches(lab, "node-3", OUTSIDE, &port), [false]);
    assert_eq!(reaches(lab, "node-3", "", &port), [true]);
    converged(lab);

    lab.exec(host, &format!("set -e\n{}", rules.replace("-I DOCKER", "-D DOCKER")));
}
