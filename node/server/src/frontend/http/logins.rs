//! Handlers for a login's password, second factors, sessions, keys and profile.

use stakehold_actors::domain::customers::keys::{Grant, Scope};

use super::{reply::Reply, sign_in::second_factor};
use crate::{
    config::access,
    frontend::service::{Api, RequestContext, login::Offer},
    identity::client_certificate,
    protocol::{
        endpoints::{Input, logins::LoginRoute},
        json::{
            Empty, all,
            factors::{AddedFactor, BeginEnrolment, ConfirmEnrolment, Enrolment, LoginFactors, RecoveryCodes},
            logins::{AddKey, AddedKey, Login, LoginKeys, LoginSessions, Profile, SetPassword},
        },
        problem::Problem,
    },
};

pub(super) async fn serve(
    api: &Api,
    route: LoginRoute,
    context: &mut RequestContext<'_>,
    input: &Input<'_>,
) -> Result<Reply, Problem> {
    let (holder, now) = (input.holder()?, api.clock.now_ms());
    let done = |()| Reply::json(200, &Empty {});
    Ok(match route {
        LoginRoute::Show => Reply::json(200, &Login::new(context.login_of(holder).await?, now)),
        LoginRoute::Keys => Reply::json(200, &LoginKeys { keys: all(context.login_of(holder).await?.keys) }),
        LoginRoute::Factors => Reply::json(200, &LoginFactors::from(context.login_of(holder).await?)),
        LoginRoute::Sessions => {
            Reply::json(200, &LoginSessions::new(&context.login_of(holder).await?, now, context.session()))
        }
        LoginRoute::AddKey => Reply::json(201, &add_key(context, input).await?),
        LoginRoute::SetPassword => {
            let SetPassword { user, password } = input.json()?;
            done(context.set_password(holder, &user, &password).await?)
        }
        LoginRoute::Disable => done(context.disable_login(input.account()?).await?),
        LoginRoute::SetProfile => done(context.set_profile(input.account()?, input.json::<Profile>()?.into()).await?),
        LoginRoute::RevokeKey => done(context.remove_key(input.account()?, input.number("key")?).await?),
        LoginRoute::ConfirmKey => {
            input.json::<Empty>()?;
            done(context.confirm_key(input.account()?, input.number("key")?).await?)
        }
        LoginRoute::EndSessions => done(context.end_sessions(holder, input.number("session").ok()).await?),
        LoginRoute::RemoveFactor => done(context.remove_factor(holder, input.number("factor")?).await?),
        LoginRoute::BeginEnrolment => {
            let enrolment = match context.begin_enrolment(holder, input.json::<BeginEnrolment>()?.kind).await? {
                Offer::Totp { secret, uri } => Enrolment::of_totp(secret, uri),
                Offer::Passkey(options) => Enrolment { passkey: Some(options), ..Enrolment::default() },
            };
            Reply::json(200, &enrolment)
        }
        LoginRoute::ConfirmEnrolment => {
            let ConfirmEnrolment { name, code, passkey } = input.json()?;
            let given = second_factor(code, passkey)?;
            let (factor, recovery_codes) = context.confirm_enrolment(holder, name.as_deref(), given).await?;
            Reply::json(201, &AddedFactor { factor, recovery_codes })
        }
        LoginRoute::RenewRecoveryCodes => {
            input.json::<Empty>()?;
            Reply::json(201, &RecoveryCodes { recovery_codes: context.renew_recovery_codes(holder).await? })
        }
    })
}

pub(super) fn grant(scopes: Vec<Scope>, networks: Option<Vec<String>>, expires: Option<u64>) -> Result<Grant, Problem> {
    let parse = |text: &String| access::network(text).map(|network| (network.addr(), network.prefix_len()));
    let networks = networks.iter().flatten().map(parse).collect::<Option<_>>();
    let networks =
        networks.ok_or_else(|| Problem::invalid("`networks` lists addresses or networks, such as 192.0.2.0/24."))?;
    Ok(Grant { scopes, networks, expires })
}

async fn add_key(context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<AddedKey, Problem> {
    let (account, AddKey { name, app_key, certificate, scopes, networks, expires }) = (input.account()?, input.json()?);
    if scopes.is_none() && (networks.is_some() || expires.is_some()) {
        return Err(Problem::invalid("`networks` and `expires` belong to an API key; give `scopes` too."));
    }
    match (app_key, certificate, scopes) {
        (given, None, None) => {
            let (key, text) = context.add_app_key(account, &name, given.as_deref()).await?;
            Ok(AddedKey { key, app_key: Some(text), token: None })
        }
        (None, Some(pem), None) => {
            let der = client_certificate::parse(pem.as_bytes())
                .map_err(|problem| Problem::invalid(format!("`certificate` {problem}.")))?;
            Ok(AddedKey { key: context.add_certificate(account, &name, &der).await?, app_key: None, token: None })
        }
        (None, None, Some(scopes)) => {
            let (key, token) = context.add_api_key(account, &name, grant(scopes, networks, expires)?).await?;
            Ok(AddedKey { key, app_key: None, token: Some(token) })
        }
        _ => Err(Problem::invalid("Give only one of `app_key`, `certificate` and `scopes`.")),
    }
}
