//! Serves clients' payment requests, and the commands of the node's payment driver.

use std::time::Duration;

use stakehold_raft::{CellId, Cells, ids::kind, timer};

use super::{
    Leaders, admin,
    cell::CellLeader,
    direct::{Direct, Repeat},
    formats, verdicts,
};
use crate::{
    api::{Principal, Response, payments::PaymentRequest},
    domain::{
        command::Command,
        format::PAYMENTS,
        money::payments::{Flow, NewPayment, PaymentCommand, PaymentId, PaymentStatus, PaymentView},
        types::Refusal,
    },
    shell::{
        failure::Failure,
        router::rpc::{PeerRequest, PeerResponse},
    },
};

/// A new deposit waits this many pauses for its checkout.
const CHECKOUT_POLLS: u32 = 100;
const CHECKOUT_PAUSE: Duration = Duration::from_millis(20);

pub async fn serve(
    leaders: &Leaders,
    leader: &CellLeader,
    request: PaymentRequest,
    principal: Principal,
    reason: Option<&str>,
) -> Result<Response, Failure> {
    let replica = &leader.replica;
    formats::require(replica, PAYMENTS, "A payment").await?;
    let commit = async |command: PaymentCommand| {
        let (account, mut command) = (command.account(), Command::Payment(Box::new(command)));
        if let Some(reason) = reason {
            command = admin::attribute(leader, principal.actor(), reason, command).await?;
        }
        verdicts::plain(leader.wallet_command(account, command).await?)
    };
    let view = match request {
        PaymentRequest::Begin { account, flow, amount, reference } => {
            let terms = leader.limits.payments.ok_or(Refusal::NoProvider)?;
            let provider = if flow == Flow::Deposit { Some(terms.deposits) } else { terms.withdrawals };
            let draw = || u128::from(leaders.router.world.entropy.next_u64());
            commit(PaymentCommand::Begin(NewPayment {
                id: PaymentId { account, random: draw() << 64 | draw() },
                flow,
                amount,
                reference: reference.clone(),
                provider: provider.ok_or(Refusal::NoProvider)?,
                currency: terms.currency,
                approve_above: terms.approve_above,
            }))
            .await?;
            let read = || replica.read(|cell| cell.payment_by_reference(account, &reference));
            for _ in 0..CHECKOUT_POLLS {
                if read().is_none_or(|view| (view.flow, view.status) != (Flow::Deposit, PaymentStatus::Requested)) {
                    break;
                }
                timer::sleep(CHECKOUT_PAUSE).await;
            }
            read()
        }
        PaymentRequest::Review { account, payment, approves } => {
            commit(PaymentCommand::Review { account, payment, approves }).await?;
            replica.read(|cell| cell.payment(account, payment))
        }
        PaymentRequest::Get { .. } | PaymentRequest::List(_) => unreachable!("reads are dispatched earlier"),
    };
    Ok(Response::Payment(Box::new(view.ok_or(Refusal::UnknownPayment)?)))
}

impl Direct for PaymentCommand {
    type Outcome = PaymentView;

    fn target(&self, cells: Cells) -> Result<CellId, Failure> {
        Ok(cells.cell_of(kind::ACCOUNT, self.account().0))
    }

    fn repeat(&self) -> Repeat {
        Repeat::Idempotent
    }

    fn to_peer(&self) -> PeerRequest {
        PeerRequest::Payment(Box::new(self.clone()))
    }

    fn outcome(response: PeerResponse) -> Option<PaymentView> {
        if let PeerResponse::Response(Response::Payment(view)) = response { Some(*view) } else { None }
    }

    async fn execute(&self, leader: &CellLeader) -> Result<PaymentView, Failure> {
        let replica = &leader.replica;
        formats::require(replica, PAYMENTS, "A payment").await?;
        // Most polls and reconciliations bring nothing new, and need no entry in the log.
        let (id, is_known) = match self {
            Self::Observe(id, seen) => (*id, replica.read(|cell| cell.has_observed(*id, seen))),
            Self::Send(id) | Self::Abandon(id) | Self::Missing(id) => (*id, false),
            Self::Begin(_) | Self::Review { .. } => return Err(Refusal::WrongState.into()),
        };
        if !is_known {
            verdicts::plain(leader.wallet_command(id.account, Command::Payment(Box::new(self.clone()))).await?)?;
        }
        Ok(replica.read(|cell| cell.payment_by_id(id)).ok_or(Refusal::UnknownPayment)?)
    }
}
