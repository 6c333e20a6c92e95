//! `ctl login`, `ctl logout` and `ctl whoami`.

use std::path::PathBuf;

use clap::Args;
use stakehold_actors::domain::types::Roles;

use super::{Output, Session, secrets, show};
use crate::{
    client::{ClientError, HttpClient},
    protocol::{
        endpoints,
        json::{
            Empty,
            sign_in::{LogIn, LoginStep, PresentFactor, RedeemCode, Redeemed},
        },
        problem::NEEDS_FACTOR,
    },
};

const PASSWORD_FLAG: &str = "--password-file";

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  export STAKEHOLD_TOKEN=$(stakehold ctl login trader-1)
  export STAKEHOLD_TOKEN=$(stakehold ctl login --reset-code sh_reset_...)")]
pub struct LoginArgs {
    /// The user name.
    #[arg(required_unless_present = "reset_code", conflicts_with = "reset_code")]
    user: Option<String>,
    /// A file with the password, or - for standard input. By default it is asked for.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// A TOTP or recovery code. By default it is asked for, if the login has a second factor.
    #[arg(long)]
    code: Option<String>,
    /// First set the password with this one-time code.
    #[arg(long, value_name = "CODE")]
    reset_code: Option<String>,
}

pub async fn log_in(session: &Session<'_>, args: LoginArgs) -> Result<Output, ClientError> {
    let client = session.client.with_token(None);
    let password = match (&args.password_file, &args.reset_code) {
        (Some(path), _) => secrets::password_in(path)?,
        (None, Some(_)) => new_password()?,
        (None, None) => secrets::ask("Password", PASSWORD_FLAG)?,
    };
    let user = match args.reset_code {
        Some(code) => {
            let body = RedeemCode { code, password: Some(password.clone()) };
            let Redeemed { user } = client.send(endpoints::sign_in::REDEEM_CODE.with(&body)).await?;
            session.note(&format!("Set the password of {user}."));
            user
        }
        None => args.user.unwrap_or_default(),
    };
    let body = LogIn { user, password, code: args.code, browser: None };
    let step = complete(&client, client.send(endpoints::sign_in::LOG_IN.with(&body)).await?).await?;
    let token = step.token.clone().unwrap_or_default();
    if client.with_token(Some(&token)).send(endpoints::sign_in::ME).await.is_ok_and(|me| me.needs_factor) {
        session.note(NEEDS_FACTOR);
    }
    Ok(Output::with_body(token, &step))
}

fn new_password() -> Result<String, ClientError> {
    let password = secrets::ask("New password", PASSWORD_FLAG)?;
    if secrets::ask("Repeat it", PASSWORD_FLAG)? != password {
        return Err(ClientError::Setup("The two passwords differ.".into()));
    }
    Ok(password)
}

async fn complete(client: &HttpClient, step: LoginStep) -> Result<LoginStep, ClientError> {
    let Some(ticket) = step.ticket else { return Ok(step) };
    let code = Some(secrets::ask("Code", "--code, since this login has a second factor")?);
    client
        .send(endpoints::sign_in::PRESENT_FACTOR.with(&PresentFactor { ticket, code, passkey: None, browser: None }))
        .await
}

pub async fn log_out(session: &Session<'_>) -> Result<Output, ClientError> {
    let done = session.writer().send(endpoints::sign_in::LOG_OUT.with(&Empty {})).await?;
    Ok(Output::with_body("The session has ended.".into(), &done))
}

pub async fn whoami(session: &Session<'_>) -> Result<Output, ClientError> {
    let me = session.client.send(endpoints::sign_in::ME).await?;
    let caller = match (me.account, me.staff) {
        (Some(account), _) => format!("account {account}"),
        (_, Some(staff)) => format!("staff {staff}"),
        (None, None) => "the operator".into(),
    };
    let roles = match me.needs_factor {
        true => "none until you add a second factor".into(),
        false => Roles::from_iter(me.roles.iter().copied()).to_string(),
    };
    let facts = show::known([
        ("Caller", Some(caller)),
        ("User", me.user.as_deref().map(show::name)),
        ("Roles", me.staff.map(|_| roles)),
        ("Scopes", me.scopes.as_deref().map(show::words)),
        ("Fresh until", me.fresh_until.map(show::time)),
    ]);
    Ok(Output::with_body(show::facts(&facts), &me))
}
