//! The edits of an inventory, and the seeded walks that combine them. The simulated hosts and the labs play the same walks.

pub mod catalogue;
pub mod layout;
pub mod tree;
pub mod walk;
