//! Administration: staff, the four-eyes policy, approvals, the record of acts, and restrictions on accounts.
//!
//! An administrative command travels inside [`Command::By`], which names its [`Actor`]. The cell either runs it and
//! writes its [`Act`] in the same apply, or stores it as an [`Approval`] if the [`Policy`] asks for a second person.
//!
//! | State | Cell |
//! |---|---|
//! | Staff, and acts that change no cell | [`HOME`] |
//! | The policy | [`HOME`], which sends it to all others |
//! | An account's [`Standing`] | The account's, which sends it to all others |
//! | Approvals and acts | The one where the command takes effect |

mod approvals;
mod deed;
mod requests;
mod state;

pub(crate) use self::state::AdminState;
pub use self::{
    approvals::{APPROVAL_MS, UNOPPOSED_MS},
    requests::{AdminOutcome, AdminQuery, AdminRequest, PayoutKey},
};
