//! How long anybody waits: for a leader that may be dead, and for a cell that may have no quorum.
//!
//! What is waited for is pinned where it was made. Passed by value, it would be copied into each future around it and
//! take its room twice there, for every bet.

use std::{
    future::Future,
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use stakehold_raft::{CellId, NodeId, machine::Stamp, mistake, reached, timer};
use tokio::time::Instant;

use super::{
    exchange::{Exchange, RETRY},
    wire::{Answer, Failure},
};
use crate::{
    api::{ApiError, Call, Request, Response},
    domain::{market::BET_DELAY_MAX_S, types::MarketId},
};

/// No market has a longer bet delay.
pub(super) const LONGEST_DELAY_MS: u64 = BET_DELAY_MAX_S as u64 * 1_000;
/// Past its deadline a call may still get the answer that the deadline itself has brought about.
const GRACE_MS: u64 = 600;
/// For so many of the longest election timeouts a call looks for a leader before it is told that there is none:
/// several elections. A cell without a quorum has none until somebody comes to start a node.
const ELECTIONS: u32 = 6;
/// So often it asks even where [others](super::outages) have looked for as long: the cell may be back, under a leader
/// whom not every replica can name.
const TRIES_IN_AN_OUTAGE: u32 = 5;
/// So often a call that is begun and not finished is repeated before the pauses grow.
const QUICK_REPEATS: u32 = 5;
/// For so many heartbeats an answer is still waited for when it is only said that another leads.
const HEARSAY_BEATS: u32 = 2;
/// When to try again on a full disk.
const FULL_RETRY_MS: u64 = 1_000;

/// When whoever asked a leader for a call waits no longer for its answer. The bet delay prolongs an order's
/// deadline, and how long that is now only the leader can tell: by then it has answered, or it is gone.
pub(super) fn answered_by(call: &Call) -> u64 {
    match delayed_in(&call.request) {
        Some(_) if !mistake!("bet_delay.not_waited_for_elsewhere") => {
            call.good_until.saturating_add(LONGEST_DELAY_MS + GRACE_MS)
        }
        _ => call.good_until,
    }
}

/// What this node does itself, for no longer than another node would be asked: a leader that has lost its quorum keeps
/// what it had taken in.
pub(super) async fn in_time<T>(
    now: u64,
    until: u64,
    work: Pin<&mut impl Future<Output = Result<T, Failure>>>,
) -> Result<T, Failure> {
    let left = Duration::from_millis(until.saturating_sub(now));
    timer::timeout(left, work).await.unwrap_or(Err(Failure::Api(ApiError::Unknown)))
}

/// The market whose bet delay the call has to wait for.
pub(super) fn delayed_in(request: &Request) -> Option<MarketId> {
    match request {
        Request::Place { market, .. } | Request::Replace { market, .. } => Some(*market),
        _ => None,
    }
}

/// How long a call looks for a leader that takes it in.
pub(super) struct Patience<'a> {
    exchange: &'a Exchange,
    cell: CellId,
    /// Tries that came to nothing.
    in_vain: u32,
    /// Tries that somebody began, and did not finish.
    taken_in: u32,
    /// Since when nobody has taken it in.
    since: Option<Instant>,
}

impl Patience<'_> {
    /// Somebody had it: leaders are there, or were until just now. Returns the pause before the next try, which grows
    /// if that keeps happening: each try takes room, and some of a call's orders may wait for a wallet that is down.
    pub(super) fn was_taken_in(&mut self, good_until: u64) -> Duration {
        let Exchange { host, world, .. } = self.exchange;
        (self.since, self.taken_in) = (None, self.taken_in + 1);
        let pause = RETRY * 2u32.saturating_pow(self.taken_in.saturating_sub(QUICK_REPEATS));
        let left = Duration::from_millis(good_until.saturating_sub(world.clock.now_ms()));
        pause.min(host.config().election.1).min(left / 2).max(RETRY)
    }

    /// A leader has answered: whoever finds none after this waits for an election.
    pub(super) fn was_answered(&self) {
        self.exchange.outages.of(self.cell).end();
    }

    /// After a try that came to nothing: whether nobody has led for too long. Where nobody can, or others
    /// have waited before, nobody need wait again.
    pub(super) fn is_over(&mut self) -> bool {
        let (Exchange { host, outages, world, .. }, most) = (self.exchange, self.exchange.several_elections());
        self.in_vain += 1;
        let others_waited = outages.of(self.cell).has_outlasted(most.as_nanos() as u64, world.clock.monotonic_ns());
        if self.since.get_or_insert_with(Instant::now).elapsed() >= most {
            return true;
        }
        let nobody_can = host.is_cut_off(self.cell, most);
        reached!("gateway.nobody_can_lead", nobody_can);
        let known = others_waited && self.in_vain >= TRIES_IN_AN_OUTAGE && !mistake!("outage.waited_out_by_every_call");
        reached!("gateway.outage_known", known);
        nobody_can || known
    }
}

