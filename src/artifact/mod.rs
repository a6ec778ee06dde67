//! Release archives on this machine: downloaded once into a cache, verified before use, and read without
//! unpacking them to disk.
//!
//! [`fetch()`] is asynchronous; [`inspect`], [`digests`], [`image_names`] and [`digest_file`] read a whole file
//! and block: call them from `tokio::task::spawn_blocking`.

pub(crate) mod bundle;
mod cache;
pub(crate) mod counted;
mod error;
mod fetch;
mod http;
mod image;
pub(crate) mod layout;
mod listing;
pub(crate) mod parcel;
mod part;
pub(crate) mod proxy;
pub(crate) mod registry;
mod tar_writer;
mod unpack;

pub(crate) use cache::digest_reader;
pub use cache::{Cache, FetchLimits, digest_file};
pub(crate) use error::saved_image;
pub use error::{ArchiveProblem, Damage, Error, FetchFailure};
pub use fetch::fetch;
pub(crate) use fetch::probe;
pub use image::image_names;
pub use listing::{Kind, Listing};
pub use unpack::{Limits, digests, inspect, read_tar};
