//! Handlers for an account's password, keys and profile.

use super::{answer::Reply, input::Input, routes::LoginRoute};
use crate::{
    frontend::service::{Api, RequestContext},
    identity::client_certificate,
    protocol::{
        json::{
            Empty,
            logins::{AddKey, AddedKey, Login, Profile, SetPassword},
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
    let account = input.account()?;
    match route {
        LoginRoute::Show => {
            return Ok(Reply::json(200, &Login::new(context.login_of(account).await?, api.clock.now_ms())));
        }
        LoginRoute::AddKey => return Ok(Reply::json(201, &add_key(context, input).await?)),
        LoginRoute::SetPassword => {
            let SetPassword { user, password } = input.json()?;
            context.set_password(account, &user, &password).await?;
        }
        LoginRoute::Disable => context.disable_login(account).await?,
        LoginRoute::SetProfile => context.set_profile(account, input.json::<Profile>()?.into()).await?,
        LoginRoute::RevokeKey => context.remove_key(account, input.number("key")?).await?,
    }
    Ok(Reply::json(200, &Empty {}))
}

async fn add_key(context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<AddedKey, Problem> {
    let (account, AddKey { name, app_key, certificate }) = (input.account()?, input.json()?);
    match (app_key, certificate) {
        (given, None) => {
            let (key, text) = context.add_app_key(account, &name, given.as_deref()).await?;
            Ok(AddedKey { key, app_key: Some(text) })
        }
        (None, Some(pem)) => {
            let der = client_certificate::parse(pem.as_bytes())
                .map_err(|problem| Problem::invalid(format!("`certificate` {problem}.")))?;
            Ok(AddedKey { key: context.add_certificate(account, &name, &der).await?, app_key: None })
        }
        (Some(_), Some(_)) => Err(Problem::invalid("Give `app_key` or `certificate`, not both.")),
    }
}
