//! Rules about several values, or about the services themselves.

mod balancer;
mod downloads;
mod etcd;
mod etcd_settings;
mod folders;
mod forward;
mod hosts;
mod image;
mod kuboard;
mod login;
mod monitoring;
mod ports;
mod questdb;
mod sections;

pub use kuboard::is_owned_variable;
pub(crate) use login::{callback_url, callback_variable};

use super::model::Inventory;
use super::problem::Report;

/// Reports all problems and advice.
pub(super) fn inventory(inventory: &Inventory, report: &Report) {
    sections::check(inventory, report);
    hosts::check(inventory, report);
    if inventory.etcd.is_present() {
        etcd::check(&inventory.etcd, report);
    }
    if inventory.kuboard.is_present() {
        questdb::check(inventory, report);
        kuboard::check(inventory, report);
    }
    balancer::check(inventory, report);
    monitoring::check(inventory, report);
    ports::check(inventory, report);
    folders::check(inventory, report);
    downloads::check(inventory, report);
}
