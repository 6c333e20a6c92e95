//! Turns an act of the plan into requests, by what the cells hold when it is due.

use std::sync::Arc;

use stakehold_actors::{
    api::{ApiError, Call, Principal, Request},
    domain::{
        command::{AdminCommand, Approval, Decision},
        corrections::{Correction, Fix},
        customers::{
            credentials::Digest,
            login::{Asker, Holder, LoginAction, LoginCommand, LoginRequest},
            person::{Identity, PersonAction, Registration},
        },
        oversight::{AdminOutcome, AdminQuery, AdminRequest},
        reads::corrections::Bets,
        sportsbook::Ticket,
        staff::Policy,
        types::{AccountId, Actor, EventId, MarketId, Reference, Role, Roles},
    },
    shell::Exchange,
};
use stakehold_raft::ids::kind;

use crate::{
    books::Books,
    cluster::{
        checks::requests::there,
        clients::{Clients, market_of},
    },
    core::people::{details, hash},
    plan::{Act, PlannedAct, Remedy},
    rng::Rng,
};

#[derive(Clone, Debug)]
pub(super) enum Task {
    Call(Principal, Request),
    Admin(AdminRequest),
    Logins(AccountId, Vec<LoginAction>),
}

fn roles() -> Roles {
    Roles::of(&[Role::Trader, Role::Payments, Role::Risk, Role::Support])
}

pub(super) fn proposals(books: &Books) -> impl Iterator<Item = Approval> {
    let cells = books.cells.all().map(|id| books.cell(id)).filter(|cell| cell.pending_approvals() > 0);
    let all = cells.flat_map(|cell| match cell.query_admin(&AdminQuery::Approvals) {
        AdminOutcome::Approvals(approvals) => approvals,
        _ => unreachable!("they were asked for"),
    });
    all.filter(Approval::is_pending)
}

/// The markets in which a result rests.
pub(super) fn resting(books: &Books) -> impl Iterator<Item = MarketId> {
    let cells = books.cells.all().map(|id| books.cell(id));
    cells.flat_map(|cell| cell.market_ids().filter(|id| cell.pending_result(*id).is_some()))
}

fn one_of<T>(all: impl IntoIterator<Item = T>, pick: u64) -> Option<T> {
    let mut all = Vec::from_iter(all);
    (!all.is_empty()).then(|| all.swap_remove(pick as usize % all.len()))
}

fn fix(books: &Books, market: MarketId, remedy: Remedy, pick: u64) -> Option<Fix> {
    let (id, mut rng) = (there(books.cells, market)?, Rng::new(pick));
    let (cell, cells) = (books.cell(id), || books.cells.all().map(|id| books.cell(id)));
    let state = cell.market(market)?;
    let runner = |is_removed| {
        let runners = state.view().runners.into_iter().filter(|runner| runner.removed.is_some() == is_removed);
        one_of(runners.map(|runner| runner.runner), pick)
    };
    let leg = || {
        let tickets =
            cells().flat_map(|cell| cell.accounts().flat_map(|id| cell.sportsbook().tickets(id, None, u32::MAX).items));
        let leg =
            |ticket: Ticket| Some((ticket.ticket, ticket.legs.iter().position(|leg| leg.market == market)? as u8));
        one_of(tickets.filter_map(leg), pick)
    };
    let factor = *rng.pick(&[0, 2_000, 20_000, 55_555]);
    Some(match remedy {
        Remedy::VoidBet => {
            let orders = state.accounts().flat_map(|account| cell.orders_of(account, Some(market)));
            let order = one_of(orders.filter(|order| order.matched.is_positive()), pick)?;
            Fix::VoidBets { market, bets: Bets { orders: vec![order.order], ..Bets::default() } }
        }
        Remedy::VoidSpan => {
            let from = books.replica(id).stamp() - rng.below(6_000);
            Fix::VoidSpan { event: state.definition().event, account: None, span: (from, from + rng.below(2_000)) }
        }
        Remedy::Factor => Fix::Factor { market, runner: runner(true)?, factor },
        Remedy::NonRunner => Fix::NonRunner { market, runner: runner(false)?, factor },
        Remedy::VoidTicket => {
            leg().map(|(ticket, leg)| Fix::VoidTicket { ticket, leg: rng.percent(50).then_some(leg) })?
        }
        Remedy::Reprice => leg().map(|(ticket, leg)| Fix::Reprice { ticket, leg, price: *rng.pick(&[101, 275]) })?,
        Remedy::WriteOff => {
            let debt = one_of(cells().flat_map(|cell| cell.debts().largest()), pick)?;
            Fix::WriteOff { account: debt.account, market: debt.market }
        }
    })
}

