//! Lifecycle.

mod results;

pub use self::results::{PendingResult, WrongResult};
