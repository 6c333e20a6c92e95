//! Checks sessions and API keys. A node reads all of a holder's sessions and keys at once, and trusts that copy for a
//! lease counted from the request. While the holder's cell is down, an older copy still serves reads and cancels.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{ApiError, Principal},
    domain::{
        customers::{
            credentials::Digest,
            keys::{Grant, KeyKind},
            login::{Holder, LoginAction, LoginOutcome, LoginQuery, LoginRequest, LoginView},
            restrictions::Standing,
        },
        types::Refusal,
    },
};

use super::{Api, LoginError, gathering::Gathering, tokens, turns::Turns};
use crate::frontend::service::caller::{Caller, Credential, Reach};

const LEASE_MS: u64 = 5_000;
/// A copy that is in use is renewed at this age, so that its lease outlasts an election.
const RENEW_MS: u64 = 2_000;
/// From this age, a renewal does not wait for others to share its round.
const URGENT_MS: u64 = 4_000;
/// How long a request waits for a renewal before it goes on with an expired copy.
const RENEWAL_WAIT: Duration = Duration::from_secs(1);
/// How long after its login a session may withdraw and change credentials.
const FRESH_MS: u64 = 5 * 60_000;
/// The use of a session that can idle is committed at most this often.
const TOUCH_MS: u64 = 5 * 60_000;
/// What a look-up costs the cluster, mostly outside this request.
const LOOK_UP_WORK: Duration = Duration::from_micros(500);
const HOLDERS_MAX: usize = 65_536;

#[derive(Default)]
pub(super) struct Sessions {
    copies: Mutex<BTreeMap<Holder, Leased>>,
    lookups: Turns<1>,
    renewals: Gathering,
}

struct Leased {
    view: LoginView,
    asked_ns: u64,
    /// The wall clock also counts, because the monotonic one stops while the machine is suspended.
    asked_at: u64,
    is_renewing: bool,
    /// When a renewal last failed.
    failed_ms: Option<u64>,
}

/// The hashes that a client has presented.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(in crate::frontend::service) struct Proof {
    pub holder: Holder,
    pub hash: Digest,
    pub presented: Presented,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(in crate::frontend::service) enum Presented {
    Session { app_key: Option<Digest> },
    Key,
}

/// A proof that the copy accepts.
pub(in crate::frontend::service) struct Checked {
    pub caller: Caller,
    is_leased: bool,
}

impl Proof {
    pub fn of_session(text: &str, app_key: Option<&str>) -> Option<Self> {
        let (holder, hash) = tokens::parse(tokens::SESSION, text)?;
        let app_key = app_key.map(|key| Digest::of(key.trim().as_bytes()));
        Some(Self { holder, hash, presented: Presented::Session { app_key } })
    }

    /// For the Betfair-compatible API, which staff cannot use.
    pub fn of_account_session(text: &str, app_key: Option<&str>) -> Result<Self, LoginError> {
        let proof = Self::of_session(text, app_key).filter(|proof| matches!(proof.holder, Holder::Account(_)));
        proof.ok_or(LoginError::InvalidSession)
    }

    pub fn of_key(text: &str) -> Option<Self> {
        tokens::parse(tokens::API_KEY, text).map(|(holder, hash)| Self { holder, hash, presented: Presented::Key })
    }

    fn grant<'a>(&self, view: &'a LoginView) -> Option<&'a Grant> {
        view.keys.iter().find(|key| key.hash == self.hash)?.grant.as_ref()
    }

    fn reach(&self, view: &LoginView, now: u64) -> Result<Reach, LoginError> {
        let reach = match self.presented {
            Presented::Session { .. } => {
                let session = view.sessions.iter().find(|session| session.hash == self.hash && session.ends() > now);
                session.map(|session| Reach::Session { fresh_until: session.created + FRESH_MS })
            }
            Presented::Key => {
                let grant = self.grant(view).filter(|grant| grant.expires.is_none_or(|expires| expires > now));
                grant.map(|grant| Reach::Key {
                    scopes: grant.scopes.iter().fold(0, |all, scope| all | 1 << *scope as u8),
                })
            }
        };
        let reach = reach.filter(|_| view.standing == Standing::Active).ok_or(LoginError::InvalidSession)?;
        match self.presented {
            Presented::Session { app_key: Some(hash) }
                if view.keys.iter().all(|key| (key.kind, key.hash) != (KeyKind::Application, hash)) =>
            {
                Err(LoginError::InvalidAppKey)
            }
            Presented::Session { .. } | Presented::Key => Ok(reach),
        }
    }
}

