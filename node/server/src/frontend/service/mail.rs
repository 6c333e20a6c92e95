//! Sends mail in the background, so that no request waits for the mail server. A requested link is lost when the node
//! stops, and can be requested again. A [`Notice`] waits in its account's cell.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::{Arc, Mutex, MutexGuard, PoisonError, atomic::Ordering::Relaxed},
    time::Duration,
};

use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
pub(super) use stakehold_actors::domain::customers::notices::Notice;
use stakehold_actors::{
    api::ApiError,
    domain::{
        customers::{
            credentials::UserName,
            links,
            login::{Asker, Holder, LoginAction},
            person::PersonAction,
        },
        types::AccountId,
    },
};
use tokio::sync::Semaphore;

use super::{Api, site::Allowance};
pub(crate) use crate::protocol::json::site::Letter;

/// Mails of each [`Kind`] that can wait.
const WAITING_MAX: usize = 1_000;
const CONNECTIONS_MAX: usize = 4;
/// The pauses between the attempts.
const PAUSES_S: [u64; 7] = [2, 5, 15, 60, 120, 300, 600];
/// Each recipient gets this many mails at once, and then one in this many seconds.
const REQUESTED_PER_RECIPIENT: (u32, u32) = (8, 600);
const NOTICES_PER_RECIPIENT: (u32, u32) = (20, 60);
const NOTICE_POLL: Duration = Duration::from_millis(250);
const DEV_LETTERS_MAX: usize = 100;

pub(crate) struct Undelivered {
    /// Names no person.
    pub why: String,
    pub is_final: bool,
}

pub(crate) trait Postman: Send + Sync + 'static {
    /// Each attempt has the same `id`, by which a mailbox drops a second copy.
    fn deliver<'a>(&'a self, id: u128, letter: &'a Letter) -> BoxFuture<'a, Result<(), Undelivered>>;
}

/// Keeps the latest mail of all nodes in this process.
pub(crate) struct DevOutbox;

impl DevOutbox {
    /// Newest first.
    pub fn letters() -> MutexGuard<'static, VecDeque<Letter>> {
        static LETTERS: Mutex<VecDeque<Letter>> = Mutex::new(VecDeque::new());
        LETTERS.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Postman for DevOutbox {
    fn deliver<'a>(&'a self, _: u128, letter: &'a Letter) -> BoxFuture<'a, Result<(), Undelivered>> {
        let mut letters = Self::letters();
        letters.push_front(letter.clone());
        letters.truncate(DEV_LETTERS_MAX);
        Box::pin(std::future::ready(Ok(())))
    }
}

/// Each has limits of its own, so that a stranger cannot crowd out the notices of a theft.
#[derive(Clone, Copy)]
pub(super) enum Kind {
    /// Anyone can cause it.
    Requested,
    Notice,
}

pub(super) struct Mailer {
    postman: Arc<dyn Postman>,
    connections: Semaphore,
    limits: [(Arc<Semaphore>, Allowance); 2],
}

impl Mailer {
    pub fn new(postman: Arc<dyn Postman>) -> Self {
        let limits = [REQUESTED_PER_RECIPIENT, NOTICES_PER_RECIPIENT];
        let limits = limits.map(|rate| (Arc::new(Semaphore::new(WAITING_MAX)), Allowance::new(rate)));
        Self { postman, connections: Semaphore::new(CONNECTIONS_MAX), limits }
    }

