//! The commands of `ctl accounts` for passwords, application keys, client certificates and profiles.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::json;
use stakehold_actors::{api::ApiError, domain::types::AccountId};

use super::{
    Output, Session, keys, parse,
    secrets::{self, file_error, read},
    show,
};
use crate::{
    client::ClientError,
    identity::client_certificate,
    protocol::json::logins::{Login, Profile},
    sys::files,
    tools::logins::LoginClient,
};

#[derive(Debug, Subcommand)]
pub enum LoginCommand {
    /// Show an account's user name, standing, keys and sessions.
    Login {
        #[command(flatten)]
        of: Holder,
        /// Remove the password, factors, keys and sessions.
        #[arg(long)]
        disable: bool,
        /// Revoke the application key or certificate with this number.
        #[arg(long, value_name = "KEY", conflicts_with = "disable")]
        revoke: Option<u32>,
    },
    /// Set an account's user name and password. This ends its sessions and any lock-out.
    #[command(after_help = "Example:\n  stakehold ctl accounts password 1001 --user bot-1 --file password.txt")]
    Password {
        #[command(flatten)]
        of: Holder,
        /// The name to log in with. Defaults to the present one.
        #[arg(long)]
        user: Option<String>,
        /// A file with the password, or - for standard input. By default a password is generated and shown once.
        #[arg(long)]
        file: Option<PathBuf>,
    },
    /// Issue an application key. The key is shown only once.
    Key {
        #[command(flatten)]
        of: Holder,
        /// A label for the key.
        #[arg(long, default_value = "default")]
        name: String,
        /// Register a key that a program already has.
        #[arg(long, value_name = "KEY")]
        import: Option<String>,
    },
    /// Issue a client certificate, or register an existing one.
    #[command(after_help = "Example:\n  stakehold ctl accounts certificate 1001 --out certs")]
    Certificate {
        #[command(flatten)]
        of: Holder,
        /// A label for the certificate.
        #[arg(long, default_value = "default")]
        name: String,
        /// The directory for the new client.crt and client.key.
        #[arg(long, value_name = "DIR", default_value = ".")]
        out: PathBuf,
        /// Register this certificate, in PEM or DER. A private key in the file is not sent.
        #[arg(long, value_name = "FILE", conflicts_with = "out")]
        import: Option<PathBuf>,
    },
    /// Describe an account's holder. An omitted field keeps its value, and an empty one is removed.
    Profile(ProfileArgs),
}

#[derive(Debug, Args)]
pub struct Holder {
    /// The account's number.
    #[arg(value_parser = parse::account)]
    pub(super) account: AccountId,
}

#[derive(Debug, Args)]
pub struct ProfileArgs {
    #[command(flatten)]
    of: Holder,
    /// The holder's first name.
    #[arg(long)]
    first_name: Option<String>,
    /// The holder's last name.
    #[arg(long)]
    last_name: Option<String>,
    /// Two letters, such as GB.
    #[arg(long)]
    country: Option<String>,
    /// A language, such as en.
    #[arg(long)]
    locale: Option<String>,
    /// A time zone, such as Europe/London.
    #[arg(long)]
    timezone: Option<String>,
}

pub async fn run(session: &Session<'_>, command: LoginCommand) -> Result<Output, ClientError> {
    let writer = |of: &Holder| LoginClient { client: session.writer(), account: of.account };
    match command {
        LoginCommand::Login { of, disable, revoke } => {
            if disable {
                writer(&of).disable().await?;
            } else if let Some(key) = revoke {
                writer(&of).revoke_key(key).await?;
            }
            Ok(describe(&LoginClient { client: &session.client, account: of.account }.show().await?))
        }
        LoginCommand::Password { of, user, file } => set_password(session, &writer(&of), user, file).await,
        LoginCommand::Key { of, name, import } => {
            let added = writer(&of).add_app_key(&name, import).await?;
            let key = added.app_key.as_deref().unwrap_or_default();
            Ok(Output::with_body(format!("Application key {}, shown this once:\n  {key}", added.key), &added))
        }
        LoginCommand::Certificate { of, name, import: Some(path), .. } => {
            let der = client_certificate::parse(&read(&path)?).map_err(|problem| file_error(&path, problem))?;
            let added = writer(&of).add_certificate(&name, &client_certificate::to_pem(&der)).await?;
            Ok(Output::with_body(format!("Registered the certificate as key {}.", added.key), &added))
        }
        LoginCommand::Certificate { of, name, out, import: None } => issue_certificate(&writer(&of), &name, &out).await,
        LoginCommand::Profile(args) => set_profile(&writer(&args.of), args).await,
    }
}

