//! Verifies a receipt offline: the signatures of its checkpoints, and that each leaf is in the signed tree.

use stakehold_actors::domain::{records::Record, types::OrderId};
use stakehold_raft::machine::Stamp;

use crate::protocol::{
    json::log::OrderReceipt,
    log::{
        keys::VerifierKey,
        leaf,
        proof::{InclusionProof, PROOF_HEADER},
    },
};

/// The largest receipt file.
pub const RECEIPT_BYTES_MAX: usize = 16 << 20;

/// A record that a signed tree holds: the order's state, or one of its fills.
#[derive(Clone, Debug)]
pub struct Proven {
    pub at: Stamp,
    pub order: OrderId,
    pub record: Record,
    pub proof: InclusionProof,
}

/// Checks the JSON of the receipt route, or one bare `tlog-proof`. Every one of `witnesses` must have cosigned.
///
/// # Errors
/// A clause that names the first proof at fault, and its part.
pub fn verify(text: &str, key: &VerifierKey, witnesses: &[VerifierKey]) -> Result<Vec<Proven>, String> {
    let proven = verify_any(text, key, witnesses)?;
    if proven[0].is_ticket() { Err("it is that of a ticket".into()) } else { Ok(proven) }
}

impl Proven {
    pub fn is_ticket(&self) -> bool {
        matches!(self.record, Record::Ticket(_))
    }
}

/// As [`verify`], and also for a ticket, whose number is then in [`Proven::order`].
pub fn verify_any(text: &str, key: &VerifierKey, witnesses: &[VerifierKey]) -> Result<Vec<Proven>, String> {
    let proofs = if text.starts_with(PROOF_HEADER) {
        vec![text.to_owned()]
    } else {
        let receipt = serde_json::from_str::<OrderReceipt>(text);
        receipt.map_err(|error| format!("it is neither a receipt in JSON nor a tlog-proof ({error})"))?.proofs
    };
    let mut proven: Vec<Proven> = Vec::new();
    for (number, text) in (1..).zip(&proofs) {
        let place = |why: String| format!("in proof {number} of {}, {why}", proofs.len());
        let next = verify_proof(text, key, witnesses).map_err(place)?;
        match proven.last() {
            Some(last) if (last.order, last.is_ticket()) != (next.order, next.is_ticket()) => {
                return Err(place("the leaf is of another order".into()));
            }
            // A repeated fill would count twice.
            Some(last) if last.proof.index >= next.proof.index => {
                return Err(place("the leaf is repeated or out of order".into()));
            }
            _ => proven.push(next),
        }
    }
    if proven.is_empty() { Err("it has no proof".into()) } else { Ok(proven) }
}

fn verify_proof(text: &str, key: &VerifierKey, witnesses: &[VerifierKey]) -> Result<Proven, String> {
    let proof = InclusionProof::parse(text)?;
    proof.checkpoint.verify(key, witnesses).map_err(|why| format!("the checkpoint {why}"))?;
    let (at, record) = leaf::parse(&proof.leaf, None).map_err(|why| format!("`extra` {why}"))?;
    if !proof.is_valid() {
        return Err(format!("the leaf, its index {} and the hashes do not give the signed root", proof.index));
    }
    let (order, cell) = match &record {
        Record::Order { order, .. } => (order.order, order.order.cell()),
        Record::Fill(fill) | Record::Void { fill, .. } => (fill.order, fill.order.cell()),
        Record::Ticket(ticket) => (OrderId(ticket.ticket.0), ticket.ticket.cell()),
        _ => return Err("the leaf is neither an order nor a fill".into()),
    };
    if cell != Some(proof.checkpoint.origin.cell.0) {
        return Err(format!("the checkpoint is not that of the cell of order {order}"));
    }
    Ok(Proven { at, order, record, proof })
}
