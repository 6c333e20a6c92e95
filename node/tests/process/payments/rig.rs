//! One cell with one customer, and a clock that the test moves.

use stakehold_actors::domain::{
    cell::Cell,
    command::{AdminCommand, Attributed, Command, Verdict},
    customers::cases::{CaseQuery, Rule},
    ledger::Account,
    oversight::{AdminOutcome, AdminQuery},
    past::format,
    payments::{Dispute, Facts, NewPayment, Observation, PaymentCommand, PaymentId, PaymentStatus, PaymentView, Step},
    types::{AccountId, Actor, Flow, Minor, Provider, Reference, Refusal, decimals::Currency},
};
use stakehold_raft::{CellId, Cells, Machine, Out};

pub const ADA: AccountId = AccountId(7);
pub const HOUR_MS: u64 = 3_600_000;
pub const APPROVE_ABOVE: i64 = 10_000;

#[derive(Clone)]
pub struct Rig {
    pub cell: Cell,
    pub now: u64,
    count: u128,
}

pub fn captured() -> Facts {
    Facts { completed: true, ..Facts::default() }
}

pub fn failed() -> Facts {
    Facts { failed: true, ..Facts::default() }
}

pub fn disputed(amount: i64, won: bool) -> Facts {
    Facts { disputes: [("dp_1".into(), Dispute { amount: Minor(amount), won })].into(), ..captured() }
}

/// What an honest provider says about the payment.
pub fn seen(payment: &PaymentView, facts: Facts) -> Observation {
    let PaymentView { provider, flow, amount, currency, number, .. } = *payment;
    Observation {
        provider,
        provider_id: format!("p_{number}"),
        flow,
        amount,
        currency,
        checkout: Some("here".into()),
        facts,
    }
}

impl Rig {
    pub fn new() -> Self {
        let mut rig = Self { cell: Cell::new(CellId(0), Cells::new(1).unwrap()), now: HOUR_MS, count: 0 };
        rig.run(Command::Raise { format: format::NEWEST }).unwrap();
        rig.run(Command::CreateAccount { account: ADA, name: "Customer".into() }).unwrap();
        rig
    }

    /// With a captured deposit.
    pub fn funded(amount: i64) -> (Self, PaymentView) {
        let mut rig = Self::new();
        let deposit = rig.begin(Flow::Deposit, amount).unwrap();
        rig.observe(&deposit, captured());
        (rig, deposit)
    }

    /// Continues from a snapshot of the result, so that every test also covers the encoding.
    pub fn run(&mut self, command: Command) -> Result<Verdict, Refusal> {
        let verdict = self.cell.apply(self.now, command, &mut Out::new([].into()));
        self.cell = self.cell.restore(&Cell::snapshot(&self.cell).flatten().collect::<Vec<u8>>()).unwrap();
        if let Verdict::Refused(refusal) = verdict { Err(refusal) } else { Ok(verdict) }
    }

    pub fn by(&mut self, actor: Actor, command: Command) -> Result<Verdict, Refusal> {
        self.run(Command::By(Box::new(Attributed { actor, reason: String::new(), command })))
    }

    pub fn administer(&mut self, command: AdminCommand) {
        assert_eq!(self.by(Actor::Operator, Command::Admin(Box::new(command))), Ok(Verdict::Done));
    }

    pub fn pay(&mut self, command: PaymentCommand) -> Result<(), Refusal> {
        self.run(Command::Payment(Box::new(command))).map(drop)
    }

    pub fn reference(&mut self) -> Reference {
        self.count += 1;
        Reference::new(&self.count.to_string()).unwrap()
    }

    pub fn call(&mut self, flow: Flow, amount: i64) -> NewPayment {
        NewPayment {
            reference: self.reference(),
            id: PaymentId { account: ADA, random: self.count },
            flow,
            amount: Minor(amount),
            provider: Provider::Generic,
            currency: Currency::new("GBP").unwrap(),
            approve_above: Minor(APPROVE_ABOVE),
        }
    }

    pub fn begin(&mut self, flow: Flow, amount: i64) -> Result<PaymentView, Refusal> {
        let call = self.call(flow, amount);
        self.pay(PaymentCommand::Begin(call.clone()))?;
        Ok(self.cell.payments().payment_by_id(call.id).unwrap())
    }

    /// A withdrawal that is being sent.
    pub fn sending(&mut self, amount: i64) -> PaymentView {
        let withdrawal = self.begin(Flow::Withdrawal, amount).unwrap();
        self.pay(PaymentCommand::Send(withdrawal.id)).unwrap();
        withdrawal
    }

    pub fn observe(&mut self, payment: &PaymentView, facts: Facts) {
        self.pay(PaymentCommand::Observe(payment.id, seen(payment, facts))).unwrap();
    }

    pub fn review(&mut self, payment: &PaymentView, approves: bool) -> Result<(), Refusal> {
        self.pay(PaymentCommand::Review { account: ADA, payment: payment.number, approves })
    }

    pub fn status(&self, payment: &PaymentView) -> PaymentStatus {
        self.cell.payments().payment_by_id(payment.id).unwrap().status
    }

    pub fn steps(&self) -> Vec<Step> {
        self.cell.payment_steps(self.now).map(|(step, _)| step).collect()
    }

    /// Available, owed, in payouts, and collected by the provider.
    pub fn money(&self) -> [i128; 4] {
        let of = |account| self.cell.balances().remove(&account).unwrap_or(0);
        [
            of(Account::Wallet(ADA)),
            -of(Account::Owed(ADA)),
            of(Account::Payout(ADA)),
            -of(Account::Provider(Provider::Generic)),
        ]
    }

    pub fn cases(&self) -> Vec<Rule> {
        let query = AdminQuery::Cases(CaseQuery { limit: 100, ..CaseQuery::default() });
        let AdminOutcome::Cases(cases) = self.cell.query_admin(&query) else { panic!("no cases") };
        cases.iter().map(|case| case.finding.rule).collect()
    }
}