impl Sessions {
    fn copies(&self) -> MutexGuard<'_, BTreeMap<Holder, Leased>> {
        self.copies.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// If so, a cancel should not wait for another renewal.
    fn has_just_failed(&self, holder: Holder, now_ms: u64) -> bool {
        self.copies().get(&holder).and_then(|copy| copy.failed_ms).is_some_and(|at| now_ms < at + LEASE_MS)
    }

    pub fn forget(&self, proof: &Proof) {
        if let Some(copy) = self.copies().get_mut(&proof.holder) {
            copy.view.sessions.retain(|session| session.hash != proof.hash);
        }
    }

    fn allows_address(&self, proof: &Proof, address: IpAddr) -> bool {
        let contains = |&(network, length): &(IpAddr, u8)| {
            IpNet::new(network, length).is_ok_and(|network| network.contains(&address.to_canonical()))
        };
        let copies = self.copies();
        let grant = copies.get(&proof.holder).and_then(|copy| proof.grant(&copy.view));
        grant.is_some_and(|grant| grant.networks.is_empty() || grant.networks.iter().any(contains))
    }

    /// Notes a use in the copy, if one is due to be committed.
    fn touch(&self, proof: &Proof, now: u64) -> Option<()> {
        let mut copies = self.copies();
        let session = copies.get_mut(&proof.holder)?.view.sessions.iter_mut().find(|open| open.hash == proof.hash)?;
        session.used.as_mut().filter(|used| now >= **used + TOUCH_MS).map(|used| *used = now)
    }

    /// Keeps the copy, unless a later request was answered first.
    fn store(&self, holder: Holder, copy: Leased) {
        let mut copies = self.copies();
        if copies.len() >= HOLDERS_MAX {
            let mut times: Vec<u64> = copies.values().map(|old| old.asked_ns).collect();
            let (_, &mut cut, _) = times.select_nth_unstable(HOLDERS_MAX / 8);
            copies.retain(|_, old| old.asked_ns > cut);
        }
        if copies.get(&holder).is_none_or(|old| old.asked_ns <= copy.asked_ns) {
            copies.insert(holder, copy);
        }
    }
}

impl Api {
    /// Authenticates a request. The copy's lease may have ended; see [`Self::confirm_proof`]. Without an address, as on
    /// a connection that has authenticated before, neither a key's networks nor the address's budget apply.
    pub(in crate::frontend::service) async fn check_proof(
        &self,
        proof: Proof,
        address: Option<IpAddr>,
    ) -> Result<Caller, LoginError> {
        let sessions = &self.logins.sessions;
        let checked = match self.check_copy(&proof) {
            Ok(checked) if checked.is_leased || sessions.has_just_failed(proof.holder, self.monotonic_ms()) => checked,
            Ok(_) => {
                let _ = tokio::time::timeout(RENEWAL_WAIT, self.look_up(proof.holder)).await;
                self.check_copy(&proof)?
            }
            // The session or key may be newer than the copy.
            Err(_) => self.check_uncached(&proof, address).await?,
        };
        match proof.presented {
            Presented::Key if address.is_some_and(|address| !sessions.allows_address(&proof, address)) => {
                return Err(LoginError::InvalidSession);
            }
            Presented::Session { .. } if sessions.touch(&proof, self.clock.now_ms()).is_some() => {
                let api = self.shared();
                tokio::spawn(
                    async move { api.login_step(proof.holder, LoginAction::Touch { session: proof.hash }).await },
                );
            }
            Presented::Session { .. } | Presented::Key => {}
        }
        Ok(checked.caller)
    }

