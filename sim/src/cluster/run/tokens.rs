//! Issues and revokes account tokens through arbitrary nodes during a run. After recovery, every node must accept
//! exactly the valid ones. If an operation's outcome is unknown, either result is allowed.

use stakehold_actors::{api::Principal, domain::types::AccountId};
use stakehold_raft::NodeId;

use super::Run;
use crate::{
    oracles::Violation,
    plan::Setup,
    rng::{self, Rng},
};

/// Accounts begin here that have tokens and nothing else.
const OWNERS: u64 = 8_000_000;
/// What was answered so long ago is not on its way once more, in virtual microseconds.
const OVER_US: u64 = 2_000_000;

/// What is asked for, for each account, in this order.
const GIVE_FIRST: usize = 0;
const GIVE_SECOND: usize = 1;
/// All but the second.
const TAKE_FIRST: usize = 2;
const WORDS: usize = 3;

/// When a node was asked for something, and when that was known to be done, in virtual microseconds.
#[derive(Clone, Copy, Debug, Default)]
struct Word {
    said: Option<u64>,
    done: Option<u64>,
}

#[derive(Debug)]
pub(super) struct Tokens(Vec<[Word; WORDS]>);

impl Tokens {
    pub(super) fn new(setup: &Setup) -> Self {
        Self(vec![[Word::default(); WORDS]; setup.tokens as usize])
    }

    /// Whether the first and the second token of an account are good, where that is certain.
    fn are_good(&self, owner: usize) -> [Option<bool>; 2] {
        let words = self.0[owner];
        let given = |word: Word| if word.said.is_none() { Some(false) } else { word.done.map(|_| true) };
        let first = match (given(words[GIVE_FIRST]), words[TAKE_FIRST]) {
            (Some(true), Word { said: Some(said), done }) => {
                let after = words[GIVE_FIRST].done.is_some_and(|given| said >= given + OVER_US);
                done.filter(|_| after).map(|_| false)
            }
            (given, _) => given,
        };
        [first, given(words[GIVE_SECOND])]
    }
}

fn account(owner: usize) -> AccountId {
    AccountId(OWNERS + owner as u64)
}

/// Stands for the hash of a token: nobody has to know the token itself.
fn hash(owner: usize, nth: usize) -> [u8; 32] {
    let mut dice = Rng::new(rng::of(OWNERS, &[owner as u64, nth as u64]));
    [(); 32].map(|()| dice.draw() as u8)
}

impl Run {
    /// Asks for what is due, and hears what came of it.
    pub(super) fn tend_tokens(&mut self) {
        for life in self.nodes.values().filter_map(|node| node.life.as_ref()) {
            for number in life.take_tokens() {
                self.tokens.0[number / WORDS][number % WORDS].done = Some(self.now);
            }
        }
        if self.resting {
            return;
        }
        // Each in a quarter of its own, after the first, when the cluster has been founded.
        let quarter_us = self.setup.until_ms * 1_000 / 4;
        for (owner, words) in self.tokens.0.iter_mut().enumerate() {
            for (nth, word) in words.iter_mut().enumerate().filter(|(_, word)| word.said.is_none()) {
                let choice = rng::of(self.setup.choices, &[0x70CE, owner as u64, nth as u64]);
                let due = quarter_us * (nth as u64 + 1) + (choice >> 16) % (quarter_us / 2).max(1);
                let id = NodeId(1 + (choice % u64::from(self.setup.nodes)) as u16);
                let life = self.nodes.get(&id).and_then(|node| node.life.as_ref());
                let Some(life) = life.filter(|_| self.now >= due) else { continue };
                let takes = nth == TAKE_FIRST;
                let token = hash(owner, if takes { GIVE_SECOND } else { nth });
                if life.token(owner * WORDS + nth, account(owner), token, takes) {
                    word.said = Some(self.now);
                    let said = if takes { "loses a token" } else { "is given a token" };
                    let text = || format!("{:?} {said}", account(owner));
                    self.watch.note("token", Some(id), &[owner as u64, nth as u64], text);
                }
            }
        }
    }

    pub(super) fn compare_tokens(&self) {
        self.nodes.keys().for_each(|id| self.compare_tokens_of(*id, None));
    }

    /// Of all accounts, or of those whose last change was `done_by` then, in virtual microseconds.
    pub(super) fn compare_tokens_of(&self, id: NodeId, done_by: Option<u64>) {
        let is_old = |word: &Word| done_by.is_none() || word.done <= done_by;
        if let Some(kernel) = self.nodes[&id].kernel() {
            for owner in (0..self.tokens.0.len()).filter(|owner| self.tokens.0[*owner].iter().all(is_old)) {
                for (nth, good) in self.tokens.are_good(owner).into_iter().enumerate() {
                    let of = Principal::Account(account(owner));
                    let whose = kernel.exchange.principal(&hash(owner, nth));
                    let wrong = good.is_some_and(|good| good != whose.is_some());
                    if wrong || whose.is_some_and(|whose| whose != of) {
                        let words = self.tokens.0[owner];
                        let message = format!("{id} takes token {nth} of {of:?} for one of {whose:?}: {words:?}");
                        self.watch.violated(Violation::new("Gateway", message));
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_good_from_when_it_was_given_until_it_was_taken_and_in_doubt_in_between() {
        let word = |said, done| Word { said, done };
        let (never, open) = (Word::default(), word(Some(1), None));
        let (given, taken) = (word(Some(1), Some(2)), word(Some(5_000_000), Some(5_000_001)));
        for (words, good) in [
            ([never, never, never], [Some(false), Some(false)]),
            ([given, open, never], [Some(true), None]),
            ([given, given, taken], [Some(false), Some(true)]),
            ([given, given, word(Some(5_000_000), None)], [None, Some(true)]),
            ([given, given, word(Some(3), Some(4))], [None, Some(true)]),
            ([open, given, taken], [None, Some(true)]),
        ] {
            assert_eq!(Tokens(vec![words]).are_good(0), good, "{words:?}");
        }
    }
}
