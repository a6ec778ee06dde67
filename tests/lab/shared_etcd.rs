//! Replicas that store their data in an etcd like that of Kubernetes: it demands client certificates, and kuboard-ha does not manage it.

use std::time::Duration;

use serde_json::Value;

use crate::checks::{BOOT, built, converged, is_healthy, login_works};
use crate::cold;
use crate::course::Course;
use crate::lab::{Image, Lab};

const NETWORK: &str = "10.99.43";
/// The hosts of the replicas and balancers.
const NODES: [&str; 2] = ["node-1", "node-2"];
/// The host of etcd, which is not in the inventory.
const STORE: &str = "node-3";
/// The address of the proxies, the same on every host.
const PROXY: &str = "169.254.79.1";

#[test]
#[ignore = "needs root and Docker"]
fn replicas_share_an_etcd_with_kubernetes() {
    let lab = Lab::boot("test-shared-etcd", NETWORK, Image::Full, "three", |text| with_external_etcd(&text));
    let mut course = Course::new(&lab);
    let mut before = Value::Null;
    course.must("an etcd with keys of Kubernetes runs", |lab| {
        run_etcd(lab);
        before = kubernetes(lab);
        assert_eq!(before.as_array().unwrap().len(), 9);
    });
    course.must("up builds two replicas that use it", build);
    course.step("only the containers of the replicas reach the proxies", closed);
    course.step("deleted objects of Kuboard come back from a backup", restore);
    course.step("a host reboots", reboot);
    course.step("status names what fails, and the keys of Kubernetes are unchanged", |lab| {
        assert_eq!(kubernetes(lab), before);
        outage(lab);
    });
    course.end();
}

/// The lab's inventory without its own etcd and audit log.
fn with_external_etcd(text: &str) -> String {
    let (hosts, rest) = text.split_once("etcd:\n").unwrap();
    let (_, kuboard) = rest.split_once("kuboard:\n").unwrap();
    let kuboard = kuboard.replace("[node-1, node-2, node-3]", "[node-1, node-2]");
    let endpoints = format!("[https://{NETWORK}.13:2379]");
    let tls = "{ ca: ca.crt, certificate: client.crt, key: { file: client.key } }";
    format!(
        "{hosts}etcd:\n  external:\n    endpoints: {endpoints}\n    tls: {tls}\nkuboard:\n  audit: disabled\n{kuboard}"
    )
}

fn run_etcd(lab: &Lab) {
    let script = include_str!("shared_etcd.sh");
    let arguments = format!("set -- {} {NETWORK}.2\n", lab.address(STORE));
    lab.exec(STORE, &format!("{arguments}{script}"));
    for name in ["ca.crt", "client.crt", "client.key"] {
        std::fs::write(lab.file(name), lab.exec(STORE, &format!("cat /srv/shared-etcd/{name}"))).unwrap();
    }
    lab.inventory.edit(&format!("  {STORE}: {}\n", lab.address(STORE)), "");
}

/// The keys of Kubernetes with their values and revisions.
fn kubernetes(lab: &Lab) -> Value {
    let answer = lab.exec(STORE, "/srv/shared-etcd/ctl get --prefix /registry/ -w json");
    serde_json::from_str::<Value>(&answer).unwrap()["kvs"].take()
}

fn build(lab: &Lab) {
    lab.run(&["plan", "-o", "plain"]).exits(0).says("anyone who controls Kuboard controls that Kubernetes");
    built(lab);
    login_works(&lab.floating(), 80);
    let keys = lab.exec(STORE, "/srv/shared-etcd/ctl get --prefix /kind/KuboardAuthUser/ --keys-only");
    assert!(keys.contains("/admin"), "{keys}");
    assert_eq!(lab.status()["external_etcd"]["members"][0]["healthy"], true);
}

/// Deletes the objects of Kuboard and restores them. Their revisions change, because etcd itself stays.
fn restore(lab: &Lab) {
    let list = "/srv/shared-etcd/ctl get --prefix /kind/ -w fields | grep -E '^\"(Key|Value)\"'";
    // More than fit into one request, with characters that JSON escapes.
    let users = "for i in $(seq 105); do /srv/shared-etcd/ctl put /kind/KuboardAuthUser/cluster/GLOBAL/user$i \
                 \"{\\\"name\\\":\\\"<$i>\\\"}\"; done; /srv/shared-etcd/ctl put /kind/Empty/cluster/GLOBAL/x ''";
    lab.exec(STORE, users);
    let before = lab.exec(STORE, list);
    lab.run(&["backup"]).exits(0).says("106 ");
    lab.exec(STORE, "/srv/shared-etcd/ctl del --prefix /kind/");
    lab.run(&["up", "--restore", "newest", "--yes", "-o", "plain"]).exits(0);
    assert_eq!(lab.exec(STORE, list), before);
    login_works(&lab.floating(), 80);
    converged(lab);
}

/// A command in the network of a container.
fn within(container: &str, command: &str) -> String {
    format!("nsenter -t \"$(docker inspect -f '{{{{.State.Pid}}}}' {container})\" -n {command}")
}

fn closed(lab: &Lab) {
    let ask = format!("curl -sS -m 3 http://{PROXY}:2479/health");
    let get = format!("/srv/etcdctl --endpoints {PROXY}:2479 get /registry/secrets/default/1 --keys-only");
    let download = format!(
        "test -x /srv/etcdctl || curl -sSf http://{NETWORK}.2/etcd-v3.5.6-linux-$(dpkg --print-architecture).tar.gz | \
         tar -xz --strip-components=1 -C /srv"
    );
    for node in NODES {
        // Kuboard uses gRPC, and the stand-in JSON.
        lab.exec(node, &download);
        assert!(lab.exec(node, &within("kuboard", &get)).contains("/registry/"), "{node}");
        assert!(lab.exec(node, &within("kuboard", &ask)).contains("true"), "{node}");
        let run = "docker run -d --rm --name other -e KUBOARD_DISABLE_AUDIT=true eipwork/kuboard:v3.5.2.9";
        lab.exec(node, run);
        // Another host sends its packets for this address to the host of the replica.
        lab.exec(STORE, &format!("ip route replace {PROXY} via {}", lab.address(node)));
        for (from, attempt) in [
            (node, within("other", &ask)),
            (node, ask.clone()),
            (node, format!("runuser -u nobody -- {ask} --interface br-kuboard")),
            (node, format!("runuser -u nobody -- {ask} --interface 169.254.79.2")),
            (STORE, ask.clone()),
        ] {
            match lab.try_exec(from, &attempt) {
                Err(why) if why.contains("curl: (") => {}
                other => panic!("{attempt} on {from} must not reach the proxy on {node}: {other:?}"),
            }
        }
        lab.exec(node, "docker rm -f other");
    }
}

fn reboot(lab: &Lab) {
    lab.hosts_do("stop", &["node-1"]);
    lab.hosts_do("start", &["node-1"]);
    cold::wait_for_login(lab.address("node-1"), 80);
    lab.until_status(BOOT, "healthy after a reboot", is_healthy);
    closed(lab);
}

fn outage(lab: &Lab) {
    lab.exec(STORE, "systemctl kill -s STOP shared-etcd");
    let status = lab.until_status(Duration::from_secs(30), "the outage is seen", |status| {
        status["external_etcd"]["healthy"] == false
    });
    assert_eq!(status["verdict"], "down");
    lab.exec(STORE, "systemctl kill -s CONT shared-etcd");
    lab.until_status(BOOT, "healthy after the outage", is_healthy);
}
