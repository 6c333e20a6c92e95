//! Opens and reviews [cases](crate::domain::customers::cases), and holds withdrawals.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::Cell;
use crate::domain::{
    acts::{ActOutcome, Deed},
    command::Verdict,
    customers::cases::{Case, CaseId, CaseStatus, Finding, Review, Subject},
    records::Record,
    types::{AccountId, Actor, Minor, Refusal, validation::TIME_MAX},
};

impl Cell {
    pub(super) fn open_case(&mut self, now: Stamp, actor: Actor, finding: Finding) -> Result<Verdict, Refusal> {
        if !self.rules.cases || finding.subject.cell(self.head.cells) != Some(self.head.id) {
            return Err(Refusal::WrongState);
        }
        finding.validate().map_err(|_| Refusal::InvalidDefinition)?;
        match finding.subject {
            Subject::Account(account) if self.wallets.get(account).is_none() => return Err(Refusal::UnknownAccount),
            Subject::Market(market) if self.market(market).is_none() => return Err(Refusal::UnknownMarket),
            Subject::Account(_) | Subject::Market(_) | Subject::Cluster => {}
        }
        let is_safeguarded = self.rules.oversight_safeguards;
        let answers = |case: &&Case| !is_safeguarded || case.covers(actor, &finding);
        if let Some(case) = self.cases.repeated_by(&finding).find(answers) {
            return Ok(Verdict::Case(Box::new(case.clone())));
        }
        let cases = Arc::make_mut(&mut self.cases);
        let dropped = cases.make_room(now, is_safeguarded && finding.hold)?;
        let holds = finding.hold && (is_safeguarded || cases.has_holds_left(now));
        let case = cases.open(now, self.head.id, actor, finding, holds);
        if let Some(dropped) = dropped {
            self.keep_hold(now, &dropped);
        }
        self.record_case(now, case.clone());
        if is_safeguarded {
            let (account, market) = (case.finding.subject.account(), case.finding.subject.market());
            let deed = Deed { account, market, ..Deed::new("open_case") }.with(format!("case {}", case.id));
            self.record_act(self.new_act(now, actor, String::new(), deed, ActOutcome::Done));
        }
        Ok(Verdict::Case(Box::new(case)))
    }

    /// Moves the hold of a dropped case to its account, where it takes no more memory than the account does.
    fn keep_hold(&mut self, now: Stamp, dropped: &Case) {
        if let Some(account) = dropped.finding.subject.account().filter(|_| dropped.holds(now)) {
            let lapses = dropped.hold_lapses.filter(|_| dropped.status() == CaseStatus::Open);
            let held_until = &mut self.admin.restrictions(account).held_until;
            *held_until = lapses.unwrap_or(TIME_MAX).max(*held_until);
        }
    }

    pub(super) fn review_case(&mut self, now: Stamp, id: CaseId, review: Review) -> Result<(), Refusal> {
        let case = Arc::make_mut(&mut self.cases).review(now, id, review)?;
        self.record_case(now, case);
        Ok(())
    }

    fn record_case(&mut self, now: Stamp, case: Case) {
        self.record(now, &Record::Case(Box::new(case)));
    }

    /// Refuses a withdrawal that is held, or that needs winnings which still rest. A provider or staff pay a payout.
    pub(super) fn check_holds(
        &self,
        now: Stamp,
        account: AccountId,
        amount: Minor,
        is_payout: bool,
    ) -> Result<(), Refusal> {
        let available = self.wallets.get(account).map_or(Minor::ZERO, |wallet| wallet.available());
        let waits = is_payout || self.admin.policy.rest_s > 0 || !self.admin.safeguards.rests_payouts;
        let resting = self.admin.accounts.get(&account).filter(|_| waits).map_or(Minor::ZERO, |own| own.resting(now));
        let needs_winnings = amount <= available && amount > available - resting;
        if needs_winnings || self.is_held(now, account) { Err(Refusal::WithdrawalHeld) } else { Ok(()) }
    }

    pub(super) fn is_held(&self, now: Stamp, account: AccountId) -> bool {
        self.cases.holds(now, account) || self.lost_withdrawals.contains_key(&account)
    }

    /// After a restore, the holds of the `latest` known state apply.
    pub(super) fn recover_cases(&mut self, now: Stamp, latest: &Cell) {
        for case in Arc::make_mut(&mut self.cases).tighten_as_in(&latest.cases) {
            self.record_case(now, case);
        }
    }

    pub fn open_cases(&self) -> u64 {
        self.cases.all().filter(|case| case.status() == CaseStatus::Open).count() as u64
    }

    /// The cases that hold withdrawals.
    pub fn holding_cases(&self, now: Stamp) -> impl Iterator<Item = &Case> {
        self.cases.all().filter(move |case| case.holds(now))
    }
}
