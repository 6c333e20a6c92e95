//! A password, and everything that ends with it: the lock-out, login attempts and sessions.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{
    credentials::{Digest, Network, PasswordHash, Secret, Session, UserName},
    lockout::Lockout,
    login::{CHALLENGE_MS, SESSION_MS, SESSIONS_MAX},
};

/// Attempts that can still finish. A further one displaces the oldest.
const ATTEMPTS_MAX: usize = 16;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Password {
    pub user: UserName,
    pub hash: PasswordHash,
    pub lockout: Lockout,
    /// Newest first.
    attempts: Vec<Attempt>,
    /// The latest expiry first.
    pub sessions: Vec<Session>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Attempt {
    id: u64,
    network: Network,
    pause: Option<Pause>,
}

/// The password was right, and a second factor is due.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Pause {
    ticket: Digest,
    challenge: Secret,
    expires: Stamp,
    is_resumed: bool,
}

impl Password {
    pub fn new(user: UserName, hash: PasswordHash) -> Self {
        Self { user, hash, lockout: Lockout::default(), attempts: Vec::new(), sessions: Vec::new() }
    }

    pub fn begin(&mut self, now: Stamp, network: Network, id: u64) -> Option<()> {
        if self.attempts.iter().all(|attempt| (attempt.id, attempt.network) != (id, network)) {
            self.lockout.admit(network, now).then_some(())?;
            self.attempts.insert(0, Attempt { id, network, pause: None });
            self.attempts.truncate(ATTEMPTS_MAX);
        }
        Some(())
    }

    pub fn pause(&mut self, now: Stamp, id: u64, ticket: Digest, challenge: Secret) -> Option<()> {
        let attempt = self.attempts.iter_mut().find(|attempt| attempt.id == id)?;
        let expires = now.saturating_add(CHALLENGE_MS);
        attempt.pause.get_or_insert(Pause { ticket, challenge, expires, is_resumed: false });
        Some(())
    }

    /// Returns the challenge. Only the first caller gets it, so a ticket allows one guess.
    pub fn resume(&mut self, now: Stamp, ticket: Digest, new_id: u64) -> Option<Secret> {
        let has_ticket = |attempt: &&mut Attempt| attempt.pause.as_ref().is_some_and(|pause| pause.ticket == ticket);
        let Attempt { id, pause, .. } = self.attempts.iter_mut().find(has_ticket)?;
        let pause = pause.as_mut().filter(|pause| now < pause.expires && (!pause.is_resumed || *id == new_id))?;
        (*id, pause.is_resumed) = (new_id, true);
        Some(pause.challenge.clone())
    }

    pub fn has_attempt(&self, id: u64) -> bool {
        self.attempts.iter().any(|attempt| attempt.id == id)
    }

    pub fn is_new_network(&self, id: u64) -> Option<bool> {
        self.attempts.iter().find(|attempt| attempt.id == id).map(|attempt| self.lockout.is_new(attempt.network))
    }

    /// Ends the attempt, and returns its network.
    pub fn succeed(&mut self, id: u64) -> Option<Network> {
        let network = self.attempts.extract_if(.., |attempt| attempt.id == id).next()?.network;
        self.lockout.succeed(network);
        Some(network)
    }

    /// For a change of the credentials that an attempt may have checked already.
    pub fn cancel_attempts(&mut self) {
        self.attempts.clear();
    }

    pub fn session(&self, now: Stamp, hash: Digest) -> Option<Session> {
        self.sessions.iter().find(|open| open.hash == hash && open.ends() > now).copied()
    }

    /// Starts or restarts the session's life.
    pub fn open(&mut self, now: Stamp, session: Session) {
        self.sessions.retain(|open| open.hash != session.hash && open.ends() > now);
        let (expires, used) = (now.saturating_add(SESSION_MS), session.used.map(|_| now));
        self.sessions.insert(0, Session { expires, used, ..session });
        self.sessions.truncate(SESSIONS_MAX);
    }

    pub fn touch(&mut self, now: Stamp, hash: Digest) -> Option<()> {
        let session = self.sessions.iter_mut().find(|open| open.hash == hash && open.ends() > now)?;
        session.used = session.used.map(|_| now);
        Some(())
    }

    pub fn end_all_but(&mut self, kept: Option<Digest>) {
        self.sessions.retain(|open| Some(open.hash) == kept);
        self.cancel_attempts();
    }
}
