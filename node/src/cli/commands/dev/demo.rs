//! The demo accounts of `dev`, and its replay. Deposits use a fixed reference, so a restart does not repeat them.

use std::path::Path;

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{ApiError, Request},
    domain::types::{AccountId, Minor, Reference, Refusal},
};

use crate::{
    cli::{
        commands::replay::{replay_at, verdict},
        print,
    },
    client::{
        Client, ClientError,
        target::{ACCOUNTS_FILE, KnownAccount, Target, renew_token},
    },
    sys::files,
    tools::{
        demo::{BANKROLL, MAKER, TAKER},
        replay::run::Speed,
    },
};

/// The accounts whose tokens are printed, and their opening balance in minor units.
pub const BETTORS: [(u64, &str); 3] = [(1001, "Alice"), (1002, "Bob"), (1003, "Carol")];
const OPENING_BALANCE: Minor = Minor(100_000);

#[derive(Serialize, Deserialize)]
struct StoredAccounts {
    accounts: Vec<KnownAccount>,
}

fn reference(text: &str) -> Reference {
    Reference::new(text).expect("visible ASCII, short")
}

async fn open(client: &Client, (number, name): (u64, &str), money: Minor) -> Result<AccountId, String> {
    let account = AccountId(number);
    match client.call(Request::CreateAccount { account, name: name.into() }).await {
        Ok(_) | Err(ClientError::Api(ApiError::Refused(Refusal::AccountExists))) => {}
        Err(error) => return Err(error.to_string()),
    }
    let deposit = Request::Deposit { account, amount: money, reference: reference("dev-opening") };
    client.call(deposit).await.map_err(|e| e.to_string())?;
    Ok(account)
}

/// Creates or loads the demo accounts. Their tokens persist across restarts.
pub async fn accounts(client: &Client, data: &Path) -> Result<Vec<KnownAccount>, String> {
    let path = data.join(ACCOUNTS_FILE);
    let failed = |error: std::io::Error| format!("{} cannot be used: {error}.", path.display());
    if let Some(text) = files::read(&path).map_err(failed)? {
        let mut stored: StoredAccounts =
            serde_json::from_slice(&text).map_err(|e| format!("{} is damaged: {e}.", path.display()))?;
        for known in &mut stored.accounts {
            let Client::Http(http) = client else { break };
            let own = http.with_token(Some(&known.token)).call(Request::GetAccount { account: known.id }).await;
            // The token has been revoked.
            if matches!(own, Err(ClientError::Unauthorized(_))) {
                let token = client.issue_token(known.id).await.map_err(|e| e.to_string())?;
                renew_token(data, &known.token, &token).map_err(failed)?;
                known.token = token;
            }
        }
        return Ok(stored.accounts);
    }
    let mut accounts = Vec::new();
    for person in BETTORS {
        let id = open(client, person, OPENING_BALANCE).await?;
        let token = client.issue_token(id).await.map_err(|e| e.to_string())?;
        accounts.push(KnownAccount { id, token });
    }
    let stored = StoredAccounts { accounts };
    let text = serde_json::to_vec_pretty(&stored).map_err(|e| e.to_string())?;
    files::create(&path, &text, files::SECRET).map_err(failed)?;
    Ok(stored.accounts)
}

/// Creates the bots' accounts if they do not exist.
pub async fn bot_accounts(client: &Client) -> Result<(), String> {
    open(client, (MAKER.0, "Demo maker"), BANKROLL).await?;
    open(client, (TAKER.0, "Demo taker"), BANKROLL).await.map(drop)
}

/// Replays a recording in real time.
pub async fn replay(recording: &Path, target: &Target) -> Result<(), String> {
    let report = replay_at(target, &[recording.to_owned()], Speed::Times(1.0)).await.map_err(|e| e.to_string())?;
    print(report.to_string().trim_end())?;
    let verdict = verdict(&report);
    if report.files.iter().all(|file| file.markets == 0) {
        return verdict;
    }
    // Keep running after an imperfect replay, so that the user can inspect the markets.
    if let Err(sentence) = verdict {
        crate::server::logging::print_error(&sentence);
    }
    Ok(())
}
