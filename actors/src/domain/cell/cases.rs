//! Opens and reviews [cases](crate::domain::oversight::cases), and holds withdrawals.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::Cell;
use crate::domain::{
    command::Verdict,
    format,
    oversight::{
        admin::Actor,
        cases::{Case, CaseId, CaseStatus, Finding, Review, Subject},
    },
    records::Record,
    types::{AccountId, Minor, Refusal},
};

impl Cell {
    pub(super) fn open_case(&mut self, now: Stamp, actor: Actor, finding: Finding) -> Result<Verdict, Refusal> {
        if self.format < format::CASES || finding.subject.cell(self.head.cells) != Some(self.head.id) {
            return Err(Refusal::WrongState);
        }
        finding.validate().map_err(|_| Refusal::InvalidDefinition)?;
        match finding.subject {
            Subject::Account(account) if self.wallets.get(account).is_none() => return Err(Refusal::UnknownAccount),
            Subject::Market(market) if self.market(market).is_none() => return Err(Refusal::UnknownMarket),
            Subject::Account(_) | Subject::Market(_) | Subject::Cluster => {}
        }
        if let Some(case) = self.cases.repeated_by(&finding) {
            return Ok(Verdict::Case(Box::new(case.clone())));
        }
        let case = Arc::make_mut(&mut self.cases).open(now, self.head.id, actor, finding)?;
        self.record_case(now, case.clone());
        Ok(Verdict::Case(Box::new(case)))
    }

    pub(super) fn review_case(&mut self, now: Stamp, id: CaseId, review: Review) -> Result<(), Refusal> {
        let case = Arc::make_mut(&mut self.cases).review(now, id, review)?;
        self.record_case(now, case);
        Ok(())
    }

    fn record_case(&mut self, now: Stamp, case: Case) {
        self.record(now, &Record::Case(Box::new(case)));
    }

    /// Refuses a withdrawal that a case holds, or that needs winnings which still rest.
    pub(super) fn check_holds(&self, now: Stamp, account: AccountId, amount: Minor) -> Result<(), Refusal> {
        let available = self.wallets.get(account).map_or(Minor::ZERO, |wallet| wallet.available());
        let resting = self.admin.accounts.get(&account).map_or(Minor::ZERO, |restrictions| restrictions.resting(now));
        let needs_winnings = amount <= available && amount > available - resting;
        if needs_winnings || self.cases.holds(now, account) { Err(Refusal::WithdrawalHeld) } else { Ok(()) }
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
