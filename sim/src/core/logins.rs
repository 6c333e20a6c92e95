//! Checks one account's sessions and lock-out against a plain model, with steps that are lost, late and repeated.
//!
//! Logins move no money and need days to pass, so they have a cell and a random stream of their own.

use stakehold_actors::domain::{
    command::{Command, Verdict},
    customers::{
        credentials::{Digest, Network, PasswordHash, UserName},
        login::{Asker, Holder, LoginAction, LoginCommand, LoginOutcome},
    },
    past::format,
    types::AccountId,
};
use stakehold_raft::{CellId, Cells, machine::Stamp};

use super::world::World;
use crate::{
    oracles::{Violation, ensure},
    rng::{self, Rng},
};

const COMMANDS: u64 = 2_000;
/// Names the random stream.
const LOGINS: u64 = 0x10_61;
const CELL: CellId = CellId(0);
const ACCOUNT: AccountId = AccountId(1);
const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;

/// Lists have their oldest item first.
#[derive(Debug, Default)]
struct Model {
    password: Option<(UserName, PasswordHash)>,
    attempts: Vec<(u64, Network)>,
    networks: Vec<Network>,
    /// The times of the failures from unknown networks, and from known ones.
    failures: [Vec<Stamp>; 2],
    /// Each with its expiry.
    sessions: Vec<(Digest, Stamp)>,
}

fn push_capped<T>(list: &mut Vec<T>, item: T, most: usize) {
    list.push(item);
    list.drain(..list.len().saturating_sub(most));
}

/// The fifth failure locks for a minute, and each further one doubles that, up to an hour.
fn locked_until(failures: &[Stamp]) -> Stamp {
    let minutes = [0, 0, 0, 0, 0, 1, 2, 4, 8, 16, 32].get(failures.len()).unwrap_or(&60);
    failures.last().map_or(0, |last| last + minutes * MINUTE_MS)
}

impl Model {
    /// `None` if the action is denied.
    fn apply(&mut self, now: Stamp, action: LoginAction) -> Option<LoginOutcome> {
        match action {
            LoginAction::SetPassword { user, hash } => {
                let password = Some((user, hash));
                if password != self.password {
                    *self = Self { password, networks: std::mem::take(&mut self.networks), ..Self::default() };
                }
            }
            LoginAction::Disable => *self = Self::default(),
            LoginAction::Begin { name, network, attempt } => {
                let hash = self.password.as_ref().filter(|(user, _)| user.key() == name)?.1;
                if !self.attempts.contains(&(attempt, network)) {
                    Some(self.failures(network)).filter(|failures| now >= locked_until(failures))?.push(now);
                    push_capped(&mut self.attempts, (attempt, network), 16);
                }
                return Some(LoginOutcome::Challenge { hash, certificates: vec![], factors: vec![] });
            }
            LoginAction::Finish { session, .. } if self.sessions.iter().any(|(open, _)| *open == session) => {}
            LoginAction::Finish { attempt, session, .. } => {
                let (_, network) = self.attempts.extract_if(.., |(id, _)| *id == attempt).next()?;
                self.failures(network).clear();
                self.networks.retain(|known| *known != network);
                push_capped(&mut self.networks, network, 8);
                self.open(now, session);
            }
            LoginAction::KeepAlive { session } => {
                self.sessions.extract_if(.., |(open, expires)| *open == session && now < *expires).next()?;
                self.open(now, session);
            }
            LoginAction::End { session } => {
                self.password.as_ref()?;
                self.sessions.retain(|(open, _)| *open != session);
            }
            other => unreachable!("the workload has no {other:?}"),
        }
        Some(LoginOutcome::Done)
    }

    fn failures(&mut self, network: Network) -> &mut Vec<Stamp> {
        &mut self.failures[usize::from(self.networks.contains(&network))]
    }

    fn open(&mut self, now: Stamp, session: Digest) {
        self.sessions.retain(|(_, expires)| now < *expires);
        push_capped(&mut self.sessions, (session, now + DAY_MS), 16);
    }
}

/// A step of a recent attempt. Periods of logins alternate with periods of wrong guesses.
fn action(rng: &mut Rng, step: u64) -> LoginAction {
    let age = if rng.percent(80) { 3 } else { 40 };
    let attempt = (step / 4).saturating_sub(rng.below(age));
    let session = Digest::of(&attempt.to_le_bytes());
    let user = UserName::new(if rng.percent(97) { "user" } else { "other" }).expect("a valid name");
    match if step == 0 { 0 } else { rng.below(1_000) } {
        0..4 => {
            let hash =
                PasswordHash { memory_kib: 8, passes: 1, salt: [0; 16], output: Digest([rng.below(2) as u8; 32]) };
            LoginAction::SetPassword { user, hash }
        }
        4 => LoginAction::Disable,
        5..50 => LoginAction::End { session },
        50..200 => LoginAction::KeepAlive { session },
        200..600 if step % 500 < 300 => LoginAction::Finish { attempt, session, factor: None, idles: false },
        _ => LoginAction::Begin { name: user.key(), network: Network::V4(u32::from(session.0[0] % 12)), attempt },
    }
}

/// The logins of this seed's episode.
///
/// # Errors
/// The first violation.
pub(super) fn episode(seed: u64) -> Result<(), Violation> {
    let mut rng = Rng::new(rng::of(seed, &[LOGINS]));
    let (mut world, mut model, mut now) = (World::new(Cells::new(1).expect("a power of two")), Model::default(), 1);
    world.command(CELL, now, Command::Raise { format: format::NEWEST });
    world.command(CELL, now, Command::CreateAccount { account: ACCOUNT, name: "u".into() });
    for step in 0..COMMANDS {
        // Whole minutes often meet the end of a lock-out or a session exactly.
        now += if rng.below(200) == 0 { DAY_MS - 5 * MINUTE_MS } else { rng.below(3) * MINUTE_MS };
        let action = action(&mut rng, step);
        let must = Some(Verdict::Login(model.apply(now, action.clone()).unwrap_or(LoginOutcome::Denied)));
        let command = LoginCommand { holder: Holder::Account(ACCOUNT), asker: Asker::Node, action: action.clone() };
        let is = world.command(CELL, now, Command::Login(Box::new(command)));
        ensure!(is == must, "Reference", "{action:?} at {now} is answered {is:?} and must be {must:?}");
        if rng.percent(1) {
            world.restart(CELL)?;
        }
        let view = world.books.cell(CELL).login(Holder::Account(ACCOUNT)).unwrap_or_default();
        let sessions: Vec<_> = view.sessions.iter().rev().map(|session| (session.hash, session.expires)).collect();
        let free_at = model.failures.iter().map(|failures| locked_until(failures)).fold(now, Stamp::max);
        let agree = sessions == model.sessions && view.locked_until.max(now) == free_at;
        ensure!(agree, "Reference", "after {action:?} at {now} the login is {view:?} and must be {model:?}");
    }
    Ok(())
}
