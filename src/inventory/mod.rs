//! Reads and validates `inventory.yaml`. [`load`] reports all problems of a file at once.

mod backup;
mod changes;
mod context;
mod decode;
mod forwarding;
pub mod import;
mod kubeconfig;
mod layout;
mod mask;
pub mod model;
mod optional;
pub mod ports;
mod problem;
mod published;
mod read;
pub mod release;
#[cfg(test)]
pub mod sample;
mod scalar;
mod service;
pub mod text;
mod tree;
mod validate;

pub use backup::{BackupSettings, OffSiteFolder};
pub use changes::{InventoryChange, changes, values};
pub use context::Context;
pub use mask::masked;
pub use model::Inventory;
pub use problem::{Advice, Problem};
pub use published::check_secret_value;
pub use service::Service;
pub use tree::LARGEST;
pub use validate::is_owned_variable;
pub(crate) use validate::{callback_url, callback_variable, url_port};

use problem::Report;
use read::Reading;

/// The JSON schema of the inventory, for editors. [`load`] checks more.
pub const SCHEMA: &str = include_str!("schema.json");

/// A valid inventory with advice about it.
#[derive(Clone, Debug)]
pub struct Loaded {
    /// The inventory with all defaults filled in.
    pub inventory: Inventory,
    /// The advice, in file order.
    pub advice: Vec<Advice>,
}

/// Reads an inventory. The error lists all problems in file order, or the one syntax error of invalid YAML.
pub fn load(text: &str, context: &Context) -> Result<Loaded, Vec<Problem>> {
    let tree = tree::parse(text).map_err(|problem| vec![problem])?;
    let report = Report::default();
    // An unreadable value is replaced by its default, so that the rules can check the other values.
    // `Report::problem` drops problems that only follow from such a value.
    let inventory = decode::inventory(Reading { report: &report, context }, &tree);
    validate::inventory(&inventory, &report);
    published::refuse_in(&tree, &report);
    report.finish().map(|advice| Loaded { inventory, advice })
}
