//! Checks the assumptions in the README of the stand-in against the image `KUBOARD_IMAGE` of the local Docker. The default is the stand-in
//! under another name, with the slow start and the ignored SIGTERM of the real image. The scenarios have the names of the README's rows.

use std::time::{Duration, Instant};

use crate::checks::{LOGIN, built, converged, leader_and_follower, login};
use crate::course::Course;
use crate::failover::is_connected;
use crate::lab::{Image, Lab};
use crate::poll::{LIMIT, until};
use crate::{net, pgwire};

const NODES: [&str; 3] = ["node-1", "node-2", "node-3"];
const REPLICA: &str = "node-2";
/// For requests that may get no answer.
const PATIENCE: Duration = Duration::from_secs(3);
const SECRETS: &str = "/var/lib/kuboard-ha/kuboard/secrets";
const IMPORTED: &str = "/kind/KubernetesClusterToken/cluster/lab/kuboard-viewer";

#[test]
#[ignore = "needs root and Docker"]
fn image_behaves_as_assumed() {
    let image = std::env::var("KUBOARD_IMAGE").ok().filter(|name| !name.is_empty());
    let topology = format!("three {}", image.as_deref().unwrap_or("slow-standin"));
    let lab = Lab::boot("image", "10.99.45", Image::Full, &topology, |text| {
        text.replace("kuboard:\n  hosts: [node-1, ", "kuboard:\n  agent_port: 10090\n  hosts: [")
    });
    let mut course = Course::new(&lab);
    course.must("environment", built);
    course.step("first keys", |lab| has_password(lab, &format!("cat {SECRETS}/admin-password")));
    course.step("secrets in the log", |lab| {
        let log = lab.exec(REPLICA, "docker logs kuboard 2>&1");
        for name in ["sso-secret", "admin-password", "questdb-password"] {
            assert!(
                log.contains(&lab.exec(REPLICA, &format!("cat {SECRETS}/{name}"))),
                "{name} is not in the log"
            );
        }
    });
    course.step("port 80", pages);
    course.step("agent port", agent_port);
    course.step("agent key, root user", bare_container);
    course.step("audit table", |lab| {
        let password = lab.exec("node-1", &format!("cat {SECRETS}/questdb-password"));
        pgwire::query(lab.address("node-1"), &password, "select count() from audit_events").unwrap();
    });
    course.step("password reset", |lab| {
        lab.exec(REPLICA, "docker exec kuboard kuboard-admin reset-password");
        has_password(lab, "printf Kuboard123");
    });
    course.step("loop, timing, start without QuestDB, import file", restart_of_the_server);
    course.step("up replaces the replicas while users log in", crate::load::roll_replicas);
    course.must("TLS is turned off, so that the image itself connects to the members", |lab| {
        lab.inventory.turn_tls_off();
        crate::load::finish_up(lab);
        converged(lab);
    });
    course.step("etcd client", etcd_client);
    course.end();
}

fn has_password(lab: &Lab, print: &str) {
    let admin = lab.exec(REPLICA, "etcdctl get /kind/KuboardAuthUser/cluster/GLOBAL/admin");
    assert!(admin.contains(&lab.exec(REPLICA, &format!("{print} | md5sum"))[..32]), "{admin}");
}

fn pages(lab: &Lab) {
    let address = lab.address(REPLICA);
    assert_eq!(net::get(address, 80, "/kuboard-resources/version.json", LIMIT).unwrap().status, 200);
    let health = net::get(address, 80, "/sso/healthz", LIMIT).unwrap();
    assert!(health.body.contains("Health check passed"), "{health:?}");
    assert_eq!(net::get(address, 80, "/sso/auth", LIMIT).unwrap().status, 400, "it has no client_id");
    let keys = || lab.exec(REPLICA, "etcdctl get --prefix '' --keys-only");
    let before = keys();
    login(address, LIMIT).unwrap();
    assert!(keys().lines().any(|key| !before.contains(key)), "a login must create a key");
}

fn agent_port(lab: &Lab) {
    let listeners = lab.exec(REPLICA, "nsenter -n -t $(docker inspect -f '{{.State.Pid}}' kuboard) ss -Hltn");
    assert!(listeners.contains(":10081 ") && !listeners.contains(":10090 "), "{listeners}");
    assert!(net::is_open(lab.address(REPLICA), 10090));
    net::get(lab.address(REPLICA), 10090, "/", PATIENCE).expect_err("it must not answer HTTP");
    assert!(lab.status()["kuboard"]["replicas"][0]["agents"].is_array(), "status must find the agent port");
}

fn bare_container(lab: &Lab) {
    let run = "timeout 60 docker run --rm --network none -v /srv/bare:/data -e KUBOARD_DISABLE_AUDIT=true -e KUBOARD_LOGIN_TYPE=ldap \
               -e KUBOARD_ROOT_USER= $(docker inspect -f '{{.Image}}' kuboard) >&2; echo $? $(cat /srv/bare/kuboard_agent_key)";
    assert_eq!(lab.exec(REPLICA, run).trim(), "1 32b7d6572c6255211b4eec9009e4a816");
}

/// Requests go to a frozen member until the watch resets the connections.
fn etcd_client(lab: &Lab) {
    let logins = || (0..6).try_for_each(|_| login(lab.address(REPLICA), PATIENCE).map(drop));
    assert!(NODES.iter().all(|member| is_connected(lab, REPLICA, member)), "it must connect to all members");
    let (_, follower) = leader_and_follower(lab, &NODES);
    lab.exec(REPLICA, "systemctl stop kuboard-etcd-watch");
    lab.exec(follower, "systemctl kill -s STOP etcd");
    let unwatched = logins();
    lab.exec(REPLICA, "systemctl start kuboard-etcd-watch");
    until("logins work with the watch", logins);
    lab.exec(follower, "systemctl kill -s CONT etcd");
    unwatched.expect_err("the client must not notice a frozen member");

    lab.exec_all(lab.hosts.keys(), "systemctl kill -s STOP etcd");
    let without_etcd = net::get(lab.address(REPLICA), 80, LOGIN, LIMIT);
    lab.exec_all(lab.hosts.keys(), "systemctl kill -s CONT etcd");
    assert_eq!(without_etcd.unwrap().status, 400);
    until("logins work again", logins);
}

fn restart_of_the_server(lab: &Lab) {
    let start = || lab.exec(REPLICA, "docker inspect -f '{{.State.Running}} {{.State.StartedAt}}' kuboard");
    let before = start();
    lab.exec("node-1", "systemctl stop questdb");
    let crashed = Instant::now();
    lab.exec(
        REPLICA,
        "set -e; cd /run
        echo '{kind: KubernetesClusterToken, metadata: {name: kuboard-viewer, cluster: lab}, spec: {token: YQ==}}' >import-cluster-once.yaml
        docker cp import-cluster-once.yaml kuboard:/init-etcd-scripts/
        kill -TERM $(docker inspect -f '{{.State.Pid}}' kuboard)
        pkill -KILL -f '^/?kuboard-server'",
    );
    until("the server is back", || login(lab.address(REPLICA), PATIENCE));
    eprintln!("  the server was back after {:.0} s", crashed.elapsed().as_secs_f64());
    lab.exec("node-1", "systemctl start questdb");
    assert_eq!(start(), before, "the container must survive SIGTERM and the end of its server");
    assert!(lab.exec(REPLICA, "docker logs kuboard 2>&1").contains("启动 kuboard-server 失败"));
    assert_eq!(lab.etcd(&NODES).version(IMPORTED), 1);
}
