//! "A cancel by reference of an order still in funding leaves a tombstone verdict" (architecture, section 2, 4), and
//! in its bet delay an order "can be cancelled" (exchange rules). Who is told that there is no such order believes
//! that he has nothing at stake, so nobody may be told that of an order that is on its way.
//!
//! The rule is judged twice. [`ByLogs`] holds under faults too, and whether or not a client hears of it. [`ByAnswers`]
//! needs calm, and also sees orders that had not reached their market's leader.

mod by_answers;
mod by_logs;

pub use by_answers::ByAnswers;
pub use by_logs::{ByLogs, Funding};
