//! Security features, tested with real processes.

mod exchange;
mod four_eyes;
mod logins;
mod recovery;
mod rights;