impl Exchange {
    pub(super) fn patience(&self, cell: CellId) -> Patience<'_> {
        Patience { exchange: self, cell, in_vain: 0, taken_in: 0, since: None }
    }

    /// A cell that has had no leader for so long is not just electing one.
    pub(super) fn several_elections(&self) -> Duration {
        self.host.config().election.1 * ELECTIONS
    }

    /// On a full disk what is left of it is for cancels, settlement and money that is on its way.
    pub(super) fn room_for_orders(&self) -> Result<(), Failure> {
        if self.host.disk_is_full() && !mistake!("disk.full_takes_orders") {
            reached!("busy.disk_full");
            if mistake!("disk.full_is_called_busy") {
                return Err(Failure::Api(ApiError::Busy { retry_after_ms: FULL_RETRY_MS }));
            }
            Err(Failure::Api(ApiError::DiskFull { retry_after_ms: FULL_RETRY_MS }))
        } else {
            Ok(())
        }
    }

    /// Serves a call as the leader, and gives up when nothing can be promised any more: without a
    /// quorum a proposal waits until there is one. For `came`, see [`Ticket`](super::order::Ticket).
    pub(super) async fn serve_in_time(
        self: &Arc<Self>,
        cell: CellId,
        call: &Call,
        came: Option<Stamp>,
    ) -> Result<Response, Failure> {
        let delay_ms = match delayed_in(&call.request) {
            Some(market) if !mistake!("bet_delay.not_waited_for_here") => self.desk(cell)?.bet_delay_ms(market),
            _ => 0,
        };
        let left = call.good_until.saturating_add(delay_ms + GRACE_MS).saturating_sub(self.world.clock.now_ms());
        // A bet that is late at all would serve its delay in vain, and so would whoever joins it with time enough.
        let delay_in_vain =
            delay_ms > 0 && left <= delay_ms + GRACE_MS && !mistake!("bet_delay.served_after_the_deadline");
        if (left == 0 || delay_in_vain) && !mistake!("call.done_after_its_deadline") {
            // By this node's clock, which decides here: nothing of it may take effect any more.
            return Err(Failure::Api(ApiError::Unavailable));
        }
        let mut served = pin!(self.serve(cell, call, came));
        if let Ok(answer) = timer::timeout(Duration::from_millis(left), served.as_mut()).await {
            return answer;
        }
        // A repeat may have joined a try from when the bet delay was longer.
        let longer = self.delay_in_flight_ms(cell, &call.request).saturating_sub(delay_ms);
        if longer == 0 || mistake!("bet_delay.repeat_goes_by_the_new_one") || mistake!("bet_delay.not_waited_for_here")
        {
            return Err(Failure::Api(ApiError::Unknown));
        }
        timer::timeout(Duration::from_millis(longer), served).await.unwrap_or(Err(Failure::Api(ApiError::Unknown)))
    }

    /// The longest bet delay of the call's orders that have no verdict yet.
    fn delay_in_flight_ms(&self, cell: CellId, request: &Request) -> u64 {
        let (Ok(desk), Some(first)) = (self.desk(cell), request.first_order()) else { return 0 };
        desk.flights.longest_delay_ms(first)
    }

    /// Waits for an answer until the cell gets another leader than `node`: that one died is known
    /// only when its connection has been silent for a while, and elections are faster. Only for
    /// what may be asked again, since the answer may be on its way.
    pub(super) async fn while_leading(
        &self,
        cell: CellId,
        node: NodeId,
        answer: Pin<&mut impl Future<Output = Result<Answer, Failure>>>,
    ) -> Result<Answer, Failure> {
        let before = self.host.leader_of(cell);
        let mut moves = self.host.moves();
        let moved = async {
            // When the host is gone nobody moves any longer, and the answer decides.
            while moves.changed().await.is_ok() {
                let now = self.host.leader_of(cell);
                if now != before && now.is_some_and(|leader| leader != node) {
                    // Without a live replica here that may be a guess, and with no leader every call makes another.
                    // Whoever is there gets time to say that nothing was done. Boxed to keep each bet's future small.
                    if self.host.live_cell(cell).is_none() && !mistake!("gateway.guess_taken_for_an_election") {
                        Box::pin(timer::sleep(self.host.config().heartbeat * HEARSAY_BEATS)).await;
                    }
                    return;
                }
            }
            std::future::pending().await
        };
        tokio::select! {
            biased;
            answer = answer => answer,
            () = moved => Err(Failure::Api(ApiError::Unknown)),
        }
    }
}
