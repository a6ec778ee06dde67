//! Goals that concern several services at once. No service imports them.

pub mod adoption;
pub(crate) mod down;
pub(crate) mod exec;
pub(crate) mod former_roles;
pub mod moving;
pub(crate) mod tls_change;
pub(crate) mod unused_secrets;
