//! Checks the four-eyes policy on two accounts' payments against a plain model. Proposals and decisions are repeated
//! and come late, the policy reaches the accounts' cell late, and that cell crashes.
//!
//! Approvals need days to pass, so they have cells and a random stream of their own.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    acts::{ActOutcome, ActQuery},
    command::{AdminCommand, Attributed, Command, Decision, Verdict},
    customers::{
        credentials::{Digest, PasswordHash, Secret, UserName},
        factors::FactorKind,
        login::{Asker, Holder, LoginAction, LoginCommand},
    },
    oversight::{AdminOutcome, AdminQuery},
    past::format,
    staff::Policy,
    types::{AccountId, Actor, ApprovalId, HOME, Minor, Reference, Refusal, Role, Roles, StaffId},
};
use stakehold_raft::{CellId, Cells, ids::kind, machine::Stamp, replica::Item};

use super::world::World;
use crate::{
    oracles::{Violation, ensure},
    rng::{self, Rng},
};

/// Few enough for the cell to keep every act and decision.
const STEPS: u64 = 400;
/// Names the random stream.
const APPROVALS: u64 = 0x4_e7e5;
const CELL: CellId = CellId(1);
const HOUR_MS: u64 = 3_600_000;
const THRESHOLD: i64 = 1_000;
/// No withdrawal is refused for lack of money.
const BALANCE: i64 = 1_000_000;
const MAKER: Actor = Actor::Staff(StaffId(123_456));
/// A service key that [`MAKER`] has made.
const KEY: Actor = Actor::Staff(StaffId(123_456_001));

/// A signed amount under a numbered reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Payment {
    reference: u64,
    account: AccountId,
    amount: i64,
}

#[derive(Debug)]
struct Proposal {
    payment: Payment,
    proposer: Actor,
    due: Stamp,
    /// `None` while it waits.
    end: Option<(ActOutcome, Option<Actor>)>,
}

#[derive(Debug, PartialEq, Eq)]
enum Answer {
    Paid,
    Waits(ApprovalId),
    Decided(ActOutcome),
    Refused(Refusal),
    Forbidden,
}

#[derive(Debug, Default)]
struct Model {
    four_eyes: bool,
    /// By reference, each with its time if it counts towards the threshold, and its actor unless it was approved.
    paid: BTreeMap<u64, (Payment, Option<Stamp>, Option<Actor>)>,
    proposals: BTreeMap<ApprovalId, Proposal>,
}

impl Model {
    fn expire(&mut self, now: Stamp) {
        for proposal in self.proposals.values_mut().filter(|proposal| proposal.due <= now) {
            proposal.end.get_or_insert((ActOutcome::Expired, None));
        }
    }

    fn pay(&mut self, now: Stamp, actor: Actor, payment: Payment) -> Answer {
        if self.paid.contains_key(&payment.reference) {
            return Answer::Paid;
        }
        if let Some((id, proposal)) = self.proposals.iter().find(|(_, proposal)| proposal.payment == payment) {
            return if proposal.end.is_some() {
                Answer::Refused(Refusal::ApprovalRejected)
            } else {
                Answer::Waits(*id)
            };
        }
        let (mut of_account, mut of_staff) = (0, 0);
        for (other, at, alone) in self.paid.values() {
            if other.amount.signum() == payment.amount.signum()
                && at.is_some_and(|at| now / HOUR_MS - at / HOUR_MS <= 24)
            {
                of_account += if other.account == payment.account { other.amount.abs() } else { 0 };
                of_staff +=
                    if matches!(actor, Actor::Staff(_)) && *alone == Some(actor) { other.amount.abs() } else { 0 };
            }
        }
        if !self.four_eyes || of_account.max(of_staff) + payment.amount.abs() <= THRESHOLD {
            // Until then the default policy binds staff, with thresholds that these amounts do not reach.
            let counts = self.four_eyes || matches!(actor, Actor::Staff(_));
            self.paid.insert(payment.reference, (payment, counts.then_some(now), Some(actor)));
            return Answer::Paid;
        }
        let waiting = self.proposals.values().filter(|proposal| proposal.end.is_none() && proposal.proposer == actor);
        if matches!(actor, Actor::Account(_)) && waiting.count() >= 4 {
            return Answer::Refused(Refusal::TooManyApprovals);
        }
        let id = approval_id(self.proposals.len() as u64 + 1);
        self.proposals.insert(id, Proposal { payment, proposer: actor, due: now + 24 * HOUR_MS, end: None });
        Answer::Waits(id)
    }