    async fn deliver(&self, id: u128, letter: &Letter) -> Result<(), Undelivered> {
        let mut pauses = PAUSES_S.into_iter();
        loop {
            let connection = self.connections.acquire().await;
            let Err(failure) = self.postman.deliver(id, letter).await else { return Ok(()) };
            drop(connection);
            let Some(pause) = pauses.next().filter(|_| !failure.is_final) else { return Err(failure) };
            tracing::info!(why = failure.why, "a mail is sent again later");
            tokio::time::sleep(Duration::from_secs(pause)).await;
        }
    }
}

pub(super) fn mailbox(address: &UserName) -> u64 {
    xxhash_rust::xxh3::xxh3_64(links::mailbox(address).as_bytes())
}

impl Api {
    /// Writes and sends a mail in the background, if the limits allow it. `write` returns its recipient, subject and text.
    pub(super) fn send_mail<F>(&self, kind: Kind, recipient: u64, write: impl FnOnce(Arc<Self>) -> F)
    where
        F: Future<Output = Option<(UserName, &'static str, String)>> + Send + 'static,
    {
        let Some(mailer) = &self.site().mailer else { return };
        let (places, allowance) = &mailer.limits[kind as usize];
        let place = places.clone().try_acquire_owned().ok();
        let Some(place) = place.filter(|_| allowance.take(recipient, self.monotonic_ms()).is_ok()) else {
            self.metrics.site().mails_dropped.fetch_add(1, Relaxed);
            return;
        };
        let (api, written) = (self.shared(), write(self.shared()));
        tokio::spawn(self.stop.clone().run_until_cancelled_owned(async move {
            let (Some((to, subject, text)), Some(mailer)) = (written.await, &api.site().mailer) else { return };
            let counts = api.metrics.site();
            counts.mails_waiting.fetch_add(1, Relaxed);
            match mailer.deliver(rand::random(), &api.letter((to, subject, text))).await {
                Ok(()) => counts.mails_sent.fetch_add(1, Relaxed),
                Err(failure) => {
                    tracing::warn!(why = failure.why, "a mail could not be sent");
                    counts.mails_failed.fetch_add(1, Relaxed)
                }
            };
            counts.mails_waiting.fetch_sub(1, Relaxed);
            drop(place);
        }));
    }

    fn letter(&self, (to, subject, text): (UserName, &str, String)) -> Letter {
        let site = &self.site().settings.site;
        let help = if site.help_url.is_empty() { String::new() } else { format!("\nHelp: {}", site.help_url) };
        let (subject, text) = (format!("{}: {subject}", site.name), format!("{text}\n\n{}{help}\n", site.name));
        Letter { to: to.as_str().into(), subject, text }
    }

    /// Sends a notice from this node's memory, as long as the cells' format cannot keep it.
    pub(super) fn notify(&self, account: AccountId, notice: Notice) {
        if !self.is_upgraded() {
            self.send_mail(Kind::Notice, account.0, async move |api| api.word(account, notice).await.ok()?);
        }
    }

    /// `None` for an account that has no address.
    async fn word(
        &self,
        account: AccountId,
        notice: Notice,
    ) -> Result<Option<(UserName, &'static str, String)>, ApiError> {
        let (subject, what) = match notice {
            Notice::Password => ("your password was changed", "A new password was set.".into()),
            Notice::Factors => {
                ("your sign-in was changed", "The second factors or recovery codes were changed.".into())
            }
            Notice::Key => ("a key was added", "A key for programs was added.".into()),
            Notice::Reset => ("your login was reset", "Our staff were asked to reset the login.".into()),
            Notice::Withdrawal(amount) => {
                let amount = self.settings(|settings| settings.decimals()).format(amount.0);
                ("a withdrawal was requested", format!("A withdrawal of {amount} {} was requested.", self.currency()))
            }
        };
        let advice = "If you did not ask for this, change your password and contact us at once.";
        let text = format!("This is about your account {account}.\n\n{what}\n\n{advice}");
        Ok(self.person(account).await?.details.map(|details| (details.email, subject, text)))
    }

    /// Sends the notices that `waiting` lists, each until the mail server takes it or refuses it for good. A notice can
    /// be sent twice if the node stops just then.
    pub(crate) async fn send_notices(self: Arc<Self>, waiting: impl Fn() -> Vec<(AccountId, u64, Notice)>) {
        let Some(mailer) = &self.site().mailer else { return };
        let (mut sending, mut busy) = (FuturesUnordered::new(), BTreeSet::new());
        let (mut polls, counts) = (tokio::time::interval(NOTICE_POLL), self.metrics.site());
        loop {
            tokio::select! {
                Some(account) = sending.next() => drop(busy.remove(&account)),
                _ = polls.tick() => {}
            }
            let found = waiting();
            counts.notices_waiting.store(found.len() as u64, Relaxed);
            for (account, at, notice) in found {
                let is_due = busy.len() < WAITING_MAX && !busy.contains(&account);
                if is_due && mailer.limits[Kind::Notice as usize].1.take(account.0, self.monotonic_ms()).is_ok() {
                    busy.insert(account);
                    sending.push(self.send_notice(mailer, account, at, notice).map(move |_| account));
                }
            }
        }
    }

    /// After an error the notice still waits.
    async fn send_notice(&self, mailer: &Mailer, account: AccountId, at: u64, notice: Notice) -> Result<(), ApiError> {
        if let Some(words) = self.word(account, notice).await? {
            // Another leader may repeat it.
            let letter = self.letter(words);
            let id = xxhash_rust::xxh3::xxh3_128(format!("{at} {}", letter.text).as_bytes());
            match mailer.deliver(id, &letter).await {
                Ok(()) => self.metrics.site().mails_sent.fetch_add(1, Relaxed),
                Err(failure) if failure.is_final => {
                    tracing::warn!(why = failure.why, "a mail could not be sent");
                    self.metrics.site().mails_failed.fetch_add(1, Relaxed)
                }
                Err(_) => return Err(ApiError::Unavailable),
            };
        }
        let sent = LoginAction::Person(PersonAction::Notified(at));
        self.change_login(Holder::Account(account), Asker::Node, sent).await.map(drop)
    }
}
