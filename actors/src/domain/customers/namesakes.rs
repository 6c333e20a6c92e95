//! Carries a time-out or an exclusion along the [links](super::links) between accounts.

use stakehold_raft::{CellId, machine::Stamp};

use super::{
    Customers, Host,
    cases::{Finding, Rule, Subject},
    links::{Bar, Likeness, LinkMessage, MARKS_MAX, Mark},
    person::{Details, Identity, Person},
};
use crate::domain::types::{AccountId, Actor};

impl Customers {
    /// The accounts that wait for their marks.
    pub(crate) fn unlinked(&self) -> impl Iterator<Item = (AccountId, &Details)> {
        let people = &self.people;
        people
            .care
            .unlinked
            .iter()
            .filter_map(|(account, ())| Some((*account, people.accounts.get(account)?.details.as_ref()?)))
    }

    pub(super) fn link(&mut self, turn: &mut impl Host, account: AccountId, mut marks: Vec<Mark>) {
        if self.people.care.unlinked.remove(&account).is_none() {
            return;
        }
        marks.truncate(MARKS_MAX);
        self.people.care.links.get_or_default(account).marks.clone_from(&marks);
        for (key, _) in marks {
            self.send_link(turn, key.cell(turn.cells), LinkMessage::Enlist(key, account));
        }
    }

    pub(super) fn announce_bar(&mut self, turn: &mut impl Host, account: AccountId) {
        let is_barred = self.protections.require_not_barred(turn.now(), account).is_err();
        let Some(links) = self.people.care.links.get(&account).filter(|_| is_barred) else { return };
        let (view, person) =
            (self.protections.view(turn.now(), account, Default::default()), self.people.accounts.get(&account));
        let bar = Bar {
            account,
            mailbox: links.marks.iter().find(|(_, likeness)| *likeness == Likeness::Same).map(|(key, _)| *key),
            registered: registered(person),
            is_verified: self.people.identity(account) == Identity::Verified,
            time_out_ends: view.time_out_ends.unwrap_or(0),
            exclusion: view.exclusion,
        };
        for (key, _) in links.marks.clone() {
            self.send_link(turn, key.cell(turn.cells), LinkMessage::Spread(key, bar));
        }
    }

    pub(crate) fn follow_link(&mut self, turn: &mut impl Host, message: LinkMessage) {
        let listed = |own: &Self, key| own.people.namesakes.get(&key).cloned().unwrap_or_default();
        match message {
            LinkMessage::Enlist(key, account) => {
                self.enlist(key, account);
                let accounts = listed(self, key);
                for other in accounts.iter().filter(|_| accounts.len() > 1) {
                    // This cell's list of bars may lag, so the account's own cell decides.
                    self.send_link(turn, turn.wallet_cell(*other), LinkMessage::Announce(*other));
                }
            }
            LinkMessage::Announce(account) => self.announce_bar(turn, account),
            LinkMessage::Spread(key, bar) => {
                for other in listed(self, key).into_iter().filter(|other| *other != bar.account) {
                    self.send_link(turn, turn.wallet_cell(other), LinkMessage::Reach(other, bar));
                }
            }
            LinkMessage::Reach(account, ..) if turn.wallets.get(account).is_none() => {}
            LinkMessage::Reach(account, bar) if self.is_same_person(account, bar) => {
                let events = self.protections.share(account, bar.time_out_ends, bar.exclusion);
                self.publish_protection(turn, account, events);
            }
            LinkMessage::Reach(account, bar) => self.doubt(turn, account, bar),
        }
    }

    fn is_same_person(&self, account: AccountId, bar: Bar) -> bool {
        let own = self.people.care.links.get(&account).zip(bar.mailbox);
        own.is_some_and(|(links, mailbox)| links.marks.contains(&(mailbox, Likeness::Same)))
    }

    /// Anyone can register under another's name, so only a verified account stops an older one that is verified.
    fn doubt(&mut self, turn: &mut impl Host, account: AccountId, bar: Bar) {
        let (now, people) = (turn.now(), &mut self.people);
        let is_older = registered(people.accounts.get(&account)) < bar.registered;
        let stops = bar.is_verified || !is_older || people.identity(account) != Identity::Verified;
        let is_barred = self.protections.require_not_barred(now, account).is_err();
        let links = people.care.links.get_or_default(account);
        if is_barred || links.raised_by.contains(&bar.account) {
            return;
        }
        links.raised_by.push(bar.account);
        links.is_doubted |= stops;
        if stops && people.pending.get(&account).is_none() {
            people.pending.insert(account, now);
        }
        self.publish_stop(turn, account);
        let consequence =
            if stops { "It cannot deposit or bet until staff set its identity" } else { "It is not stopped" };
        let finding = Finding {
            rule: Rule::Exclusion,
            subject: Subject::Account(account),
            at: now,
            summary: format!(
                "It may be the same person as account {}, which is excluded or timed out. {consequence}.",
                bar.account
            ),
            figures: Vec::new(),
            leaves: Vec::new(),
            related: vec![bar.account],
            hold: false,
        };
        // The stop holds even if the cell has no room for a case.
        let _ = self.open_case(turn, Actor::Operator, finding);
    }

    /// After a restore, takes over the marks of the accounts that are barred in the `latest` known state.
    pub(super) fn recover_links(&mut self, now: Stamp, latest: &Self) {
        let (later, is_barred) =
            (&latest.people, |account| latest.protections.require_not_barred(now, account).is_err());
        for (&key, accounts) in later.namesakes.iter() {
            accounts.iter().filter(|account| is_barred(**account)).for_each(|account| drop(self.enlist(key, *account)));
        }
        for (&account, links) in later.care.links.iter().filter(|(account, _)| is_barred(**account)) {
            self.people.care.links.get_or_default(account).marks.clone_from(&links.marks);
        }
    }

    /// A message for this cell is applied at once.
    fn send_link(&mut self, turn: &mut impl Host, to: CellId, message: LinkMessage) {
        if to == turn.id { self.follow_link(turn, message) } else { turn.send_link(to, message) }
    }
}

/// 0 for an account that a restore has lost.
fn registered(person: Option<&Person>) -> Stamp {
    person.and_then(|person| person.accepted.as_ref()).map_or(0, |(at, _)| *at)
}
