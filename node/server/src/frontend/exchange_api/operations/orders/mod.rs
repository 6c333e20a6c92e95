//! The operations that change orders. Each makes one call of the service.
//!
//! - [`placing`], [`replacing`], [`amending`]: the operations.
//! - [`instruction`]: translates a place instruction.
//! - [`report`]: execution reports and their error codes.

mod amending;
mod instruction;
pub(super) mod placing;
mod replacing;
mod report;

use std::collections::BTreeSet;

use stakehold_actors::domain::types::{OrderId, Reference};

pub use self::{
    amending::{cancel, update},
    placing::place,
    replacing::replace,
};
use crate::frontend::exchange_api::fault::Fault;

const CUSTOMER_REF_CHARS_MAX: usize = 32;

/// `None` if it is absent or empty.
fn customer_ref(text: Option<&str>) -> Result<Option<Reference>, Fault> {
    let Some(text) = text.filter(|text| !text.is_empty()) else { return Ok(None) };
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._+*:;~".contains(&byte);
    if text.len() > CUSTOMER_REF_CHARS_MAX || !text.bytes().all(is_allowed) {
        let characters = "letters, digits or -._+*:;~";
        return Err(Fault::invalid(format!("`customerRef` may have {CUSTOMER_REF_CHARS_MAX} {characters}")));
    }
    Reference::new(text).map(Some).map_err(Fault::invalid)
}

/// The client's reference, or one that no client can give. It lets the gateway retry after a change of leader.
fn reference(customer_ref: Option<&Reference>, nonce: u64) -> Reference {
    customer_ref.cloned().unwrap_or_else(|| Reference::new(&format!("@{nonce:x}")).expect("short visible ASCII"))
}

fn check_instructions(count: usize, max: usize) -> Result<(), Fault> {
    let wrong = || Fault::invalid(format!("`instructions` must have 1 to {max} entries, not {count}."));
    (1..=max).contains(&count).then_some(()).ok_or_else(wrong)
}

fn has_duplicates(ids: &[OrderId]) -> bool {
    BTreeSet::from_iter(ids).len() < ids.len()
}
