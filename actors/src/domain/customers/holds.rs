//! Opens and reviews [cases](super::cases), which can hold withdrawals.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::{
    Customers, Host,
    cases::{Case, CaseId, CaseStatus, Finding, Review, Subject},
};
use crate::domain::{
    acts::{ActOutcome, Deed},
    types::{Actor, Refusal, validation::TIME_MAX},
};

impl Customers {
    pub(crate) fn open_case(&mut self, turn: &mut impl Host, actor: Actor, finding: Finding) -> Result<Case, Refusal> {
        let now = turn.now();
        if !turn.rules.cases || finding.subject.cell(turn.cells) != Some(turn.id) {
            return Err(Refusal::WrongState);
        }
        finding.validate().map_err(|_| Refusal::InvalidDefinition)?;
        match finding.subject {
            Subject::Account(account) if turn.wallets.get(account).is_none() => return Err(Refusal::UnknownAccount),
            Subject::Market(market) if turn.markets.get(market).is_none() => return Err(Refusal::UnknownMarket),
            Subject::Account(_) | Subject::Market(_) | Subject::Cluster => {}
        }
        let is_safeguarded = turn.rules.oversight_safeguards;
        let answers = |case: &&Case| !is_safeguarded || case.covers(actor, &finding);
        if let Some(case) = self.cases.repeated_by(&finding).find(answers) {
            return Ok(case.clone());
        }
        let cases = Arc::make_mut(&mut self.cases);
        let dropped = cases.make_room(now, is_safeguarded && finding.hold)?;
        let holds = finding.hold && (is_safeguarded || cases.has_holds_left(now));
        let case = cases.open(now, turn.id, actor, finding, holds);
        if let Some(dropped) = dropped {
            self.keep_hold(now, &dropped);
        }
        turn.record_case(case.clone());
        if is_safeguarded {
            let (account, market) = (case.finding.subject.account(), case.finding.subject.market());
            let deed = Deed { account, market, ..Deed::new("open_case") }.with(format!("case {}", case.id));
            turn.record_act(actor, String::new(), deed, ActOutcome::Done);
        }
        Ok(case)
    }

    /// Moves the hold of a dropped case to its account, where it takes no more memory than the account does.
    fn keep_hold(&mut self, now: Stamp, dropped: &Case) {
        if let Some(account) = dropped.finding.subject.account().filter(|_| dropped.holds(now)) {
            let lapses = dropped.hold_lapses.filter(|_| dropped.status() == CaseStatus::Open);
            let held_until = &mut self.restrict(account).held_until;
            *held_until = lapses.unwrap_or(TIME_MAX).max(*held_until);
        }
    }

    pub(crate) fn review_case(&mut self, turn: &mut impl Host, id: CaseId, review: Review) -> Result<(), Refusal> {
        let case = Arc::make_mut(&mut self.cases).review(turn.now(), id, review)?;
        turn.record_case(case);
        Ok(())
    }

    /// After a restore, the holds of the `latest` known state apply.
    pub(crate) fn recover_cases(&mut self, turn: &mut impl Host, latest: &Self) {
        for case in Arc::make_mut(&mut self.cases).tighten_as_in(&latest.cases) {
            turn.record_case(case);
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
