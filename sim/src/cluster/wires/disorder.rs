//! Duplicates and reorders frames. QUIC does neither, but Raft and the streams between cells must be safe on any
//! network, and nothing else tests that at the cluster level.
//!
//! This module must not affect plans that ask for neither.

use stakehold_raft::seam::Class;

use super::RESENT_WITHIN_US;
use crate::{plan::Net, rng};

/// Name the dice.
const DUPLICATES: u64 = 0xD0B1;
const REORDERS: u64 = 0x0DE2;
/// Within one of these a copy follows: while its original is worked on, behind its successors, or some terms later.
const AGAIN_WITHIN_US: [u64; 3] = [5_000, 200_000, 5_000_000];

/// How long after a frame its copy comes, if one does, in microseconds. `choice` is the frame's own number.
///
/// Never for the calls that a gateway passes on: it has to know how often it has asked for what has no reference, such as
/// a reduction. What has one, clients repeat themselves.
pub(super) fn comes_again_us(net: Net, class: Class, choice: u64) -> Option<u64> {
    let dice = happens(net.duplicated, choice, DUPLICATES).filter(|_| class != Class::Request)?;
    Some((dice >> 8) % AGAIN_WITHIN_US[dice as usize % AGAIN_WITHIN_US.len()])
}

/// How long a frame stands aside while those behind it go on, in microseconds: no longer than a lost packet would cost.
pub(super) fn held_back_us(net: Net, choice: u64) -> u64 {
    happens(net.reordered, choice, REORDERS).map_or(0, |dice| 1 + dice % RESENT_WITHIN_US)
}

/// A number to go on with, in so many of a thousand cases.
fn happens(per_mille: u32, choice: u64, what: u64) -> Option<u64> {
    let dice = (per_mille > 0).then(|| rng::of(choice, &[what]))?;
    (dice % 1_000 < u64::from(per_mille)).then_some(dice / 1_000)
}
