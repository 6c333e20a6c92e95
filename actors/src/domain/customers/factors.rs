//! Second factors. Nodes do the cryptography; the cell makes sure that nothing is used twice.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{
    credentials::{Digest, Secret},
    login::LoginOutcome,
};

/// Per login. One of them can be TOTP.
pub const FACTORS_MAX: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum FactorKind {
    Totp,
    Passkey,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FactorLabel {
    /// Counts from 1 within the login, and is never reused.
    pub id: u32,
    pub kind: FactorKind,
    pub name: String,
    pub created: Stamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Factor {
    pub label: FactorLabel,
    /// A TOTP seed, or a passkey's public credential.
    pub secret: Secret,
    /// The last TOTP step that was used, or the passkey's signature counter.
    pub counter: u64,
}

/// A factor that awaits its first use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Enrolment {
    pub kind: FactorKind,
    pub secret: Secret,
    pub expires: Stamp,
}

/// The second factor of a login. The node has checked all but a recovery code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FactorUse {
    /// The counter must rise, unless it is a passkey's and stays 0.
    Factor {
        id: u32,
        counter: u64,
    },
    RecoveryCode(Digest),
    Certificate,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Factors {
    pub all: Vec<Factor>,
    pub recovery_codes: Vec<Digest>,
    pub enrolment: Option<Enrolment>,
    last_id: u32,
}

impl Factors {
    /// Uses the factor up. Changes nothing if it is missing or was used.
    pub fn consume(&mut self, given: Option<FactorUse>) -> Option<()> {
        match given {
            None => self.all.is_empty().then_some(()),
            Some(FactorUse::Certificate) => Some(()),
            Some(FactorUse::RecoveryCode(code)) => {
                self.recovery_codes.extract_if(.., |own| *own == code).next().map(drop)
            }
            Some(FactorUse::Factor { id, counter }) => {
                let factor = self.all.iter_mut().find(|factor| factor.label.id == id)?;
                let has_no_counter = factor.label.kind == FactorKind::Passkey && (factor.counter, counter) == (0, 0);
                (counter > factor.counter || has_no_counter).then(|| factor.counter = counter)
            }
        }
    }

    pub fn add(
        &mut self,
        now: Stamp,
        enrolment: Digest,
        name: String,
        secret: Secret,
        counter: u64,
        recovery_codes: Vec<Digest>,
    ) -> Option<LoginOutcome> {
        if let Some(same) = self.all.iter().find(|factor| factor.secret == secret) {
            return Some(LoginOutcome::Factor { id: same.label.id, is_first: self.recovery_codes == recovery_codes });
        }
        let pending = self.enrolment.as_ref()?;
        if Digest::of(&pending.secret.0) != enrolment || now >= pending.expires {
            return None;
        }
        let (kind, is_first) = (pending.kind, self.all.is_empty());
        let stays = |factor: &Factor| kind != FactorKind::Totp || factor.label.kind != FactorKind::Totp;
        if self.all.iter().filter(|factor| stays(factor)).count() >= FACTORS_MAX {
            return None;
        }
        self.last_id = self.last_id.checked_add(1)?;
        self.enrolment = None;
        self.all.retain(stays);
        self.all.push(Factor { label: FactorLabel { id: self.last_id, kind, name, created: now }, secret, counter });
        if is_first {
            self.recovery_codes = recovery_codes;
        }
        Some(LoginOutcome::Factor { id: self.last_id, is_first })
    }

    pub fn remove(&mut self, id: u32) {
        self.all.retain(|factor| factor.label.id != id);
        if self.all.is_empty() {
            self.recovery_codes.clear();
        }
    }

    pub fn clear(&mut self) {
        *self = Self { last_id: self.last_id, ..Self::default() };
    }

    /// Forgets what a `later` state has used or removed. Returns false if the rest would protect the login less well.
    pub fn revoke_as_in(&mut self, later: &Self) -> bool {
        self.all.retain_mut(|factor| {
            let kept = later.all.iter().find(|kept| kept.secret == factor.secret);
            kept.inspect(|kept| factor.counter = factor.counter.max(kept.counter)).is_some()
        });
        self.recovery_codes.retain(|code| later.recovery_codes.contains(code));
        self.last_id = self.last_id.max(later.last_id);
        self.enrolment = None;
        !self.all.is_empty() || later.all.is_empty()
    }
}