impl Task {
    /// `None` if there is nothing to act on. `number` makes its reference.
    pub fn of(planned: &PlannedAct, number: u64, clients: &Clients, books: &Books) -> Option<Self> {
        let actor = planned.by;
        let principal = match actor {
            Actor::Operator => Principal::Operator,
            Actor::Account(account) => Principal::Account(account),
            Actor::Staff(staff) => Principal::Staff { staff, roles: roles() },
        };
        let (reason, reference) = (String::new(), Reference::new(&format!("act{number}")).expect("short and visible"));
        let change =
            |command| Self::Admin(AdminRequest::Change { actor, reason: String::new(), command: Box::new(command) });
        Some(match planned.act {
            Act::Call(ref request) => Self::Call(principal, clients.resolve(request)?),
            Act::Correct { market, remedy, pick } => {
                let fix = fix(books, clients.market(market)?, remedy, pick)?;
                let correction = Box::new(Correction { fix, note: String::new(), reference });
                Self::Admin(AdminRequest::Correct { actor, reason, correction })
            }
            Act::Empty { account } => {
                let amount = books.cell(books.cells.cell_of(kind::ACCOUNT, account.0)).wallet(account)?.available();
                Self::Call(principal, Request::Withdraw { account, amount, reference })
            }
            Act::Decide { approves, pick } => {
                let approval = one_of(proposals(books), pick)?.id;
                Self::Admin(AdminRequest::Decide(Box::new(Decision {
                    approval,
                    actor,
                    roles: roles(),
                    approves,
                    reason,
                })))
            }
            Act::Confirm { pick } => change(AdminCommand::ConfirmResult { market: one_of(resting(books), pick)? }),
            Act::Thresholds { payments, markets } => change(AdminCommand::SetPolicy(Policy {
                payment_threshold: payments,
                market_threshold: markets,
                ..Policy::default()
            })),
            Act::Verify { account } => {
                change(AdminCommand::SetIdentity { account, identity: Identity::Verified, gates: None, check: None })
            }
            Act::Register { account, ref gates } => {
                let details = details(account);
                let (name, mark) = (details.email.key(), details.mark);
                let register = PersonAction::Register {
                    registration: Box::new(Registration {
                        details,
                        terms: "1".into(),
                        password: hash(0),
                        deposit_limit: None,
                    }),
                    gates: gates.iter().copied().collect(),
                    namesakes: Vec::new(),
                    attempt: number,
                };
                let [enlist, register] = [PersonAction::Enlist(mark), register].map(LoginAction::Person);
                Self::Logins(account, vec![LoginAction::ClaimName(name), enlist, register])
            }
            Act::RecoverGroup { .. } => return None,
            Act::Recover { account } => {
                let code = Digest([number as u8; 32]);
                let steps = [PersonAction::BeginRecovery(code), PersonAction::Recover { code, password: hash(1) }];
                Self::Logins(account, steps.map(LoginAction::Person).into())
            }
        })
    }

    /// The event whose markets it may suspend or settle.
    pub fn event(&self, books: &Books) -> Option<EventId> {
        let market = match self {
            Self::Call(_, request) => *market_of(&mut request.clone())?,
            Self::Admin(AdminRequest::Correct { correction, .. }) => match correction.fix {
                Fix::VoidSpan { event, .. } => return Some(event),
                ref fix => fix.market()?,
            },
            Self::Admin(_) | Self::Logins(..) => return None,
        };
        Some(books.cell(there(books.cells, market)?).market(market)?.definition().event)
    }

    pub async fn run(self, exchange: &Arc<Exchange>, good_until: u64) -> Result<(), ApiError> {
        match self {
            Self::Call(principal, request) => {
                exchange.call(Call { principal, request_id: 0, good_until, request }, "").await.map(drop)
            }
            Self::Admin(request) => exchange.admin(request).await.map(drop),
            Self::Logins(account, actions) => {
                for action in actions {
                    let command = LoginCommand { holder: Holder::Account(account), asker: Asker::Node, action };
                    exchange.login(LoginRequest::Change(Box::new(command))).await?;
                }
                Ok(())
            }
        }
    }
}
