//! Inventories for tests.

use std::path::Path;

use super::model::{Audit, Host};
use super::{Context, Inventory, load};
use crate::resource::HostName;

/// The hosts of Kuboard's manual, with two balancers.
pub fn manual() -> Inventory {
    read(
        "
        cluster: kuboard
        hosts:
          etcd1: 10.99.16.11
          etcd2: 10.99.16.12
          etcd3: 10.99.16.13
          questdb: 10.99.16.16
          lb-1: 10.99.16.18
          lb-2: 10.99.16.19
          kuboard-1: 10.99.16.21
          kuboard-2: 10.99.16.22
        etcd: { version: 3.5.6, hosts: [etcd1, etcd2, etcd3], tls: none }
        questdb: { host: questdb }
        kuboard: { hosts: [kuboard-1, kuboard-2] }
        load_balancer: { address: 10.99.16.20, hosts: [lb-1, lb-2], virtual_router_id: 51 }
        ",
    )
}

/// Two balancers in front of the machines of a Kubernetes.
pub fn forward() -> Inventory {
    read(
        "
        cluster: kubesphere
        hosts: { lb-1: 192.168.0.8, lb-2: 192.168.0.9 }
        load_balancer:
          address: 192.168.0.253
          hosts: [lb-1, lb-2]
          forward:
            6443: [192.168.0.1, 192.168.0.2, 192.168.0.3]
            30880: [192.168.0.1, 192.168.0.2]
        ",
    )
}

/// One host with all roles, without a balancer.
pub fn single() -> Inventory {
    read(
        "
        cluster: kuboard
        hosts: { box: 10.99.16.11 }
        etcd: { version: 3.5.6, hosts: [box], tls: none }
        questdb: { host: box }
        kuboard: { hosts: [box], url: http://10.99.16.20 }
        ",
    )
}

/// Two replicas with an etcd that kuboard-ha does not manage.
pub fn external() -> Inventory {
    read(
        "
        cluster: kuboard
        hosts: { kuboard-1: 10.99.16.21, kuboard-2: 10.99.16.22 }
        etcd: { external: { endpoints: [http://10.99.17.11:2379, http://10.99.17.12:2379] } }
        kuboard: { hosts: [kuboard-1, kuboard-2], audit: disabled }
        load_balancer: { address: 10.99.16.20 }
        ",
    )
}

/// Members `etcd1`, `etcd2`, … that are also the Kuboard hosts, without an audit log and a balancer.
pub fn members(count: usize) -> Inventory {
    let mut inventory = manual();
    let names: Vec<HostName> = (1..=count).map(|number| HostName::new(format!("etcd{number}"))).collect();
    inventory.hosts = names
        .iter()
        .zip(11..)
        .map(|(name, last)| (name.clone(), host(&format!("10.99.16.{last}"))))
        .collect();
    inventory.etcd.hosts.clone_from(&names);
    inventory.kuboard.hosts = names;
    inventory.kuboard.audit = Audit::Disabled;
    inventory.questdb = None;
    inventory.load_balancer = None;
    inventory
}

/// A host with default settings.
pub(crate) fn host(address: &str) -> Host {
    let mut host = single().hosts.into_values().next().unwrap();
    host.address = address.parse().unwrap();
    address.clone_into(&mut host.agent_address);
    address.clone_into(&mut host.ssh.host);
    host
}

fn read(text: &str) -> Inventory {
    let context = Context { folder: Path::new("/"), home: None, read: &|_| Err("no files".to_owned()) };
    load(text, &context).unwrap_or_else(|problems| panic!("{problems:#?}")).inventory
}
