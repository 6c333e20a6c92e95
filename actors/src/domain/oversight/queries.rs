//! Answers each [`AdminQuery`].

use super::{AdminOutcome, AdminQuery, Review};
use crate::domain::{
    corrections::{aftermath, preview_correction, revocable_payouts, voided_tickets},
    types::{AccountId, Minor},
    wallet::Wallet,
};

impl Review<'_> {
    pub(crate) fn query_admin(&self, query: &AdminQuery) -> AdminOutcome {
        match query {
            AdminQuery::Staff => AdminOutcome::Staff(self.subjects.admin.staff_views(&self.subjects.customers)),
            AdminQuery::ServiceKeys => {
                AdminOutcome::ServiceKeys(self.subjects.admin.service_keys(&self.subjects.customers))
            }
            AdminQuery::PendingIdentities => {
                AdminOutcome::PendingIdentities(self.subjects.customers.pending_identities())
            }
            AdminQuery::Preview(correction) => {
                AdminOutcome::Preview(preview_correction(self.base, &self.subjects.book, correction))
            }
            AdminQuery::Corrections(ids) => AdminOutcome::Corrections(self.subjects.corrections.list(ids)),
            AdminQuery::Debts => AdminOutcome::Debts(self.base.debts.largest()),
            AdminQuery::UnpaidWithdrawals => {
                AdminOutcome::UnpaidWithdrawals(self.subjects.payments.has_unpaid_withdrawals(self.base))
            }
            AdminQuery::Rules => {
                let safeguards = (self.base.rules.staff_safeguards).then_some(self.subjects.admin.safeguards);
                AdminOutcome::Rules(self.subjects.admin.policy, safeguards)
            }
            AdminQuery::KeyThresholds => {
                let all = self.subjects.admin.tallies.key_thresholds.iter();
                AdminOutcome::KeyThresholds(all.filter_map(|(key, amount)| Some((*key, (*amount)?))).collect())
            }
            AdminQuery::LostWithdrawals => {
                AdminOutcome::LostWithdrawals(self.subjects.payments.lost_withdrawals().collect())
            }
            AdminQuery::PendingResults(None) => AdminOutcome::PendingResults(self.subjects.lifecycle.pending_results(
                self.base,
                self.approvals,
                &self.subjects.book,
            )),
            AdminQuery::PendingResults(Some(id)) => AdminOutcome::PendingResults(Vec::from_iter(
                self.subjects.lifecycle.pending_result(self.base, self.approvals, &self.subjects.book, *id),
            )),
            AdminQuery::WaitingMatches(now) => AdminOutcome::WaitingMatches(self.subjects.lifecycle.waiting_matches(
                self.base,
                &self.subjects.book,
                *now,
            )),
            AdminQuery::NewRule(id) => AdminOutcome::NewRule(self.base.new_rule(*id)),
            AdminQuery::WrongResults => AdminOutcome::WrongResults(self.subjects.corrections.wrong_results(self.base)),
            AdminQuery::Aftermath(correction, debtors) => {
                AdminOutcome::Aftermath(aftermath(self.base, &self.subjects.book, correction, debtors))
            }
            AdminQuery::VoidedTickets(legs) => {
                let (tickets, more) = voided_tickets(&self.subjects.book, legs);
                AdminOutcome::VoidedTickets(tickets, more)
            }
            AdminQuery::Policy => AdminOutcome::Policy(self.subjects.admin.policy),
            AdminQuery::Approvals => AdminOutcome::Approvals(self.approvals.all().cloned().collect()),
            AdminQuery::Acts(query) => AdminOutcome::Acts(self.base.acts.find(query)),
            AdminQuery::Cases(query) => AdminOutcome::Cases(self.subjects.customers.cases.find(query)),
            AdminQuery::Case(id) => {
                AdminOutcome::Cases(Vec::from_iter(self.subjects.customers.cases.get(*id).cloned()))
            }
            AdminQuery::Payouts(after) => {
                AdminOutcome::Payouts(revocable_payouts(self.base, &self.subjects.book, *after))
            }
            AdminQuery::Available(accounts) => {
                let available =
                    |account: &AccountId| self.base.wallets.get(*account).map_or(Minor::ZERO, Wallet::available);
                AdminOutcome::Available(accounts.iter().map(available).collect())
            }
        }
    }
}