    fn decide(&mut self, now: Stamp, &Decision { approval, actor, roles, approves, .. }: &Decision) -> Answer {
        let Some(proposal) = self.proposals.get_mut(&approval) else {
            return Answer::Refused(Refusal::UnknownApproval);
        };
        let is_entitled = matches!(actor, Actor::Staff(_)) && actor != KEY && roles.has(Role::Payments);
        let is_own = actor == proposal.proposer || (actor, proposal.proposer) == (MAKER, KEY);
        let outcome = if approves { ActOutcome::Done } else { ActOutcome::Rejected };
        match (is_entitled, is_own, approves) {
            (false, false, _) | (false, true, true) => Answer::Forbidden,
            (true, true, true) => Answer::Refused(Refusal::OwnProposal),
            _ if *proposal.end.get_or_insert((outcome, Some(actor))) != (outcome, Some(actor)) => {
                Answer::Refused(Refusal::ApprovalDecided)
            }
            _ => {
                if approves {
                    self.paid.entry(proposal.payment.reference).or_insert((proposal.payment, Some(now), None));
                }
                Answer::Decided(outcome)
            }
        }
    }
}

fn approval_id(number: u64) -> ApprovalId {
    ApprovalId(number * 1024 + u64::from(CELL.0))
}

pub(super) fn by(actor: Actor, command: Command) -> Command {
    Command::By(Box::new(Attributed { actor, reason: String::new(), command }))
}

fn payment_command(Payment { reference, account, amount }: Payment) -> Command {
    let reference = Reference::new(&format!("p{reference}")).expect("visible ASCII");
    match amount {
        0.. => Command::Deposit { account, amount: Minor(amount), reference },
        _ => Command::Withdraw { account, amount: Minor(-amount), reference },
    }
}

/// Two admins with second factors turn the policy on in the cell of the staff.
fn enact_policy(world: &mut World) {
    let admin = |command| by(Actor::Operator, Command::Admin(Box::new(command)));
    for staff in [1, 2].map(StaffId) {
        let (user, code, secret) = (UserName::new("admin").expect("a valid name"), Digest([1; 32]), Secret(vec![1]));
        let roles = Roles::of(&[Role::Admin]);
        world.command(HOME, 1, admin(AdminCommand::AddStaff { staff, user, name: "admin".into(), roles, code }));
        let (enrolment, name) = (Digest::of(&secret.0), String::new());
        for action in [
            LoginAction::Redeem { code, hash: PasswordHash { memory_kib: 8, passes: 1, salt: [0; 16], output: code } },
            LoginAction::Enrol { kind: FactorKind::Totp, secret: secret.clone() },
            LoginAction::AddFactor { enrolment, name, secret, counter: 0, recovery_codes: vec![] },
        ] {
            let command = LoginCommand { holder: Holder::Staff(staff), asker: Asker::Node, action };
            world.command(HOME, 1, Command::Login(Box::new(command)));
        }
    }
    let policy = Policy { four_eyes: true, payment_threshold: Minor(THRESHOLD), ..Policy::default() };
    world.command(HOME, 1, admin(AdminCommand::SetPolicy(policy)));
}

fn answer_of(verdict: Option<Verdict>) -> Option<Answer> {
    Some(match verdict? {
        Verdict::Wallet(_) => Answer::Paid,
        Verdict::ApprovalRequired(id) => Answer::Waits(id),
        Verdict::Decided(approval) => Answer::Decided(approval.outcome),
        Verdict::Refused(refusal) => Answer::Refused(refusal),
        Verdict::Forbidden => Answer::Forbidden,
        _ => return None,
    })
}

