//! `ctl keys`: an account's API keys.

use clap::{Args, Subcommand};
use stakehold_actors::domain::{customers::keys::Scope, types::AccountId};

use super::{Output, Session, parse, show};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::{
            Empty,
            logins::{AddKey, LoginKey},
            word,
        },
    },
};

#[derive(Debug, Subcommand)]
pub enum KeysCommand {
    /// List the keys and certificates.
    List(Owner),
    /// Create an API key. It is shown only once.
    #[command(after_help = "Example:\n  stakehold ctl keys create bot --scope read,trade --network 192.0.2.0/24")]
    Create {
        /// A label for the key.
        name: String,
        /// What it may do: read, trade or withdraw, with commas.
        #[arg(long, required = true, value_delimiter = ',', value_parser = parse::scope)]
        scope: Vec<Scope>,
        /// The addresses or networks that may use it, with commas. By default all may.
        #[arg(long, value_delimiter = ',')]
        network: Vec<String>,
        /// When it ends, such as 2030-06-01. By default it does not.
        #[arg(long, value_name = "TIME", value_parser = parse::bound)]
        expires: Option<u64>,
        #[command(flatten)]
        owner: Owner,
    },
    /// Let an API key work again that a recovery of the password has suspended.
    Confirm {
        /// Its number in the list.
        key: u32,
        #[command(flatten)]
        owner: Owner,
    },
    /// Revoke a key or a certificate.
    Revoke {
        /// Its number in the list.
        key: u32,
        #[command(flatten)]
        owner: Owner,
    },
}

#[derive(Debug, Args)]
pub struct Owner {
    /// The account's number. Defaults to the token's account.
    #[arg(long, value_parser = parse::account)]
    account: Option<AccountId>,
}

pub async fn run(session: &Session<'_>, command: KeysCommand) -> Result<Output, ClientError> {
    let account = |owner: Owner| session.account(owner.account, "--account");
    match command {
        KeysCommand::List(owner) => {
            let found = session.client.send(endpoints::logins::KEYS.at(account(owner)?)).await?;
            Ok(Output::with_body(table(&found.keys), &found))
        }
        KeysCommand::Create { name, scope, network, expires, owner } => {
            let body = AddKey { name, scopes: Some(scope), networks: Some(network), expires, ..AddKey::default() };
            let added = session.writer().send(endpoints::logins::ADD_KEY.at(account(owner)?).with(&body)).await?;
            let token = added.token.as_deref().unwrap_or_default();
            Ok(Output::with_body(format!("API key {}, shown this once:\n  {token}", added.key), &added))
        }
        KeysCommand::Confirm { key, owner } => {
            let request = endpoints::logins::CONFIRM_KEY.at((account(owner)?, key.into()));
            let done = session.writer().send(request.with(&Empty {})).await?;
            Ok(Output::with_body(format!("Confirmed key {key}."), &done))
        }
        KeysCommand::Revoke { key, owner } => {
            let done = session.writer().send(endpoints::logins::REVOKE_KEY.at((account(owner)?, key.into()))).await?;
            Ok(Output::with_body(format!("Revoked key {key}."), &done))
        }
    }
}

pub(super) fn table(keys: &[LoginKey]) -> String {
    let mut table = show::table(&["Key", "Kind", "Created", "Name", "Scopes", "Networks", "Expires"], &["Key"]);
    for key in keys {
        table.add_row([
            key.key.to_string(),
            word(key.kind),
            show::time(key.created),
            show::name(&key.name),
            show::words(&key.scopes),
            show::name(&key.networks.join(", ")),
            if key.suspended { "suspended".into() } else { key.expires.map(show::time).unwrap_or_default() },
        ]);
    }
    show::rows(&table, "keys")
}
