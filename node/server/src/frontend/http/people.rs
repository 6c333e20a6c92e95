//! Handlers for the person behind an account.

use stakehold_actors::{
    api::{ApiError, Request, Response, payments::PaymentRequest},
    domain::{
        command::AdminCommand, containers::paging::ROWS_MAX, customers::login::Holder, payments::PaymentQuery,
        types::AccountId,
    },
};

use super::{activity, call, reply::Reply};
use crate::{
    frontend::service::{Api, CallError, RequestContext},
    protocol::{
        endpoints::{Input, site::PersonRoute},
        json::{
            Empty, all,
            logins::{Login, LoginSessions},
            people::{
                FindAccount, FoundAccount, PendingIdentities, PendingIdentity, Person, PersonalData, SetIdentity,
            },
        },
        problem::Problem,
    },
};

const PAYMENT_PAGES_MAX: usize = 10;

pub(super) async fn serve(
    api: &Api,
    route: PersonRoute,
    context: &mut RequestContext<'_>,
    input: &Input<'_>,
    request_id: &str,
) -> Result<Reply, Problem> {
    Ok(match route {
        PersonRoute::Show => Reply::json(200, &Person::from(context.person_of(input.account()?).await?)),
        PersonRoute::AskForCheck => {
            input.json::<Empty>()?;
            let check_url = context.ask_for_check(input.account()?).await?;
            Reply::json(200, &Person { check_url, ..context.person_of(input.account()?).await?.into() })
        }
        PersonRoute::SetIdentity => {
            let (account, SetIdentity { identity, required_for }) = (input.account()?, input.json()?);
            let gates = required_for.map(FromIterator::from_iter);
            match context.administer(AdminCommand::SetIdentity { account, identity, gates, check: None }).await {
                Err(CallError::Api(ApiError::ApprovalRequired { approval })) => {
                    call::approval_required(approval, None, request_id)
                }
                outcome => outcome.map(|()| Reply::json(200, &Empty {}))?,
            }
        }
        PersonRoute::Pending => {
            let (pending, complete) = context.pending_identities().await?;
            let accounts = pending.into_iter().map(|(since, account)| PendingIdentity { account: account.0, since });
            Reply::json(200, &PendingIdentities { accounts: accounts.collect(), complete })
        }
        PersonRoute::Find => {
            let account = context.account_of(&input.json::<FindAccount>()?.user).await?;
            Reply::json(200, &FoundAccount { account: account.map(|account| account.0) })
        }
        PersonRoute::Export => Reply::json(200, &export(context, input.account()?, api.clock.now_ms()).await?),
        PersonRoute::Activity => Reply::json(200, &activity::page(context, input).await?),
    })
}

async fn export(context: &mut RequestContext<'_>, account: AccountId, now: u64) -> Result<PersonalData, Problem> {
    let (person, login) = (context.person_of(account).await?.into(), context.login_of(Holder::Account(account)).await?);
    let wallet = context.call(Request::GetAccount { account }).await?.0;
    let (Response::Account(wallet), Response::Protection(protection)) =
        (wallet, context.call(Request::GetProtection { account }).await?.0)
    else {
        return Err(ApiError::Unavailable.into());
    };
    let (mut payments, mut before) = (Vec::new(), None);
    for _ in 0..PAYMENT_PAGES_MAX {
        let query = PaymentQuery { account: Some(account), status: None, before, limit: ROWS_MAX };
        let Response::Payments(page) = context.call(Request::Payment(PaymentRequest::List(query))).await?.0 else {
            break;
        };
        payments.extend(page.items);
        before = page.next;
        if before.is_none() {
            break;
        }
    }
    let (sessions, payments) = (LoginSessions::new(&login, now, context.session()), all(payments));
    let (account, protection) = (wallet.into(), protection.into());
    Ok(PersonalData { person, account, login: Login::new(login, now), sessions, protection, payments })
}
