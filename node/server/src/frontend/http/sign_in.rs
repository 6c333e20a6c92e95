//! Handlers for logging in and out.

use std::net::IpAddr;

use serde_json::Value;
use stakehold_actors::{api::Principal, domain::customers::login::Holder};

use super::reply::{Reply, authenticated};
use crate::{
    frontend::service::{
        Api, CallError, RequestContext,
        login::{Attempt, Code, SecondFactor, Step},
    },
    protocol::{
        endpoints::{Input, sign_in::SignInRoute},
        json::{
            Empty,
            sign_in::{LogIn, LoginStep, Me, PresentFactor, RedeemCode, Redeemed},
        },
        problem::Problem,
    },
};

pub(super) async fn serve(
    api: &Api,
    route: SignInRoute,
    context: Option<&mut RequestContext<'_>>,
    input: &Input<'_>,
    address: IpAddr,
) -> Result<Reply, Problem> {
    let step = match route {
        SignInRoute::LogIn => {
            let LogIn { user, password, code, browser } = input.json()?;
            // A form sends an empty field.
            let code = code.as_deref().filter(|code| !code.trim().is_empty()).map_or(Code::Later, Code::Given);
            let idles = browser == Some(true);
            api.log_in(Attempt { user: &user, password: &password, code, certificate: None, address, idles }).await
        }
        SignInRoute::PresentFactor => {
            let PresentFactor { ticket, code, passkey, browser } = input.json()?;
            api.present_factor(&ticket, second_factor(code, passkey)?, address, browser == Some(true)).await
        }
        SignInRoute::RedeemCode => {
            let RedeemCode { code, password } = input.json()?;
            let user = api.redeem_code(&code, password.as_deref(), address).await.map_err(CallError::from)?;
            return Ok(Reply::json(200, &Redeemed { user: user.as_str().into() }));
        }
        SignInRoute::LogOut => {
            input.json::<Empty>()?;
            authenticated(context)?.log_out().await?;
            return Ok(Reply::json(200, &Empty {}));
        }
        SignInRoute::Me => return Ok(Reply::json(200, &me(authenticated(context)?).await?)),
    };
    Ok(Reply::json(200, &describe(step.map_err(CallError::from)?)))
}

/// A real credential has about twenty. Each can take a hundred times its bytes in memory while the request waits.
const PASSKEY_VALUES_MAX: usize = 64;

fn count_values(value: &Value) -> usize {
    1 + match value {
        Value::Array(items) => items.iter().map(count_values).sum(),
        Value::Object(members) => members.values().map(count_values).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => 0,
    }
}

pub(super) fn second_factor(code: Option<String>, passkey: Option<Value>) -> Result<SecondFactor, Problem> {
    match (code, passkey) {
        (Some(code), None) => Ok(SecondFactor::Code(code)),
        (None, Some(response)) if count_values(&response) > PASSKEY_VALUES_MAX => Err(Problem::invalid(format!(
            "`passkey` has more than {PASSKEY_VALUES_MAX} values; send the credential's JSON form, with base64url text."
        ))),
        (None, Some(response)) => Ok(SecondFactor::Passkey(response)),
        _ => Err(Problem::invalid("Give either `code` or `passkey`.")),
    }
}

fn describe(step: Step) -> LoginStep {
    let none = LoginStep::default();
    match step {
        Step::Session { holder: Holder::Account(id), token } => {
            LoginStep { token: Some(token), account: Some(id.0), ..none }
        }
        Step::Session { holder: Holder::Staff(id), token } => {
            LoginStep { token: Some(token), staff: Some(id.0), ..none }
        }
        Step::FactorDue { ticket, kinds, passkey } => {
            LoginStep { ticket: Some(ticket), factors: Some(kinds), passkey, ..none }
        }
    }
}

async fn me(context: &mut RequestContext<'_>) -> Result<Me, CallError> {
    let caller = context.caller();
    let mut me = Me { scopes: caller.scopes(), fresh_until: caller.fresh_until(), ..Me::default() };
    match caller.principal() {
        Principal::Operator => {}
        Principal::Account(account) => me.account = Some(account.0),
        Principal::Staff { staff, roles } => (me.staff, me.roles) = (Some(staff.0), roles.list()),
    }
    if context.session().is_some() {
        let login = context.login().await?;
        me.user = login.user.map(|user| user.as_str().into());
        if me.staff.is_some() {
            (me.roles, me.needs_factor) = (login.roles.list(), login.factors.is_empty());
        }
    }
    Ok(me)
}
