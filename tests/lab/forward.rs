//! Forwarded ports without Kuboard: an address that moves between the machines behind it, and a load balancer on every host.

use std::time::{Duration, Instant};

use crate::checks::holders;
use crate::course::Course;
use crate::lab::{Image, Lab};
use crate::net;
use crate::poll::until;

const NODES: [&str; 3] = ["node-1", "node-2", "node-3"];
const GATEWAY: u16 = 7070;

#[test]
#[ignore = "needs root and Docker"]
fn forwarded_ports_without_haproxy_and_without_keepalived() {
    let lab = Lab::boot("forward", "10.99.29", Image::Full, "three", |text| {
        let (hosts, _) = text.split_once("etcd:\n").unwrap();
        format!(
            "{hosts}load_balancer:\n  address: 10.99.29.20\n  hosts: [node-1, node-2, node-3]\n  forward:\n    80,{GATEWAY}: [node-1, \
             node-2, node-3]\n"
        )
    });
    let mut course = Course::new(&lab);
    course.must("the address exists before the services behind it", before_the_services);
    course.step("the address moves to a host whose services answer", move_to_service);
    course.step("each host gets its own load balancer on loopback", change_to_loopback);
    course.end();
}

fn serve(lab: &Lab, host: &str) {
    for port in [80, GATEWAY] {
        lab.exec(
            host,
            &format!("mkdir -p /srv/{host} && systemd-run -q --unit gateway-{port} -p WorkingDirectory=/srv/{host} python3 -m http.server {port}"),
        );
    }
}

fn stop_serving(lab: &Lab, host: &str) {
    lab.exec(host, &format!("systemctl stop gateway-80 gateway-{GATEWAY}"));
}

fn before_the_services(lab: &Lab) {
    lab.run(&["check"]).exits(0);
    lab.up().says("gatewayIngressIPs=10.99.29.20");
    assert_eq!(holders(lab, &NODES).len(), 1);
    let status = lab.status();
    assert_eq!(status["verdict"], "down", "{status:#}");
    assert_eq!((&status["etcd"], &status["kuboard"]), (&serde_json::Value::Null, &serde_json::Value::Null));
    lab.up().says("nothing changed");
    for host in NODES {
        lab.exec(host, "! systemctl -q is-active haproxy");
    }
}

fn answers(lab: &Lab) -> bool {
    net::get(&lab.floating(), GATEWAY, "/", Duration::from_secs(1)).is_ok_and(|answer| answer.status == 200)
}

fn move_to_service(lab: &Lab) {
    let holder = holders(lab, &NODES)[0];
    let other = NODES.into_iter().find(|host| *host != holder).unwrap();
    serve(lab, other);
    let start = Instant::now();
    until("the address moves to the only host that serves", || {
        if holders(lab, &NODES) == [other] && answers(lab) { Ok(()) } else { Err("not yet".to_owned()) }
    });
    eprintln!("  the address reached the only serving host after {:.1} s", start.elapsed().as_secs_f64());
    for host in NODES.into_iter().filter(|host| *host != other) {
        serve(lab, host);
    }
    lab.until_status("all machines answer", |status| status["verdict"] == "healthy");
    assert_eq!(holders(lab, &NODES), [other], "a host that serves again does not take the address back");
    stop_serving(lab, other);
    let start = Instant::now();
    until("another host takes the address", || if answers(lab) { Ok(()) } else { Err("not yet".to_owned()) });
    eprintln!("  the service at the address was interrupted for {:.1} s", start.elapsed().as_secs_f64());
    lab.until_status("the failed machine is reported", |status| status["verdict"] == "degraded");
    serve(lab, other);
}

fn change_to_loopback(lab: &Lab) {
    lab.inventory.edit("address: 10.99.29.20", "address: 127.0.0.1");
    lab.inventory.edit(
        &format!("80,{GATEWAY}: [node-1, node-2, node-3]"),
        &format!("8080: [\"node-1:{GATEWAY}\", \"node-2:{GATEWAY}\", \"node-3:{GATEWAY}\"]"),
    );
    lab.run(&["up", "--yes", "-o", "plain"]).exits(0);
    assert!(holders(lab, &NODES).is_empty(), "the floating address still exists");
    stop_serving(lab, "node-2");
    let get = "systemctl -q is-active keepalived && exit 1; curl -sf -m 3 http://127.0.0.1:8080/ >/dev/null";
    for host in NODES {
        until("requests go to the other machines", || lab.try_exec(host, get));
    }
    lab.until_status("the failed machine is reported", |status| status["verdict"] == "degraded");
    serve(lab, "node-2");
    lab.until_status("all machines answer", |status| status["verdict"] == "healthy");
    lab.up().says("nothing changed");
}
