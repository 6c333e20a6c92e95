//! What the subjects can ask of their cell: to change a market, and to write their records and send their messages.

use std::sync::Arc;

use stakehold_raft::{CellId, machine::Stamp, reached};

use super::{
    context::Context,
    journal::clip_names,
    money::{TRADING, TransferKinds},
};
use crate::domain::{
    acts::{ActOutcome, Deed},
    archive::{filed_details::DetailTree, filed_orders::Filer},
    base::{Mandate, Turn},
    command::{Command, Effect, Message, Oversight},
    corrections::{self, CorrectionId, CorrectionMessage},
    customers::{
        self, cases::Case, credentials::NameKey, links::LinkMessage, login::LoginKind, protection::ProtectionEvent,
        restrictions::Standing,
    },
    deadlines::Deadline,
    lifecycle::{self, Proposals},
    listing::events::Event,
    market::{Changes, Market},
    markets::{ArchiveState, FilingState, interruptions::Interruption},
    matches::MatchAction,
    past,
    payments::{self, PaymentKind},
    reads::fills::Fill,
    records::Record,
    sportsbook::{self, BookMessage, Ticket},
    staff::{self, Claim, Policy, Safeguards},
    state::Subjects,
    types::{AccountId, Actor, EventId, HOME, MarketId, Minor, Reference, Refusal, TicketId},
    wallet::transfers::CreditKind,
};

impl Turn for Context<'_> {
    fn now(&self) -> Stamp {
        self.now
    }

    fn mandate(&self) -> &Mandate {
        &self.mandate
    }

    fn record_act(&mut self, actor: Actor, reason: String, deed: Deed, outcome: ActOutcome) {
        self.store_act(self.next_act(actor, reason, deed, outcome));
    }
}

impl customers::Host for Context<'_> {
    fn cancel_in_all(&mut self, account: AccountId) {
        if self.rules.cancels_everywhere {
            self.cancel_admitted(account);
            self.broadcast(&Message::CancelTakenIn { account });
        }
        let entered: Vec<MarketId> = self.wallets.get(account).map_or(Vec::new(), |wallet| wallet.markets().collect());
        for market in entered {
            match self.market_cell(market) {
                Some(to) if to == self.id => self.cancel_all_here(account, market),
                Some(to) => {
                    reached!("cancel.sent_to_another_cell");
                    self.send(to, Message::CancelAll { account, market });
                }
                None => {}
            }
        }
    }

    fn report_expiry(&mut self, account: AccountId) {
        self.emit(Effect::HeartbeatExpired { account });
    }

    fn record_account(&mut self, account: AccountId) {
        if let Some(wallet) = self.wallets.get(account) {
            self.record(&Record::Account { account, cap: wallet.cap, discount_bp: wallet.discount_bp });
        }
    }

    fn record_login(&mut self, account: AccountId, kind: LoginKind, new_network: bool) {
        self.record(&Record::Login { account, kind, new_network });
    }

    fn record_limit(&mut self, account: AccountId, event: ProtectionEvent) {
        self.record(&Record::Limit { account, event });
    }

    fn record_case(&mut self, case: Case) {
        self.record(&Record::Case(Box::new(case)));
    }

    fn broadcast_standing(&mut self, account: AccountId, standing: Standing) {
        self.broadcast(&Message::Standing { account, standing });
    }

    fn broadcast_bar(&mut self, account: AccountId, until: Stamp) {
        self.broadcast(&Message::Barred { account, until });
    }

    fn broadcast_stop(&mut self, account: AccountId, is_stopped: bool) {
        self.broadcast(&Message::Unverified { account, is_stopped });
    }

    fn send_link(&mut self, to: CellId, message: LinkMessage) {
        self.send(to, Oversight::Link(message).into());
    }

    fn send_forget(&mut self, to: CellId, key: NameKey, account: AccountId) {
        self.send(to, Message::Forget { key, account });
    }
}

impl staff::Host for Context<'_> {
    fn broadcast_policy(&mut self, policy: Policy, safeguards: Option<Safeguards>) {
        self.broadcast(&safeguards.map_or(Message::Policy(policy), |new| Oversight::Rules(policy, new).into()));
    }

    fn send_claim(&mut self, claim: Claim) {
        self.send(HOME, Oversight::Counted(claim).into());
    }
}

