//! Replaces a replica while something is broken, which is when operators do that.

use serde_json::{Value, json};
use world::edits::tree::{self, patched};

use super::faults::await_failing_logins;
use super::outcomes::assert_succeeded;
use super::site::Site;
use super::users::await_login;

/// Needs the README's three hosts and node-4. It ends with the first inventory.
pub fn replica_is_replaced(site: &Site) {
    let (lab, first) = (site.lab, &site.first);
    let moved = patched(first, &json!({ "kuboard": { "hosts": ["node-2", "node-3", "node-4"] } }));

    eprintln!("== without a quorum");
    lab.exec("node-2", "systemctl stop etcd");
    lab.exec("node-3", "systemctl stop etcd");
    await_failing_logins(lab, &["node-1", "node-2", "node-3"]);
    edit(site, first, &moved);

    eprintln!("== with a Docker that cannot start");
    lab.exec("node-4", "systemctl mask --now docker.socket docker.service");
    site.write(first, &moved);
    let plan = lab.run(&["plan"]).stdout;
    assert!(plan.contains("docker.stopped"), "the plan must warn:\n{plan}");
    edit(site, &moved, first);
    lab.exec("node-4", "systemctl unmask docker.socket docker.service && systemctl start docker");
    let state =
        "docker inspect -f '{{.State.Running}} {{.State.Error}}{{.HostConfig.RestartPolicy.Name}}' kuboard";
    assert_eq!(lab.exec("node-4", state).trim(), "false no");

    eprintln!("== with a stopped Docker");
    lab.exec("node-1", "systemctl stop docker.socket docker");
    edit(site, first, &moved);
    assert_eq!(lab.exec("node-1", "docker ps -aq").trim(), "");

    eprintln!("== with a hand edit that refuses logins");
    let balancers = tree::hosts(first, "load_balancer");
    let deny = "sed -i '/^frontend kuboard$/a http-request deny' /etc/haproxy/haproxy.cfg && systemctl reload haproxy";
    lab.exec_all(&balancers, deny);
    edit(site, &moved, first);
    await_login(first);
    lab.exec_all(
        &balancers,
        "grep -q deny /etc/haproxy/haproxy.cfg.edited && rm /etc/haproxy/haproxy.cfg.edited",
    );
}

fn edit(site: &Site, before: &Value, after: &Value) {
    site.write(after, before);
    assert_succeeded(&site.lab.run(&["up", "--yes", "-o", "json"]));

    let check = site.lab.run(&["plan", "--check"]);
    assert_eq!(check.code, Some(0), "{}", check.stdout);
}
