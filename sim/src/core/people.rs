//! Checks registered accounts against a plain model: repeated registrations, identities and what they allow, the recovery
//! of a password, and erasure, while the cell crashes.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    command::{AdminCommand, Command, Verdict},
    customers::{
        credentials::{Digest, PasswordHash, UserName},
        login::{Asker, Holder, LoginAction, LoginCommand, LoginOutcome, LoginQuery},
        person::{Details, Gate, Gates, Identity, PersonAction, Registration},
        protection::ProtectionChange,
        restrictions::Standing,
    },
    past::format,
    types::{AccountId, Actor, HOME, Minor, Reference},
};
use stakehold_raft::{Cells, machine::Stamp};

use super::{approvals::by, world::World};
use crate::{
    oracles::{Violation, ensure},
    rng::{self, Rng},
};

const STEPS: u64 = 600;
/// Names the random stream.
const PEOPLE: u64 = 0x9e09;
const HOUR_MS: u64 = 3_600_000;
const IDENTITIES: [Identity; 4] = [Identity::Unverified, Identity::Pending, Identity::Verified, Identity::Rejected];

#[derive(Debug, Default)]
struct Customer {
    attempt: u64,
    gates: Vec<Gate>,
    has_namesake: bool,
    identity: Identity,
    checks: u32,
    password: u8,
    /// The code, and when it was sent.
    recovery: Option<(u8, Stamp)>,
    held_until: Stamp,
    balance: i64,
    closed: Option<Stamp>,
    is_excluded: bool,
    is_erased: bool,
    /// Whether its address is free again.
    is_forgotten: bool,
}

impl Customer {
    fn passes(&self, gate: Gate) -> bool {
        let is_stopped = self.identity == Identity::Rejected && gate != Gate::Withdrawals;
        self.identity == Identity::Verified || !(is_stopped || self.has_namesake || self.gates.contains(&gate))
    }

    fn decide(&mut self, identity: Identity) {
        self.checks += u32::from(identity == Identity::Pending && self.identity != identity);
        self.identity = identity;
    }

    /// Changes the model, and returns the command with whether it must succeed.
    fn step(&mut self, rng: &mut Rng, now: Stamp, account: AccountId) -> (Command, bool) {
        let (amount, reference) = (Minor(1), Reference::new(&format!("r{now}")).expect("visible ASCII"));
        let admin = |command| by(Actor::Operator, Command::Admin(Box::new(command)));
        let (is_open, code) = (self.closed.is_none(), rng.below(2) as u8);
        match rng.below(20) {
            0..2 => {
                let is_allowed = is_open && !self.is_excluded && self.passes(Gate::Deposits);
                self.balance += i64::from(is_allowed);
                (Command::Deposit { account, amount, reference }, is_allowed)
            }
            2..5 => {
                let is_allowed = self.balance > 0 && now >= self.held_until && self.passes(Gate::Withdrawals);
                self.balance -= i64::from(is_allowed);
                (Command::Withdraw { account, amount, reference }, is_allowed)
            }
            5..10 => {
                let check = rng.percent(40).then(|| self.checks.saturating_sub(rng.below(2) as u32));
                let identity = *rng.pick(&IDENTITIES[if check.is_some() { 2 } else { 0 }..]);
                let is_awaited = self.identity == Identity::Pending && check == Some(self.checks) && !self.has_namesake;
                if check.is_none() || is_awaited {
                    self.decide(identity);
                }
                (
                    admin(AdminCommand::SetIdentity { account, identity, gates: None, check }),
                    check.is_none() || is_awaited,
                )
            }
            10..12 => {
                let is_allowed = is_open && !self.is_erased;
                self.recovery = if is_allowed { Some((code, now)) } else { self.recovery };
                (person(account, PersonAction::BeginRecovery(Digest([code; 32]))), is_allowed)
            }
            12..16 => {
                let is_current = self.recovery.is_some_and(|(sent, at)| sent == code && now < at + HOUR_MS);
                let (is_allowed, password) = (is_open && !self.is_erased && is_current, self.password.wrapping_add(1));
                if is_allowed {
                    (self.recovery, self.password, self.held_until) = (None, password, now + 24 * HOUR_MS);
                }
                (
                    person(account, PersonAction::Recover { code: Digest([code; 32]), password: hash(password) }),
                    is_allowed,
                )
            }
            16 if rng.percent(20) => {
                self.is_excluded = true;
                (Command::Protect { account, change: ProtectionChange::Exclude { months: 60 } }, true)
            }
            16..18 => {
                self.closed = rng.percent(50).then(|| self.closed.unwrap_or(now));
                let standing = if self.closed.is_some() { Standing::Closed } else { Standing::Active };
                (admin(AdminCommand::SetStanding { account, standing }), true)
            }
            _ => {
                let closed_before = now.saturating_sub(2 * HOUR_MS);
                let is_due = !self.is_erased && self.balance == 0 && self.closed.is_some_and(|at| at < closed_before);
                (self.is_erased, self.is_forgotten) = (is_due, is_due && !self.is_excluded);
                (person(account, PersonAction::Erase { closed_before }), is_due)
            }
        }
    }
}

