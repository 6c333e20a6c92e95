//! Carries a time-out or an exclusion along the [links](crate::domain::customers::links) between accounts.

use stakehold_raft::machine::Stamp;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::Oversight,
    customers::{
        cases::{Finding, Rule, Subject},
        links::{Bar, Likeness, LinkMessage, MARKS_MAX, Mark},
        person::{Details, Identity, Person},
    },
    types::{AccountId, Actor},
};

impl Cell {
    /// The accounts that wait for their marks.
    pub(crate) fn unlinked(&self) -> impl Iterator<Item = (AccountId, &Details)> {
        let people = &self.admin.people;
        people
            .care
            .unlinked
            .iter()
            .filter_map(|(account, ())| Some((*account, people.accounts.get(account)?.details.as_ref()?)))
    }

    pub(super) fn link(&mut self, ctx: &mut ApplyContext<'_>, account: AccountId, mut marks: Vec<Mark>) {
        if self.admin.people.care.unlinked.remove(&account).is_none() {
            return;
        }
        marks.truncate(MARKS_MAX);
        self.admin.people.care.links.get_or_default(account).marks.clone_from(&marks);
        for (key, _) in marks {
            self.inform(ctx, key.cell(self.head.cells), Oversight::Link(LinkMessage::Enlist(key, account)));
        }
    }

    pub(super) fn announce_bar(&mut self, ctx: &mut ApplyContext<'_>, account: AccountId) {
        let is_barred = self.protections.require_not_barred(ctx.stamp, account).is_err();
        let Some(links) = self.admin.people.care.links.get(&account).filter(|_| is_barred) else { return };
        let (view, person) =
            (self.protections.view(ctx.stamp, account, Default::default()), self.admin.people.accounts.get(&account));
        let bar = Bar {
            account,
            mailbox: links.marks.iter().find(|(_, likeness)| *likeness == Likeness::Same).map(|(key, _)| *key),
            registered: registered(person),
            is_verified: self.admin.people.identity(account) == Identity::Verified,
            time_out_ends: view.time_out_ends.unwrap_or(0),
            exclusion: view.exclusion,
        };
        for (key, _) in links.marks.clone() {
            self.inform(ctx, key.cell(self.head.cells), Oversight::Link(LinkMessage::Spread(key, bar)));
        }
    }

    pub(super) fn follow_link(&mut self, ctx: &mut ApplyContext<'_>, message: LinkMessage) {
        let listed = |cell: &Self, key| cell.admin.people.namesakes.get(&key).cloned().unwrap_or_default();
        match message {
            LinkMessage::Enlist(key, account) => {
                self.enlist(key, account);
                let accounts = listed(self, key);
                for other in accounts.iter().filter(|_| accounts.len() > 1) {
                    // This cell's list of bars may lag, so the account's own cell decides.
                    self.inform(ctx, self.wallet_cell(*other), Oversight::Link(LinkMessage::Announce(*other)));
                }
            }
            LinkMessage::Announce(account) => self.announce_bar(ctx, account),
            LinkMessage::Spread(key, bar) => {
                for other in listed(self, key).into_iter().filter(|other| *other != bar.account) {
                    self.inform(ctx, self.wallet_cell(other), Oversight::Link(LinkMessage::Reach(other, bar)));
                }
            }
            LinkMessage::Reach(account, ..) if self.wallets.get(account).is_none() => {}
            LinkMessage::Reach(account, bar) if self.is_same_person(account, bar) => {
                let events = self.protections.share(account, bar.time_out_ends, bar.exclusion);
                self.publish_protection(ctx, account, events);
            }
            LinkMessage::Reach(account, bar) => self.doubt(ctx, account, bar),
        }
    }

    fn is_same_person(&self, account: AccountId, bar: Bar) -> bool {
        let own = self.admin.people.care.links.get(&account).zip(bar.mailbox);
        own.is_some_and(|(links, mailbox)| links.marks.contains(&(mailbox, Likeness::Same)))
    }

    /// Anyone can register under another's name, so only a verified account stops an older one that is verified.
    fn doubt(&mut self, ctx: &mut ApplyContext<'_>, account: AccountId, bar: Bar) {
        let (now, people) = (ctx.stamp, &mut self.admin.people);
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
        self.publish_stop(ctx, account);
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
        let _ = self.open_case(now, Actor::Operator, finding);
    }

    /// After a restore, takes over the marks of the accounts that are barred in the `latest` known state.
    pub(super) fn recover_links(&mut self, now: Stamp, latest: &Cell) {
        let (later, is_barred) =
            (&latest.admin.people, |account| latest.protections.require_not_barred(now, account).is_err());
        for (&key, accounts) in later.namesakes.iter() {
            accounts.iter().filter(|account| is_barred(**account)).for_each(|account| drop(self.enlist(key, *account)));
        }
        for (&account, links) in later.care.links.iter().filter(|(account, _)| is_barred(**account)) {
            self.admin.people.care.links.get_or_default(account).marks.clone_from(&links.marks);
        }
    }
}

/// 0 for an account that a restore has lost.
fn registered(person: Option<&Person>) -> Stamp {
    person.and_then(|person| person.accepted.as_ref()).map_or(0, |(at, _)| *at)
}
