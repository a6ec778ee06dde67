//! The balancer in front of the replicas.

use super::forward;
use crate::codes::LOAD_BALANCER_ROUTER_ID_DERIVED;
use crate::inventory::model::{Inventory, LoadBalancer};
use crate::inventory::problem::Report;
use crate::language::{choose, tr};

const ADDRESS_KEY: &str = "load_balancer/address";

pub(super) fn check(inventory: &Inventory, report: &Report) {
    let Some(balancer) = &inventory.load_balancer else { return };
    forward::check(inventory, balancer, report);
    check_address(inventory, balancer, report);

    if balancer.tls.is_some() && balancer.port == 443 {
        let hint = choose(
            "write the http port here, such as 80; with `tls`, https always uses port 443",
            "这里填写 http 端口，例如 80；设置 `tls` 后 https 固定使用 443",
        );
        report.problem(
            "load_balancer/port",
            choose("port 443 is needed for https", "端口 443 要留给 https"),
            hint,
        );
    }

    if report.is_set("load_balancer/hosts") {
        check_hosts(inventory, balancer, report);
    } else {
        check_unmanaged(report);
    }
}

fn check_address(inventory: &Inventory, balancer: &LoadBalancer, report: &Report) {
    let address = balancer.address;
    let managed = !balancer.hosts.is_empty();

    if balancer.is_local() && (inventory.kuboard.is_present() || !managed) {
        let (message, hint) = if managed {
            let hint = choose(
                "write a free address in the network of `load_balancer.hosts`: it moves between these hosts",
                "请填写 `load_balancer.hosts` 所在网段的一个空闲地址，它会在这些主机之间漂移",
            );
            (
                choose(
                    "other machines cannot reach Kuboard at a loopback address",
                    "其他机器无法通过回环地址访问 Kuboard",
                ),
                hint,
            )
        } else {
            let hint = "add `load_balancer.hosts`: each of them gets its own HAProxy at this address";
            ("a load balancer at a loopback address needs load_balancer.hosts", hint)
        };
        report.problem(ADDRESS_KEY, message, hint);
    }

    if let Some((name, _)) =
        inventory.hosts.iter().find(|(_, host)| host.address == address && !address.is_unspecified())
    {
        let hint = if report.is_set("load_balancer/hosts") {
            choose(
                "write a free address in the network of `load_balancer.hosts`: it moves between these hosts",
                "请填写 `load_balancer.hosts` 所在网段的一个空闲地址，它会在这些主机之间漂移",
            )
        } else {
            choose(
                "write the address of your own balancer; for a managed balancer, write a free address and add \
             `load_balancer.hosts`",
                "请填写自备负载均衡的地址；如由 kuboard-ha 管理，请填写空闲地址并添加 `load_balancer.hosts`",
            )
        };
        report.problem(
            ADDRESS_KEY,
            tr!("{address} is already the address of host `{name}`", "{address} 已经是主机 `{name}` 的地址"),
            hint,
        );
    }
}

/// The user's own balancer takes none of the keys of a managed one.
fn check_unmanaged(report: &Report) {
    for (key, why) in [
        ("tls", "your own balancer terminates TLS; write `kuboard: { url: https://… }`"),
        ("virtual_router_id", "it is a setting of Keepalived, which runs on `load_balancer.hosts`"),
        ("failover", "it is a setting of Keepalived, which runs on `load_balancer.hosts`"),
        ("packages", "nothing is installed for your own balancer"),
    ] {
        let path = format!("load_balancer/{key}");
        if report.is_set(&path) {
            let message = format!("load_balancer.{key} needs load_balancer.hosts");
            report.problem(path, message, format!("add `hosts`, or remove `{key}`: {why}"));
        }
    }
}

fn check_hosts(inventory: &Inventory, balancer: &LoadBalancer, report: &Report) {
    let address = balancer.address;
    let managed = !balancer.hosts.is_empty();
    if !managed {
        let hint = choose(
            "list the hosts for HAProxy and Keepalived, or remove `hosts` if you have your own balancer",
            "请列出运行 HAProxy 和 Keepalived 的主机；自备负载均衡时请删除 `hosts`",
        );
        report.problem(
            "load_balancer/hosts",
            choose("load_balancer.hosts is empty", "load_balancer.hosts 为空"),
            hint,
        );
    }

    for (index, name) in balancer.hosts.iter().enumerate() {
        let own = inventory.address(name);
        if own.is_ipv4() != address.is_ipv4() && !own.is_unspecified() && !address.is_unspecified() {
            let message = format!("`{name}` ({own}) cannot hold {address}: one is IPv4, the other IPv6");
            report.problem(
                format!("load_balancer/hosts/{index}"),
                message,
                "use IPv4 for both or IPv6 for both",
            );
        }
    }

    if balancer.is_local() {
        return;
    }
    if balancer.hosts.len() == 1 {
        report.advise(
            "load_balancer/hosts",
            "load_balancer.single-host",
            choose(
                "the balancer has only one host: its address does not answer while this host is down",
                "负载均衡只有一台主机：它宕机时地址无法访问",
            ),
            choose(
                "add a second host; it can be one of the Kuboard hosts",
                "请再加一台主机，可以是 Kuboard 主机之一",
            ),
        );
    }

    if managed && !report.is_set("load_balancer/virtual_router_id") {
        report.advise(
            ADDRESS_KEY,
            LOAD_BALANCER_ROUTER_ID_DERIVED,
            tr!("virtual_router_id {} was chosen from the address", "virtual_router_id {} 是根据地址推算的", balancer.virtual_router_id),
            choose("write `virtual_router_id`, and check that no other VRRP router in this network uses the same number", "请填写 `virtual_router_id`，并确认本网段没有其他 VRRP 路由器使用同一编号"),
        );
    }
}