    async fn check_uncached(&self, proof: &Proof, address: Option<IpAddr>) -> Result<Checked, LoginError> {
        let budgets = &self.logins.addresses;
        // Betfair's clients keep sending an expired session, so their budget is the larger one for work.
        if address
            .map_or_else(|| self.check_payer().is_err(), |address| !budgets.can_afford(address, self.monotonic_ms()))
        {
            return Err(LoginError::TooManyAttempts);
        }
        let checked = match self.look_up(proof.holder).await {
            Ok(()) => self.check_copy(proof),
            Err(ApiError::Refused(Refusal::UnknownAccount | Refusal::UnknownStaff) | ApiError::Invalid(_)) => {
                Err(LoginError::InvalidSession)
            }
            Err(error) => return Err(error.into()),
        };
        match (&checked, address) {
            (Err(_), Some(address)) => drop(budgets.charge(address, self.monotonic_ms())),
            (Err(_), None) => self.charge_work(LOOK_UP_WORK),
            (Ok(_), _) => {}
        }
        checked
    }

    /// As [`Api::confirm_token`], for a session or key that was accepted as `principal`.
    pub(in crate::frontend::service) async fn confirm_proof(
        &self,
        proof: &Proof,
        principal: Principal,
    ) -> Result<(), ApiError> {
        let mut checked = self.check_copy(proof).ok().filter(|checked| checked.is_leased);
        if checked.is_none() {
            self.read_login(proof.holder).await?;
            // That read began after the request had arrived, so its age does not matter.
            checked = self.check_copy(proof).ok();
        }
        checked.filter(|checked| checked.caller.principal == principal).map(drop).ok_or(ApiError::Forbidden)
    }

    /// Checks the proof against the copy, and starts a renewal if one is due.
    pub(in crate::frontend::service) fn check_copy(&self, proof: &Proof) -> Result<Checked, LoginError> {
        let (now, mut copies) = (self.clock.now_ms(), self.logins.sessions.copies());
        let copy = copies.get_mut(&proof.holder).ok_or(LoginError::InvalidSession)?;
        let reach = proof.reach(&copy.view, now)?;
        let age_ms = self.clock.monotonic_ns().saturating_sub(copy.asked_ns) / 1_000_000;
        let age_ms = age_ms.max(now.saturating_sub(copy.asked_at));
        if age_ms >= RENEW_MS && !std::mem::replace(&mut copy.is_renewing, true) {
            let (api, holder) = (self.shared(), proof.holder);
            tokio::spawn(async move {
                if age_ms < URGENT_MS {
                    api.logins.sessions.renewals.wait().await;
                }
                if api.read_login(holder).await.is_err() {
                    api.logins.sessions.copies().entry(holder).and_modify(|copy| {
                        copy.is_renewing = false;
                        copy.failed_ms = Some(api.monotonic_ms());
                    });
                }
            });
        }
        let principal = match proof.holder {
            Holder::Account(account) => Principal::Account(account),
            Holder::Staff(staff) => Principal::Staff { staff, roles: copy.view.roles },
        };
        Ok(Checked {
            caller: Caller { principal, credential: Credential::Leased(*proof), reach },
            is_leased: age_ms < LEASE_MS,
        })
    }

    /// Gets a copy that was requested after this call. Callers that wait together share one read.
    async fn look_up(&self, holder: Holder) -> Result<(), ApiError> {
        let (sessions, arrived_ns) = (&self.logins.sessions, self.clock.monotonic_ns());
        let _turn = sessions.lookups.wait(holder).await?;
        let is_current = sessions.copies().get(&holder).is_some_and(|copy| copy.asked_ns > arrived_ns);
        if is_current { Ok(()) } else { self.read_login(holder).await.map(drop) }
    }

    /// If this fails, the old copy stays.
    pub(in crate::frontend::service) async fn renew_lease(&self, holder: Holder) {
        let _ = tokio::time::timeout(RENEWAL_WAIT, self.read_login(holder)).await;
    }

    /// A linearizable read, which also replaces the copy.
    pub(in crate::frontend::service) async fn read_login(&self, holder: Holder) -> Result<LoginView, ApiError> {
        let (asked_ns, asked_at) = (self.clock.monotonic_ns(), self.clock.now_ms());
        let LoginOutcome::View(view) = self.backend.login(LoginRequest::Read(LoginQuery::View(holder))).await? else {
            return Err(ApiError::Unavailable);
        };
        let copy = Leased { view: (*view).clone(), asked_ns, asked_at, is_renewing: false, failed_ms: None };
        self.logins.sessions.store(holder, copy);
        Ok(*view)
    }
}