impl payments::Host for Context<'_> {
    fn record_payment(&mut self, account: AccountId, kind: PaymentKind, amount: Minor, reference: Reference) {
        self.record(&Record::Payment { account, kind, amount, reference });
    }
}

impl sportsbook::Host for Context<'_> {
    fn congested(&self, to: CellId) -> bool {
        self.out.congested(to)
    }

    fn awaits_amendment(&self, id: TicketId) -> bool {
        self.approvals.pending().any(|approval| approval.correction().is_some_and(|it| it.fix.ticket() == Some(id)))
    }

    fn record_ticket(&mut self, ticket: Ticket) {
        self.record(&Record::Ticket(Box::new(ticket)));
    }

    fn send_to_book(&mut self, to: CellId, message: BookMessage) {
        self.send(to, Message::Sportsbook(Box::new(message)));
    }

    fn send_stake(&mut self, to: CellId, market: MarketId, stake: Minor) {
        self.send(to, Oversight::Staked(market, stake).into());
    }
}

impl lifecycle::Host for Context<'_> {
    fn change_market(
        &mut self,
        id: MarketId,
        act: impl FnOnce(&mut Market, &mut Changes) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        let before = self.markets.get(id).map(Market::epoch);
        self.on_market(id, TRADING, act).ok_or(Refusal::UnknownMarket)??;
        if self.markets.get(id).map(Market::epoch) != before {
            self.base.record_interruption(self.now, Interruption::MarketChanged(id));
            self.refuse_delayed(id);
        }
        self.refuse_stale_pending(id);

        Ok(())
    }

    fn retire(&mut self, id: MarketId, before: Option<Arc<Market>>) {
        if let (Some(market), Some(slot)) = (before, self.markets.slot_mut(id)) {
            slot.archive = match std::mem::take(&mut slot.filing) {
                FilingState::None => {
                    slot.details = DetailTree::begin(&market);
                    ArchiveState::Filing(market, None, Filer::default())
                }
                FilingState::Filing(progress) => ArchiveState::Filing(market, progress.last_order, progress.orders),
                FilingState::Filed(roots) => ArchiveState::Filed(roots.orders),
            };
            self.base.deadlines.set(self.now, Deadline::Filing(id));
        }
        self.drop_verdicts(id);
        self.markets.retire(id);
        reached!("settle.final");
        let entered = self.on_funding(id, |funding| funding.leave()).unwrap_or_default();
        self.notify_left(id, entered);
    }

    fn proposals(&self) -> &impl Proposals {
        &**self.approvals
    }

    fn expire_proposals(&mut self, event: EventId, is_due: impl Fn(&MatchAction) -> bool) {
        self.expire_where(|approval| matches!(&approval.command, Command::Match { call, .. } if call.event == event && is_due(&call.action)));
    }

    fn record_market(&mut self, id: MarketId) {
        if self.rules.journal
            && let Some(mut state) = self.markets.market_state(id)
        {
            clip_names(&mut state.view);
            self.record(&Record::Market(Box::new(state)));
        }
    }

    fn record_event(&mut self, event: Box<Event>) {
        self.record(&Record::Event(event));
    }
}

impl corrections::Host for Context<'_> {
    fn release_holds(&mut self, id: MarketId, paid: &[(AccountId, Minor)]) {
        let Some(market) = self.markets.get(id).filter(|market| market.is_holding()) else { return };
        let credit = if market.settlement() == 0 { CreditKind::Release } else { CreditKind::Correction };
        self.on_market(id, TransferKinds { credit, ..TRADING }, |market, out| market.release_holds(paid, out));
    }

    fn record_void(&mut self, fill: Fill, correction: CorrectionId) {
        self.record(&Record::Void { fill, correction: correction.0 });
    }

    fn send_correction(&mut self, to: CellId, message: CorrectionMessage) {
        self.send(to, Message::Correction(Box::new(message)));
    }
}

impl past::Host for Context<'_> {
    fn formats(&mut self) -> (&mut u16, u16) {
        (self.format, self.max_format)
    }

    fn open_journal(&mut self, subjects: &Subjects) {
        subjects.open_journal(self);
    }
}
