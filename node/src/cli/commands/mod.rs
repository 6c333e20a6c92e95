//! One module per subcommand, with its flags, help and implementation.

pub(crate) mod autoscale;
pub(crate) mod backup;
pub mod bench;
pub(crate) mod completions;
pub mod ctl;
pub(crate) mod dev;
pub(crate) mod fake_provider;
pub(crate) mod forecast;
pub(crate) mod found;
pub(crate) mod health;
pub(crate) mod init;
pub(crate) mod keys;
pub(crate) mod recover_group;
pub(crate) mod recover_token;
pub mod replay;
pub(crate) mod report;
pub(crate) mod restore;
pub(crate) mod serve;
pub(crate) mod sink;
pub(crate) mod verify;
pub(crate) mod watch;
pub(crate) mod witness;
