//! The configuration for a load balancer that the user runs.

use minijinja::context;
use minijinja::value::Serde;

use crate::inventory::Inventory;
use crate::render::render;
use crate::template;

use super::files::{Wanted, bracketed, forwarded_ports, replicas};

/// The configuration for HAProxy and for nginx; empty if the inventory has no load balancer.
pub fn external_configuration(inventory: &Inventory) -> String {
    let Some(balancer) = &inventory.load_balancer else { return String::new() };
    let values = context! {
        address => bracketed(balancer.address),
        port => balancer.port,
        replicas => Serde(replicas(inventory)),
        ports => Serde(forwarded_ports(inventory)),
    };
    let haproxy = Wanted::anywhere(inventory, balancer).configuration("");
    let nginx = render(template!("haproxy/external-nginx.conf"), &values);
    [haproxy, nginx].into_iter().filter_map(|text| Some(text.ok()?.masked())).collect::<Vec<_>>().join("\n")
}
