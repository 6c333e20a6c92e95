//! Account takeover: within two hours of a login from a new network, the credentials change and the money leaves.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::customers::cases::Rule;

use super::{Context, dumping::UNFAIR};
use crate::tools::watch::{
    Alert, HOUR_MS, Leaf, MINUTE_MS, Subject,
    alert::{cite, money, percent},
    books::Bet,
    event::{LedgerKind, Login, LoginKind, Payment, PaymentKind, Posting},
    tables::{Table, Trim},
    wallets::Wallets,
};

const DRAINED_SHARE: f64 = 0.7;
const VISIT_MS: u64 = 2 * HOUR_MS;

/// By account.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Takeover(Table<u64, Visit>);

#[derive(Debug, Default, Serialize, Deserialize)]
struct Visit {
    /// The latest login from a new network.
    login_at: u64,
    has_changed_credentials: bool,
    /// The most that was available since the first login. Cancelling orders raises it.
    balance: f64,
    withdrawn: f64,
    /// Money risked at unfair prices, and the last account that it went to.
    dumped: f64,
    receiver: Option<u64>,
    leaves: Vec<Leaf>,
}

impl Takeover {
    pub fn login(&mut self, login: &Login, wallets: &Wallets, context: &Context<'_>) {
        let (account, at) = (login.account, context.at);
        let earlier = self.0.remove(account).filter(|visit| at <= visit.login_at + VISIT_MS);
        let begun = || wallets.get(account).map(|wallet| Visit { balance: wallet.available, ..Visit::default() });
        let Some(mut visit) = earlier.or_else(|| begun().filter(|_| login.new_network)) else { return };
        if login.new_network {
            visit.login_at = at;
        }
        visit.has_changed_credentials |= login.kind == LoginKind::Credentials;
        cite(&mut visit.leaves, context.leaf);
        self.0.insert(account, at, visit);
    }

    pub fn posting(&mut self, &Posting { credit, .. }: &Posting, wallets: &Wallets) {
        if credit.kind == LedgerKind::Wallet
            && let Some(visit) = self.0.get_mut(credit.account)
            && let Some(wallet) = wallets.get(credit.account)
        {
            visit.balance = visit.balance.max(wallet.available);
        }
    }

    pub fn payment(&mut self, payment: &Payment, context: &mut Context<'_>) {
        if payment.kind == PaymentKind::Withdrawal {
            self.drain(payment.account, context, |visit| visit.withdrawn += payment.amount);
        }
    }

    pub fn matched(&mut self, taker: &Bet, maker: &Bet, context: &mut Context<'_>) {
        for (own, other) in [(taker, maker), (maker, taker)] {
            if -own.gain() >= UNFAIR * own.fill.size {
                self.drain(own.fill.account, context, |visit| {
                    visit.dumped += own.risk();
                    visit.receiver = Some(other.fill.account);
                });
            }
        }
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.0.trim(2 * VISIT_MS, trim);
    }

    fn drain(&mut self, account: u64, context: &mut Context<'_>, add: impl FnOnce(&mut Visit)) {
        let (at, amount) = (context.at, context.settings.takeover_amount as f64);
        let is_suspect = |visit: &&mut Visit| visit.has_changed_credentials && at <= visit.login_at + VISIT_MS;
        let Some(visit) = self.0.get_mut(account).filter(is_suspect) else { return };
        add(visit);
        cite(&mut visit.leaves, context.leaf);
        let drained = visit.withdrawn + visit.dumped;
        let share = drained / visit.balance.max(drained);
        if drained < amount || share < DRAINED_SHARE {
            return;
        }
        let Visit { login_at, withdrawn, dumped, receiver, leaves, .. } = std::mem::take(visit);
        let minutes = at.saturating_sub(login_at).div_ceil(MINUTE_MS).max(1);
        let summary = format!(
            "Within {minutes} min of a login from a new network, the credentials of account {account} changed, and {} \
             of its money was withdrawn or bet at unfair prices.",
            percent(share),
        );
        let alert = Alert::new(Rule::Takeover, Subject::Account(account), at, summary)
            .figure("Share of the balance", percent(share), percent(DRAINED_SHARE))
            .figure("Withdrawn or dumped", money(drained), money(amount))
            .fact("Withdrawn", money(withdrawn))
            .fact("Bet at unfair prices", money(dumped));
        context.alerts.push(alert.citing(leaves).involving(receiver));
    }
}
