//! Engineered debt: a non-runner leaves one account owing money, while its main counterparties keep the gain.
//!
//! The market's cell posts the claim, and the wallet's cell the debt. They are joined in either order.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::customers::cases::Rule;

use super::Context;
use crate::tools::watch::{
    Alert, HOUR_MS, Leaf, MINUTE_MS, Subject,
    alert::{cite, money, percent},
    books::EPSILON,
    event::{LedgerKind, Posting},
    positions::{Counterparty, Positions},
    tables::{Rolling, Table, Trim},
};

const VOLUME_SHARE: f64 = 0.5;
const ACCOMPLICES_MAX: usize = 3;

/// Long enough for several removals, and for a message that waits for a cell.
type Recent = Rolling<{ 6 * HOUR_MS }, { 10 * MINUTE_MS }>;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Debt {
    /// What open markets have collected, by account and market. Only a non-runner makes them do so.
    claims: Table<(u64, u64), Claim>,
    /// New debt by account, with the postings.
    debts: Table<u64, (Recent, Vec<Leaf>)>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Claim {
    amount: Recent,
    counterparty: Option<Counterparty>,
    leaves: Vec<Leaf>,
}

/// The largest counterparty. If its share is too small, that of the next ones is added.
fn main_counterparty(positions: &Positions, market: u64, account: u64) -> Option<Counterparty> {
    let mut all = Vec::from_iter(positions.counterparties(market, account));
    all.sort_by(|a, b| b.share.total_cmp(&a.share));
    let add = |top: Counterparty, next: Counterparty| Counterparty {
        share: top.share + if top.share < VOLUME_SHARE { next.share } else { 0.0 },
        ..top
    };
    all.into_iter().take(ACCOMPLICES_MAX).reduce(add)
}

impl Debt {
    pub fn posting(&mut self, posting: &Posting, positions: &Positions, context: &mut Context<'_>) {
        let (Posting { debit, credit, amount }, at) = (*posting, context.at);
        // An order's money reaches the margin from `held`. A correction finds no positions.
        if credit.kind == LedgerKind::Margin
            && matches!(debit.kind, LedgerKind::Wallet | LedgerKind::Owed | LedgerKind::Transit)
            && let Some(counterparty) = main_counterparty(positions, credit.market, credit.account)
        {
            let claim = self.claims.touch((credit.account, credit.market), at);
            claim.amount.add(at, amount);
            claim.counterparty = Some(counterparty);
            cite(&mut claim.leaves, context.leaf);
            self.check(credit.account, positions, context);
        }
        if debit.kind == LedgerKind::Owed {
            let (owed, leaves) = self.debts.touch(debit.account, at);
            owed.add(at, amount);
            cite(leaves, context.leaf);
            self.check(debit.account, positions, context);
        }
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.claims.trim(7 * HOUR_MS, trim);
        self.debts.trim(7 * HOUR_MS, trim);
    }

    fn check(&mut self, debtor: u64, positions: &Positions, context: &mut Context<'_>) {
        let (at, threshold) = (context.at, context.settings.debt_amount as f64);
        let Some((debt, postings)) = self.debts.get(debtor) else { return };
        let found = self.claims.range((debtor, 0)..=(debtor, u64::MAX)).find_map(|((_, market), claim)| {
            let owed = debt.sum(at).min(claim.amount.sum(at));
            let counterparty = claim.counterparty.filter(|top| top.share >= VOLUME_SHARE && owed >= threshold)?;
            Some((market, owed, counterparty, claim))
        });
        let Some((market, owed, Counterparty { account, share, last_fill }, claim)) = found else { return };
        let is_alone = share <= positions.share(market, debtor, account) + EPSILON;
        let summary = format!(
            "A non-runner in market {market} left account {debtor} owing {}. Account {account} {} on the other side \
             of {} of its bets there.",
            money(owed),
            if is_alone { "was" } else { "and at most two others were" },
            percent(share),
        );
        let alert = Alert::new(Rule::Debt, Subject::Account(account), at, summary)
            .figure("Debt", money(owed), money(threshold))
            .figure("Share of the debtor's volume in the market", percent(share), percent(VOLUME_SHARE));
        let leaves = last_fill.iter().chain(&claim.leaves).chain(postings).copied();
        context.alerts.push(Alert { hold: is_alone, ..alert.citing(leaves).involving([debtor]) });
        self.claims.remove((debtor, market));
        self.debts.remove(debtor);
    }
}
