//! A payment provider for play money, with the [generic API](crate::protocol::payments::generic).
//!
//! - [`Books`]: its records, without I/O. The simulator uses them directly.
//! - [`FakeProvider`]: serves them on loopback with a checkout page and webhooks, for `dev` and for tests.

mod checkout;
mod server;

pub use stakehold_common::fake_books::Books;

pub use self::server::FakeProvider;