async fn set_password(
    session: &Session<'_>,
    login: &LoginClient<'_>,
    user: Option<String>,
    file: Option<PathBuf>,
) -> Result<Output, ClientError> {
    let password = match &file {
        Some(path) => secrets::password_in(path)?,
        None => format!("{:016x}{:016x}", session.entropy.next_u64(), session.entropy.next_u64()),
    };
    let user = user.or(login.show().await?.user);
    let user = user.ok_or_else(|| ClientError::Setup("The account has no user name; give one with --user.".into()))?;
    login.set_password(&user, &password).await?;
    let (user, generated) = (user.trim(), file.is_none().then_some(password));
    let text = match &generated {
        Some(password) => format!("The password of {user}, shown this once:\n  {password}"),
        None => format!("Set the password of {user}."),
    };
    Ok(Output::with_body(text, &json!({"user": user, "password": generated})))
}

async fn issue_certificate(login: &LoginClient<'_>, name: &str, directory: &Path) -> Result<Output, ClientError> {
    let issued = login.generate_certificate()?;
    let (certificate, key) = (directory.join("client.crt"), directory.join("client.key"));
    let mut created = Vec::new();
    let outcome = async {
        for (path, text) in [(&key, &issued.key_pem), (&certificate, &issued.cert_pem)] {
            std::fs::create_dir_all(directory)
                .and_then(|()| files::create(path, text.as_bytes(), files::SECRET))
                .map_err(|error| file_error(path, &format!("cannot be created: {error}")))?;
            created.push(path);
        }
        login.add_certificate(name, &issued.cert_pem).await
    };
    let outcome = outcome.await;
    // After an unknown outcome, the certificate may be registered.
    if !matches!(outcome, Ok(_) | Err(ClientError::Api(ApiError::Unknown))) {
        created.iter().for_each(|path| drop(files::remove(path)));
    }
    let id = outcome?.key;
    let [certificate, key] = [certificate, key].map(|path| path.display().to_string());
    let text = format!("Wrote {certificate} and {key}, and registered the certificate as key {id}.");
    Ok(Output::with_body(text, &json!({"key": id, "certificate": certificate, "private_key": key})))
}

async fn set_profile(login: &LoginClient<'_>, new: ProfileArgs) -> Result<Output, ClientError> {
    let old = login.show().await?.profile;
    let merge = |new: Option<String>, old| new.or(old).filter(|text| !text.is_empty());
    let profile = Profile {
        first_name: merge(new.first_name, old.first_name),
        last_name: merge(new.last_name, old.last_name),
        country: merge(new.country, old.country),
        locale: merge(new.locale, old.locale),
        timezone: merge(new.timezone, old.timezone),
    };
    login.set_profile(profile).await?;
    Ok(describe(&login.show().await?))
}

fn describe(login: &Login) -> Output {
    let Profile { first_name, last_name, country, locale, timezone } = login.profile.clone();
    let facts = [
        ("User", login.user.clone().or(Some("none; the account has no password".into()))),
        ("Standing", Some(login.standing.name().into())),
        ("Withdrawals held until", login.withdrawals_held_until.map(show::time)),
        ("Second factors", Some(login.factors.to_string())),
        ("Sessions", Some(login.sessions.to_string())),
        ("Locked until", login.locked_until.map(show::time)),
        ("First name", first_name),
        ("Last name", last_name),
        ("Country", country),
        ("Locale", locale),
        ("Time zone", timezone),
    ];
    let facts = show::facts(&show::known(facts.map(|(label, value)| (label, value.as_deref().map(show::name)))));
    Output::with_body(format!("{}\n\n{}", facts.trim_end(), keys::table(&login.keys)), login)
}