pub(crate) fn hash(password: u8) -> PasswordHash {
    PasswordHash { memory_kib: 8, passes: 1, salt: [0; 16], output: Digest([password; 32]) }
}

fn login(account: AccountId, action: LoginAction) -> Command {
    Command::Login(Box::new(LoginCommand { holder: Holder::Account(account), asker: Asker::Node, action }))
}

pub(super) fn person(account: AccountId, action: PersonAction) -> Command {
    login(account, LoginAction::Person(action))
}

pub(crate) fn details(account: AccountId) -> Details {
    let email = UserName::new(&format!("{account}@example.org")).expect("an address");
    Details::new(email, format!("Person {account}"), "1990-12-31".into(), "GB".into())
}

/// The people of this seed's episode.
///
/// # Errors
/// The first violation.
pub(super) fn episode(seed: u64) -> Result<(), Violation> {
    let mut rng = Rng::new(rng::of(seed, &[PEOPLE]));
    let (mut world, mut now) = (World::new(Cells::new(1).expect("a power of two")), 1);
    let (mut model, mut account) = (BTreeMap::<AccountId, Customer>::new(), AccountId(1));
    world.command(HOME, now, Command::Raise { format: format::NEWEST });
    for _ in 0..STEPS {
        let longest = if rng.percent(10) { 20 * HOUR_MS } else { HOUR_MS / 4 };
        now += 1 + rng.below(longest);
        account.0 += u64::from(rng.percent(2) || model.get(&account).is_some_and(|known| known.is_erased));
        let given = details(account);
        let (command, must) = match model.get_mut(&account).filter(|_| rng.percent(95)) {
            Some(known) => known.step(&mut rng, now, account),
            None => {
                world.command(HOME, now, login(account, LoginAction::ClaimName(given.email.key())));
                world.command(HOME, now, person(account, PersonAction::Enlist(given.mark)));
                let gates = Vec::from_iter(Gates::ALL.into_iter().filter(|_| rng.percent(40)));
                let (attempt, has_namesake) = (rng.below(2), rng.percent(20));
                let registration =
                    Registration { details: given.clone(), terms: "1".into(), password: hash(0), deposit_limit: None };
                let action = PersonAction::Register {
                    registration: Box::new(registration),
                    gates: gates.iter().copied().collect(),
                    namesakes: Vec::from_iter(has_namesake.then_some(AccountId(0))),
                    attempt,
                };
                let first =
                    model.entry(account).or_insert(Customer { attempt, gates, has_namesake, ..Customer::default() });
                (person(account, action), first.attempt == attempt)
            }
        };
        let (is, known) = (world.command(HOME, now, command.clone()), &model[&account]);
        let has_failed =
            matches!(is, Some(Verdict::Refused(_) | Verdict::Forbidden | Verdict::Login(LoginOutcome::Denied)));
        ensure!(has_failed != must, "Reference", "{command:?} at {now} gets {is:?}, and leaves {known:?}");
        if rng.percent(3) {
            world.restart(HOME)?;
        }
        let read = |query| world.books.cell(HOME).query_login(query);
        let Ok(LoginOutcome::Person(kept)) = read(LoginQuery::Person(account)) else {
            unreachable!("it is registered")
        };
        let is_listed = read(LoginQuery::Namesakes(given.mark)) == Ok(LoginOutcome::Namesakes(vec![account]));
        let (is, must) = (
            (kept.identity, kept.details.is_none(), is_listed),
            (known.identity, known.is_erased, !known.is_forgotten),
        );
        ensure!(is == must, "Reference", "at {now} account {account} has {is:?} and must have {must:?}");
    }
    Ok(())
}
