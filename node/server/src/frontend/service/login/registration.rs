//! Registration and the recovery of a password, by links in mail. [`stakehold_actors::domain::customers::person`] has the steps.
//!
//! Until it is confirmed, a registration exists only in its link, encrypted. A request that names an address is answered
//! before the address is looked up, so neither the answer nor its time tells whether it is known.

use std::{net::IpAddr, ops::Range, sync::atomic::Ordering::Relaxed};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use chacha20poly1305::{KeyInit as _, XChaCha20Poly1305, aead::Aead as _};
use stakehold_actors::{
    api::{ApiError, Principal, Request, Response},
    domain::{
        customers::{
            credentials::{NameKey, UserName},
            links::{Likeness, Mark},
            login::{Asker, Holder, LoginAction, LoginOutcome, LoginQuery, LoginRequest},
            person::{Details, NAMESAKES_MAX, PersonAction, Registration},
            protection::Period,
        },
        types::{AccountId, Minor, Refusal},
    },
};

use super::{Api, LoginError, passwords, tokens};
use crate::frontend::service::mail::{self, Kind};

/// Account numbers that the server chooses have ten digits.
pub(crate) const ACCOUNTS: Range<u64> = 1_000_000_000..10_000_000_000;
const LINK_MS: u64 = 24 * 3_600_000;
const DEAD_LINK: &str = "`link` is incomplete or more than a day old; register again.";
const USED_LINK: &str = "`link` is for an address that has an account already; sign in, or recover its password.";
const BARRED: &str = "This registration cannot be completed; please contact us.";

fn invalid(message: &str) -> LoginError {
    ApiError::Invalid(message.into()).into()
}

impl Api {
    /// Mails a link that confirms the registration, or a note that the address has an account.
    pub(crate) async fn begin_registration(
        &self,
        (details, terms, deposit_limit): (Details, String, Option<(Period, Minor)>),
        password: &str,
        address: IpAddr,
    ) -> Result<(), LoginError> {
        self.check_new_password(password)?;
        self.charge_for_mail(address).map_err(|_| LoginError::TooManyAttempts)?;
        let _turn = self.logins.address_turns.wait(super::super::clients::key(address)).await?;
        let (to, password) = (details.email.clone(), self.hash_password(self.enter_hasher()?, password).await?);
        let link = self.seal(&Registration { details, terms, password, deposit_limit }).await?;
        self.metrics.site().registrations_begun.fetch_add(1, Relaxed);
        self.send_mail(Kind::Requested, mail::mailbox(&to), async move |api| {
            let site = api.site();
            // If a cell is down, the link is sent. It will say whether the address is taken.
            Some(if api.is_taken(to.key()).await == Ok(true) {
                let text = format!(
                    "Someone tried to register with this address, which has an account already. If that was you, sign in \
                     or choose a new password:\n\n{}\n\nOtherwise you need do nothing.",
                    site.link("sign-in")
                );
                (to, "this address has an account", text)
            } else {
                let text = format!(
                    "Open this link within a day to confirm your address and open your account:\n\n{}\n\nIf you did not \
                     register, you need do nothing. We have stored nothing about you.",
                    site.link(&format!("confirm/{link}"))
                );
                (to, "confirm your address", text)
            })
        });
        Ok(())
    }

    /// Creates the account. The password is asked again, so that nobody confirms what a stranger has registered.
    pub(crate) async fn confirm_registration(
        &self,
        link: &str,
        password: &str,
        address: IpAddr,
    ) -> Result<(AccountId, UserName), LoginError> {
        let registration = self.unseal(link).await?.ok_or_else(|| invalid(DEAD_LINK))?;
        let (email, mark, marks) =
            (registration.details.email.clone(), registration.details.mark, registration.details.marks());
        if self.is_taken(email.key()).await? {
            return Err(invalid(USED_LINK));
        }
        self.within_budget(address, async {
            let is_short = password.chars().count() <= passwords::TYPED_CHARS_MAX;
            let is_right = is_short && self.enter_hasher()?.verify(password, registration.password).await?;
            if is_right { Ok(()) } else { Err(LoginError::Denied) }
        })
        .await?;
        let linked = self.linked_accounts(&marks).await?;
        let account = self.claim_address(&email).await?;
        let step = async |action| self.login_step(Holder::Account(account), LoginAction::Person(action)).await;
        let LoginOutcome::Namesakes(mut namesakes) = step(PersonAction::Enlist(mark)).await? else {
            return Err(invalid(BARRED));
        };
        namesakes.extend(linked);
        namesakes.sort_unstable();
        namesakes.dedup();
        namesakes.retain(|other| *other != account);
        let (gates, attempt) = (self.settings(|settings| settings.gates()), self.entropy.next_u64());
        let register = PersonAction::Register { registration: Box::new(registration), gates, namesakes, attempt };
        if step(register).await? != LoginOutcome::Done {
            return Err(invalid(USED_LINK));
        }
        if self.is_upgraded() {
            // If this fails, the cell's leader does it.
            let _ = step(PersonAction::Link(marks)).await;
        }
        self.metrics.site().registrations_confirmed.fetch_add(1, Relaxed);
        Ok((account, email))
    }