/// The approvals of this seed's episode.
///
/// # Errors
/// The first violation.
pub(super) fn episode(seed: u64) -> Result<(), Violation> {
    let mut rng = Rng::new(rng::of(seed, &[APPROVALS]));
    let (mut world, mut model, mut now) = (World::new(Cells::new(2).expect("a power of two")), Model::default(), 1);
    let first = world.placed_in(kind::ACCOUNT, CELL, 1);
    let accounts = [first, world.placed_in(kind::ACCOUNT, CELL, first + 1)].map(AccountId);
    for cell in [HOME, CELL] {
        world.command(cell, now, Command::Raise { format: format::NEWEST });
    }
    for account in accounts {
        world.command(CELL, now, Command::CreateAccount { account, name: "u".into() });
        world.command(CELL, now, payment_command(Payment { reference: u64::MAX, account, amount: BALANCE }));
    }
    enact_policy(&mut world);
    for step in 0..STEPS {
        now += rng.below(3) * HOUR_MS / 2;
        model.expire(now);
        if rng.percent(5) {
            let delivery = world.books.replica(HOME).outgoing(CELL, 0, 1);
            ensure!(delivery.is_some(), "Reference", "two admins cannot turn the policy on");
            world.item(CELL, now, Item::Deliver(delivery.expect("checked above")));
            model.four_eyes = true;
        }
        let actor = *rng.pick(&[Actor::Operator, Actor::Staff(StaffId(1)), MAKER, KEY]);
        let (command, must) = if rng.percent(60) {
            let reference = (step / 3).saturating_sub(rng.below(6));
            let dice = (rng::of(seed, &[reference]) % 10) as usize;
            let account = accounts[dice / 5];
            let payment = Payment { reference, account, amount: [600, -600, 400, -400, -1][dice % 5] };
            let actor = if payment.amount < 0 && rng.percent(60) { Actor::Account(account) } else { actor };
            (by(actor, payment_command(payment)), model.pay(now, actor, payment))
        } else {
            let approval = approval_id((model.proposals.len() as u64 + 1).saturating_sub(rng.below(6)));
            let roles = Roles::of(&[if rng.percent(80) { Role::Payments } else { Role::Trader }]);
            let decision = Decision { approval, actor, roles, approves: rng.percent(70), reason: String::new() };
            (Command::Decide(Box::new(decision.clone())), model.decide(now, &decision))
        };
        let is = answer_of(world.command(CELL, now, command.clone()));
        ensure!(
            is.as_ref() == Some(&must),
            "Reference",
            "{command:?} at {now} is answered {is:?} and must be {must:?}"
        );
        if rng.percent(2) {
            world.restart(CELL)?;
        }
        for account in accounts {
            let is = world.books.cell(CELL).account_view(account).map(|view| view.available.0);
            let own = model.paid.values().filter(|(payment, ..)| payment.account == account);
            let must = BALANCE + own.map(|(payment, ..)| payment.amount).sum::<i64>();
            ensure!(is == Some(must), "Reference", "after {command:?} the balance is {is:?} and must be {must}");
        }
    }
    check_acts(&world, &model)
}

/// Each proposal has one record of its end, and an approved one names two people.
fn check_acts(world: &World, model: &Model) -> Result<(), Violation> {
    let query = AdminQuery::Acts(ActQuery { limit: u32::MAX, ..ActQuery::default() });
    let AdminOutcome::Acts(acts) = world.books.cell(CELL).query_admin(&query) else { unreachable!("a query of acts") };
    for (id, proposal) in &model.proposals {
        let ends = acts.iter().filter(|act| act.approval == Some(*id) && act.outcome != ActOutcome::Proposed);
        let is: Vec<_> = ends.map(|act| (act.actor, act.outcome, act.decider.as_ref().map(|(who, _)| *who))).collect();
        let must = Vec::from_iter(proposal.end.map(|(outcome, decider)| (proposal.proposer, outcome, decider)));
        ensure!(is == must, "Reference", "approval {id} has the records {is:?} and must have {must:?}");
    }
    Ok(())
}
