//! A finding gets its hold, whatever cases others have filed.

use stakehold_actors::domain::{
    acts::ActQuery,
    command::{AdminCommand, Command, Verdict},
    customers::{
        cases::{CASES_KEPT, Case, CaseId, DAY_MS, Finding, HOLD_MS, Review, Rule, Subject},
        credentials::{Digest, UserName},
        login::Holder,
    },
    oversight::{AdminOutcome, AdminQuery},
    past::format,
    payments::{Dispute, Facts, NewPayment, Observation, PaymentCommand, PaymentId},
    types::{AccountId, Actor, Flow, Minor, Provider, Refusal, StaffId, decimals::Currency},
};

use crate::catalogue::rig::{BACKER, LAYER, Rig};

const WATCHER: Actor = Actor::Operator;
const INSIDER: Actor = Actor::Staff(StaffId(1));

impl Rig {
    fn file(&mut self, actor: Actor, account: AccountId, at: u64, hold: bool) -> Result<Case, Refusal> {
        let (rule, subject, summary) = (Rule::Dumping, Subject::Account(account), "dumping".into());
        let finding = Finding { rule, subject, at, summary, figures: vec![], leaves: vec![], related: vec![], hold };
        match self.run(Command::OpenCase { actor, finding: finding.into() }) {
            Verdict::Case(case) => Ok(*case),
            Verdict::Refused(refusal) => Err(refusal),
            other => panic!("{other:?}"),
        }
    }

    fn conclude(&mut self, case: CaseId, confirms: bool) {
        let review = Review { confirms, reviewer: INSIDER, note: String::new() };
        assert_eq!(
            self.by(Actor::Operator, Command::Admin(AdminCommand::ReviewCase { case, review }.into())),
            Verdict::Done
        );
    }

    fn is_held(&mut self, account: AccountId) -> bool {
        let verdict = self.run(Command::Withdraw { account, amount: Minor(1), reference: self.reference() });
        verdict == Verdict::Refused(Refusal::WithdrawalHeld)
    }

    /// Fills the table with holds on the layer.
    fn flood(&mut self, actor: Actor, count: usize) -> Vec<CaseId> {
        self.has_twin = false;
        (1..=count as u64).map(|day| self.file(actor, LAYER, day * DAY_MS, true).unwrap().id).collect()
    }
}

#[test]
fn a_case_that_was_filed_first_takes_no_hold_away() {
    for (holds, is_dismissed) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut rig = Rig::new(format::NEWEST);
        let early = rig.file(INSIDER, BACKER, 3 * DAY_MS, holds).unwrap().id;
        rig.now += HOLD_MS - 1;
        if is_dismissed {
            rig.conclude(early, false);
        }
        let at = rig.now;
        let case = rig.file(WATCHER, BACKER, at, true).unwrap().id;
        rig.now += HOLD_MS - 1;
        assert!(case != early && rig.is_held(BACKER), "{holds}, {is_dismissed}");

        rig.conclude(case, false);
        for (watcher, at) in [(WATCHER, at), (WATCHER, at + 1), (Actor::Staff(StaffId(2)), at)] {
            assert_eq!((rig.file(watcher, BACKER, at, true).unwrap().id, rig.is_held(BACKER)), (case, false));
        }
    }
}

#[test]
fn a_flood_displaces_only_itself_and_leaves_room_for_holds_and_chargebacks() {
    let mut rig = Rig::new(format::NEWEST);
    let [cleared, payer] = [3, 4].map(AccountId);
    [cleared, payer].into_iter().for_each(|account| rig.add_account(account));
    let dismissed = rig.file(WATCHER, cleared, 0, true).unwrap().id;
    rig.conclude(dismissed, false);
    rig.flood(INSIDER, CASES_KEPT - 1);
    assert_eq!(rig.file(WATCHER, BACKER, 0, false), Err(Refusal::TooManyCases));
    let case = rig.file(WATCHER, BACKER, 0, true).unwrap().id;

    let (id, flow, amount) = (PaymentId { account: payer, random: 1 }, Flow::Deposit, Minor(500));
    let (provider, currency) = (Provider::Generic, Currency::new("GBP").unwrap());
    let call = NewPayment { id, flow, amount, reference: rig.reference(), provider, currency, approve_above: amount };
    rig.run(Command::Payment(PaymentCommand::Begin(call).into()));
    let disputes = [("dp_1".into(), Dispute { amount, won: false })].into();
    let facts = Facts { completed: true, disputes, ..Facts::default() };
    let seen = Observation { provider, provider_id: "p_1".into(), flow, amount, currency, checkout: None, facts };
    rig.ok(Command::Payment(PaymentCommand::Observe(id, seen).into()));

    assert_eq!([BACKER, payer].map(|account| rig.is_held(account)), [true, true]);
    assert_eq!([cleared, BACKER].map(|account| rig.file(WATCHER, account, 0, true).unwrap().id), [dismissed, case]);
    assert_eq!((rig.is_held(cleared), rig.cell().customers().open_cases()), (false, CASES_KEPT as u64 - 1));
}

#[test]
fn a_displaced_case_leaves_its_hold_on_the_account() {
    let mut rig = Rig::new(format::NEWEST);
    let other = AccountId(3);
    rig.add_account(other);
    let confirmed = rig.file(WATCHER, BACKER, 0, true).unwrap().id;
    rig.file(WATCHER, other, 0, true).unwrap();
    for case in rig.flood(WATCHER, CASES_KEPT - 2).into_iter().chain([confirmed]) {
        rig.conclude(case, true);
    }
    for at in [0, 9_999 * DAY_MS] {
        let case = rig.file(WATCHER, LAYER, at, true).unwrap().id;
        rig.conclude(case, true);
    }
    assert!(rig.cell().customers().holding_cases(rig.now).all(|case| case.finding.subject == Subject::Account(LAYER)));

    // A reset's own hold is shorter.
    let reset = AdminCommand::Reset {
        holder: Holder::Account(BACKER),
        user: UserName::new("user").unwrap(),
        code: Digest([1; 32]),
    };
    rig.by(WATCHER, Command::Admin(reset.into()));
    rig.now += HOLD_MS - 1;
    assert_eq!([BACKER, other].map(|account| rig.is_held(account)), [true, true]);
    rig.now += 1;
    assert_eq!([BACKER, other].map(|account| rig.is_held(account)), [true, false]);
    rig.by(WATCHER, Command::Admin(AdminCommand::ReleaseHold { account: BACKER }.into()));
    assert!(!rig.is_held(BACKER));
}

#[test]
fn opening_a_case_is_one_act() {
    for (format, count) in [(format::NEWEST, 1), (format::CASES, 0)] {
        let mut rig = Rig::new(format);
        let [case, _] = [0, 1].map(|at| rig.file(INSIDER, BACKER, at, false).unwrap().id);
        let query = AdminQuery::Acts(ActQuery { limit: 9, account: Some(BACKER), ..ActQuery::default() });
        let AdminOutcome::Acts(acts) = rig.cell().query_admin(&query) else { panic!("no acts") };
        let acts = Vec::from_iter(acts.into_iter().map(|act| (act.actor, act.deed.action, act.deed.detail)));
        assert_eq!(acts, vec![(INSIDER, "open_case".to_owned(), format!("case {case}")); count]);
    }
}