    /// Mails a link that sets a new password, if the address is that of a registered and active account.
    pub(crate) fn begin_recovery(&self, email: UserName, address: IpAddr) -> Result<(), LoginError> {
        self.charge_for_mail(address).map_err(|_| LoginError::TooManyAttempts)?;
        self.send_mail(Kind::Requested, mail::mailbox(&email), async move |api| {
            let holder @ Holder::Account(account) = api.owner_of(email.key()).await.ok()?? else { return None };
            // An earlier address still leads to the account.
            api.person(account).await.ok()?.details.filter(|details| details.email == email)?;
            let (code, hash) = tokens::generate(tokens::RECOVERY_CODE, holder, &*api.entropy);
            let begun = api.login_step(holder, LoginAction::Person(PersonAction::BeginRecovery(hash))).await;
            let text = format!(
                "Open this link within an hour to choose a new password:\n\n{}\n\nWithdrawals then wait for a day, and keys for programs until you confirm them. If you \
                 did not ask for this, you need do nothing.",
                api.site().link(&format!("recover/{code}"))
            );
            (begun == Ok(LoginOutcome::Done)).then_some((email, "choose a new password", text))
        });
        Ok(())
    }

    /// A name can be claimed for an account that a crash has kept from being created.
    async fn is_taken(&self, name: NameKey) -> Result<bool, ApiError> {
        match self.owner_of(name).await? {
            Some(Holder::Account(account)) => self.exists(account).await,
            owner => Ok(owner.is_some()),
        }
    }

    async fn exists(&self, account: AccountId) -> Result<bool, ApiError> {
        match self.person(account).await {
            Err(ApiError::Refused(Refusal::UnknownAccount)) => Ok(false),
            found => found.map(|_| true),
        }
    }

    /// The accounts that may belong to the same person, so that only staff can verify the new one.
    ///
    /// # Errors
    /// If one that is more than similar is barred.
    async fn linked_accounts(&self, marks: &[Mark]) -> Result<Vec<AccountId>, LoginError> {
        let mut linked = Vec::new();
        for &(key, likeness) in marks {
            let found = self.backend.login(LoginRequest::Read(LoginQuery::Namesakes(key))).await?;
            let LoginOutcome::Namesakes(accounts) = found else { return Err(ApiError::Unavailable.into()) };
            // A full list would not take the new account, and no later bar would reach it.
            if likeness != Likeness::Similar && accounts.len() >= NAMESAKES_MAX {
                return Err(invalid(BARRED));
            }
            for account in accounts {
                match (likeness, self.is_barred(account).await?) {
                    (Likeness::Similar, false) => {}
                    (Likeness::Similar, true) | (_, false) => linked.push(account),
                    (_, true) => return Err(invalid(BARRED)),
                }
            }
        }
        Ok(linked)
    }

    async fn is_barred(&self, account: AccountId) -> Result<bool, ApiError> {
        match self.call(Principal::Operator, self.new_id(), Request::GetProtection { account }).await {
            Ok(Response::Protection(view)) => Ok(view.exclusion.is_some() || view.time_out_ends.is_some()),
            Ok(_) | Err(ApiError::Refused(Refusal::UnknownAccount)) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// The account number that the address is claimed for, by this call or an earlier one.
    async fn claim_address(&self, email: &UserName) -> Result<AccountId, LoginError> {
        let drawn = AccountId(ACCOUNTS.start + self.entropy.next_u64() % (ACCOUNTS.end - ACCOUNTS.start));
        if self.exists(drawn).await? {
            return Err(super::BUSY.into());
        }
        self.change_login(Holder::Account(drawn), Asker::Node, LoginAction::ClaimName(email.key())).await?;
        match self.owner_of(email.key()).await? {
            Some(Holder::Account(account)) => Ok(account),
            _ => Err(invalid(USED_LINK)),
        }
    }

    async fn cipher(&self) -> Result<XChaCha20Poly1305, ApiError> {
        let key = blake3::derive_key("stakehold registration links", &self.backend.ensure_ticket_key().await?);
        Ok(XChaCha20Poly1305::new(&key.into()))
    }

    async fn seal(&self, registration: &Registration) -> Result<String, ApiError> {
        let words = [(); 3].map(|()| self.entropy.next_u64().to_le_bytes());
        let nonce: [u8; 24] = std::array::from_fn(|at| words[at / 8][at % 8]);
        let plain = postcard::to_vec(&(self.clock.now_ms() + LINK_MS, registration)).expect("plain data");
        let sealed = self.cipher().await?.encrypt(&nonce.into(), &*plain).expect("the text is short");
        Ok(URL_SAFE_NO_PAD.encode([&nonce[..], &sealed].concat()))
    }

    /// Takes the whole link or its last part.
    async fn unseal(&self, link: &str) -> Result<Option<Registration>, ApiError> {
        let (cipher, text) = (self.cipher().await?, String::from_iter(link.split_whitespace()));
        let bytes = URL_SAFE_NO_PAD.decode(text.rsplit('/').next().unwrap_or_default()).unwrap_or_default();
        let plain =
            bytes.split_first_chunk::<24>().and_then(|(nonce, sealed)| cipher.decrypt(&(*nonce).into(), sealed).ok());
        let opened = plain.and_then(|plain| postcard::from_bytes::<(u64, Registration)>(&plain).ok());
        Ok(opened.filter(|(expires, _)| self.clock.now_ms() < *expires).map(|(_, registration)| registration))
    }
}
