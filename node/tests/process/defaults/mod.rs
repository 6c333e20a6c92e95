//! An operator who changes no setting is safe.

mod backups;
mod customers;
mod markets;
mod results;
mod settings;
mod staff;
