//! An operator who changes no setting is safe.

mod backups;
mod customers;
mod markets;
mod settings;
mod staff;
