//! Serves clients' payment requests, and the commands of the node's payment driver.

use std::time::Duration;

use stakehold_raft::{CellId, Cells, ids::kind, timer};

use super::{
    Leaders, admin,
    cell::CellLeader,
    direct::{Direct, Repeat},
    staff_payouts, verdicts,
};
use crate::{
    api::{ApiError, Principal, Response, payments::PaymentRequest},
    domain::{
        cell::Cell,
        command::Command,
        payments::{
            Handling, NewPayment, PaymentCommand, PaymentId, PaymentStatus, PaymentView, StaffStep, StaffTerms,
        },
        types::{AccountId, Flow, Minor, Provider, Reference, Refusal},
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
    let commit = async |command: PaymentCommand| {
        let (account, mut command) = (command.account(), Command::Payment(Box::new(command)));
        if let Some(reason) = reason {
            command = admin::attribute(leaders, leader, principal.actor(), reason, command).await?;
        }
        verdicts::plain(leader.wallet_command(account, command).await?)
    };
    let view = match request {
        PaymentRequest::Begin { account, flow, amount, reference } => {
            commit(begin(leaders, leader, new_id(leaders, account), flow, amount, reference.clone()).await?).await?;
            let read = || replica.read(|cell| cell.payments().payment_by_reference(account, &reference));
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
            replica.read(|cell| cell.payments().payment(account, payment))
        }
        PaymentRequest::ByStaff { account, payment, step } => {
            let is_claim = matches!(step, StaffStep::Claim(_));
            commit(PaymentCommand::ByStaff { account, payment, actor: principal.actor(), step }).await?;
            let view = replica.read(|cell| cell.payments().payment(account, payment));
            // A debtor's withdrawal has failed, and a success would tell the caller to pay it.
            if is_claim && view.as_ref().is_some_and(|view| view.status != PaymentStatus::Sending) {
                return Err(Refusal::PaymentDecided.into());
            }
            view
        }
        PaymentRequest::Get { .. } | PaymentRequest::List(_) => unreachable!("reads are dispatched earlier"),
    };
    Ok(Response::Payment(Box::new(view.ok_or(Refusal::UnknownPayment)?)))
}

async fn begin(
    leaders: &Leaders,
    leader: &CellLeader,
    id: PaymentId,
    flow: Flow,
    amount: Minor,
    reference: Reference,
) -> Result<PaymentCommand, Failure> {
    let rules = leader.settings.rules()?;
    let has_handling = flow == Flow::Withdrawal;
    let handling = Handling { approve_unplayed: rules.approve_unplayed, ..Handling::default() };
    let provider =
        rules.payments.and_then(|terms| if flow == Flow::Deposit { Some(terms.deposits) } else { terms.withdrawals });
    let Some((provider, terms)) = provider.zip(rules.payments) else {
        let stored = |cell: &Cell| cell.payments().payment_by_reference(id.account, &reference).map(|_| Ok(()));
        let terms = if has_handling { staff_payouts::terms(leaders, leader, &rules, stored).await? } else { None };
        return Ok(for_staff(terms.ok_or(Refusal::NoProvider)?, id, amount, reference, handling));
    };
    if !rules.has_own_decimals || !leader.settings.own.rules.uses(provider) {
        let provider = provider.name();
        tracing::warn!(
            provider,
            "a payment was refused: this node lacks the provider, or the decimals are not the currency's"
        );
        return Err(Refusal::NoProvider.into());
    }
    let call = NewPayment {
        id,
        flow,
        amount,
        reference,
        provider,
        currency: terms.currency,
        approve_above: terms.approve_above,
    };
    Ok(if has_handling { PaymentCommand::BeginWith(call, handling) } else { PaymentCommand::Begin(call) })
}

/// The command for a customer's instant withdrawal.
pub async fn own_withdrawal(
    leaders: &Leaders,
    leader: &CellLeader,
    account: AccountId,
    amount: Minor,
    reference: Reference,
) -> Result<Command, Failure> {
    let rules = leader.settings.rules()?;
    let stored = |cell: &Cell| cell.verdict_of_withdrawal(account, amount, &reference);
    if let Some(terms) = staff_payouts::terms(leaders, leader, &rules, stored).await? {
        let handling = Handling { is_instant: true, approve_unplayed: rules.approve_unplayed, by_staff: true };
        return Ok(Command::Payment(Box::new(for_staff(terms, new_id(leaders, account), amount, reference, handling))));
    }
    if !rules.allows_unpaid_withdrawals() {
        return Err(ApiError::Forbidden.into());
    }
    Ok(Command::Withdraw { account, amount, reference })
}

fn for_staff(
    terms: StaffTerms,
    id: PaymentId,
    amount: Minor,
    reference: Reference,
    handling: Handling,
) -> PaymentCommand {
    let (StaffTerms { currency, approve_above }, provider) = (terms, Provider::Generic);
    let call = NewPayment { id, flow: Flow::Withdrawal, amount, reference, provider, currency, approve_above };
    PaymentCommand::BeginWith(call, Handling { by_staff: true, ..handling })
}

fn new_id(leaders: &Leaders, account: AccountId) -> PaymentId {
    let draw = || u128::from(leaders.router.world.entropy.next_u64());
    PaymentId { account, random: draw() << 64 | draw() }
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

    async fn execute(&self, _: &Leaders, leader: &CellLeader) -> Result<PaymentView, Failure> {
        let replica = &leader.replica;
        // Most polls and reconciliations bring nothing new, and need no entry in the log.
        let (id, is_known) = match self {
            Self::Observe(id, seen) => (*id, replica.read(|cell| cell.has_observed(*id, seen))),
            Self::Send(id) | Self::Abandon(id) | Self::Missing(id) | Self::Revise { id, .. } | Self::Adopt(id, _) => {
                (*id, false)
            }
            Self::Begin(_) | Self::BeginWith(..) | Self::Review { .. } | Self::ByStaff { .. } => {
                return Err(Refusal::WrongState.into());
            }
        };
        if !is_known {
            verdicts::plain(leader.wallet_command(id.account, Command::Payment(Box::new(self.clone()))).await?)?;
        }
        Ok(replica.read(|cell| cell.payments().payment_by_id(id)).ok_or(Refusal::UnknownPayment)?)
    }
}
