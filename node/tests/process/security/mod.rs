//! Security features, tested with real processes.

mod encryption;
mod four_eyes;
mod logins;
mod recovery;
mod rights;
mod service_keys;
