//! Tests of what users see without hosts: commands, inventories, backup files and the documentation.

mod backup_files;
mod bombs;
mod commands;
mod inventory;
mod layers;
mod readme;
mod released;
