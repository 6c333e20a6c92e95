//! The wallet actor. It proposes an account's commands in arrival order and owns them until their verdicts arrive.
//! The cell decides what the wallet may do.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
    task::{Context, Poll, ready},
};

use super::{
    actor::Entity,
    admission::Permit,
    arrival::Place,
    command::CommandMessage,
    lock,
    rejected_fundings::{RejectedFundings, first_fundings},
    reply::Accepted,
};
use crate::{
    domain::command::{Command, Verdict},
    shell::{
        failure::{BUSY, Failure},
        replica::{CellReplica, Proposal},
    },
};

pub struct WalletActor {
    replica: Arc<CellReplica>,
    rejected_fundings: Arc<Mutex<RejectedFundings>>,
    /// Commands that wait for another wallet to propose an earlier one.
    queued: VecDeque<(Place, CommandMessage)>,
    /// In arrival order, which is also the order of the log and of the verdicts.
    pending: VecDeque<PendingProposal>,
}

struct PendingProposal {
    proposal: Proposal,
    reply: Accepted<Verdict>,
    _permit: Permit,
}

impl Entity for WalletActor {
    type Message = (Place, CommandMessage);
    const KIND: &'static str = "wallet";

    fn handle(&mut self, message: Self::Message) {
        self.queued.push_back(message);
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while let Some((place, command)) = self.queued.pop_front_if(|(place, _)| place.poll_turn(cx).is_ready()) {
            self.propose(command);
            drop(place);
        }
        while let Some(oldest) = self.pending.front_mut() {
            let verdict = ready!(self.replica.poll_verdict(&mut oldest.proposal, cx));
            let decided = self.pending.pop_front().expect("the front was just polled");
            let _ = decided.reply.send(verdict);
        }
        if self.queued.is_empty() { Poll::Ready(()) } else { Poll::Pending }
    }
}

impl WalletActor {
    pub fn new(replica: Arc<CellReplica>, rejected_fundings: Arc<Mutex<RejectedFundings>>) -> Self {
        Self { replica, rejected_fundings, queued: VecDeque::new(), pending: VecDeque::new() }
    }

    fn propose(&mut self, CommandMessage { command, permit, reply }: CommandMessage) {
        let reply = reply.accept();
        match self.enqueue(command) {
            Ok(proposal) => {
                self.pending.push_back(PendingProposal { proposal, reply, _permit: permit });
                tracing::debug!(cell = %self.replica.id, pending = self.pending.len(), "wallet command proposed");
            }
            Err(failure) => drop(reply.send(Err(failure))),
        }
    }

    /// Enqueues a command, unless it would overtake a rejected funding of its batch.
    fn enqueue(&self, command: Command) -> Result<Proposal, Failure> {
        let (orders, mut rejected) = (first_fundings(command.fundings()), lock(&self.rejected_fundings));
        let is_admitted = orders.iter().all(|order| rejected.admit(order));
        let proposal = if is_admitted { self.replica.enqueue(command) } else { Err(BUSY.into()) };
        if proposal.as_ref().is_err_and(|failure| *failure == BUSY.into()) {
            rejected.reject_all(orders, self.replica.monotonic_ms());
        }
        proposal
    }
}
