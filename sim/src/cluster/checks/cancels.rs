//! Checks that a cancel never answers "no such order" for an order in flight, since the client would conclude that it
//! has nothing at stake. Orders can be cancelled during their bet delay and their funding (architecture, section 2,
//! step 4).
//!
//! There are two checks. [`ByLogs`] holds under faults, and whether or not the client receives the response.
//! [`ByAnswers`] needs a fault-free period, but also covers orders that have not reached their market's leader.

mod by_answers;
mod by_logs;

pub use by_answers::ByAnswers;
pub use by_logs::{ByLogs, Funding};
