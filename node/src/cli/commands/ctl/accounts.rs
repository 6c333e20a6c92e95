//! `ctl accounts`.

use clap::{Subcommand, builder::NonEmptyStringValueParser};
use stakehold_actors::{
    api::{AccountSummary, AccountView, Details, Principal, Request, Response, StatementLine},
    domain::types::{AccountId, Minor, Reference},
};

use super::{
    Failure, Output, Session, TOKENS_KEPT, TOKENS_REVOKED, cleared, logins, parse, people, protection, show, standing,
    unexpected,
};
use crate::{
    client::{ClientError, target::renew_token},
    protocol::{bounds::ACCOUNTS_MAX, json::accounts::IssuedToken, rule_texts::DISCOUNT},
};

#[derive(Debug, Subcommand)]
pub enum AccountsCommand {
    /// Create an account and print its token. The token is shown only once.
    #[command(after_help = "Example:\n  stakehold ctl accounts create --name Ada --deposit 100.00")]
    Create {
        /// The account holder's name.
        #[arg(long, value_parser = NonEmptyStringValueParser::new())]
        name: String,
        /// The account's number. By default the server chooses one.
        #[arg(long, value_parser = parse::account)]
        id: Option<AccountId>,
        /// Initial deposit.
        #[arg(long, value_name = "AMOUNT", value_parser = parse::positive, allow_negative_numbers = true)]
        deposit: Option<Minor>,
    },
    /// List all accounts, ordered by number.
    List,
    /// Show an account and its wallet.
    Show {
        /// The account's number. Defaults to the token's account.
        #[arg(value_parser = parse::account)]
        account: Option<AccountId>,
    },
    /// Deposit money into a wallet.
    #[command(after_help = "Example:\n  stakehold ctl accounts deposit 1000000001 100.00")]
    Deposit {
        /// The account's number.
        #[arg(value_parser = parse::account)]
        account: AccountId,
        /// The amount, such as 100.00.
        #[arg(value_parser = parse::positive, allow_negative_numbers = true)]
        amount: Minor,
        /// Idempotency key: a retry with the same reference takes effect only once.
        #[arg(long, value_parser = parse::reference)]
        reference: Option<Reference>,
    },
    /// Withdraw money from a wallet.
    Withdraw {
        /// The account's number.
        #[arg(value_parser = parse::account)]
        account: AccountId,
        /// The amount, such as 100.00.
        #[arg(value_parser = parse::positive, allow_negative_numbers = true)]
        amount: Minor,
        /// Idempotency key: a retry with the same reference takes effect only once.
        #[arg(long, value_parser = parse::reference)]
        reference: Option<Reference>,
    },
    /// Limit an account's total exposure across all markets.
    #[command(after_help = "Examples:\n  stakehold ctl accounts cap 1000000001 500.00\n  \
                            stakehold ctl accounts cap 1000000001 --lift")]
    Cap {
        /// The account's number.
        #[arg(value_parser = parse::account)]
        account: AccountId,
        /// The limit, such as 500.00.
        #[arg(value_parser = parse::amount, required_unless_present = "lift")]
        cap: Option<Minor>,
        /// Remove the limit.
        #[arg(long, conflicts_with = "cap")]
        lift: bool,
        /// Idempotency key: a retry with the same reference takes effect only once.
        #[arg(long, value_parser = parse::reference)]
        reference: Option<Reference>,
    },
    /// Set an account's commission discount.
    #[command(after_help = format!("{DISCOUNT}\n\n\
                            Example:\n  stakehold ctl accounts discount 1000000001 25     (a quarter off)"))]
    Discount {
        /// The account's number.
        #[arg(value_parser = parse::account)]
        account: AccountId,
        /// Percentage of the commission to waive, from 0 to 100.
        #[arg(value_name = "PER CENT", value_parser = parse::basis_points)]
        discount: u32,
        /// Idempotency key: a retry with the same reference takes effect only once.
        #[arg(long, value_parser = parse::reference)]
        reference: Option<Reference>,
    },
    /// Issue another token for an account. The token is shown only once.
    #[command(after_help = "Example, to replace a leaked token:\n  stakehold ctl accounts token 1000000001 --only")]
    Token {
        /// The account's number.
        #[arg(value_parser = parse::account)]
        account: AccountId,
        /// Revoke all of the account's earlier tokens, and remove its password and keys.
        #[arg(long)]
        only: bool,
    },
    /// List an account's net and commission in settled markets, newest first.
    Cleared(cleared::ClearedArgs),
    /// Show a wallet's transactions, newest first. The whole history is available.
    Statement {
        /// The account's number. Defaults to the token's account.
        #[arg(value_parser = parse::account)]
        account: Option<AccountId>,
        /// Maximum number of lines.
        #[arg(long, default_value_t = 20)]
        limit: u32,
        /// Show only lines numbered below this one.
        #[arg(long)]
        before: Option<u64>,
    },
    #[command(flatten)]
    Login(logins::LoginCommand),
    #[command(flatten)]
    Standing(standing::StandingCommand),
    #[command(flatten)]
    Protection(protection::ProtectionCommand),
    #[command(flatten)]
    People(people::PeopleCommand),
}

pub async fn run(session: &Session<'_>, command: AccountsCommand) -> Result<Output, ClientError> {
    match command {
        AccountsCommand::Create { name, id, deposit } => create(session, name, id, deposit).await,
        AccountsCommand::Protection(command) => protection::run(session, command).await,
        AccountsCommand::People(command) => people::run(session, command).await,
        AccountsCommand::List => list(session).await,
        AccountsCommand::Show { account } => {
            let account = session.account(account, "stakehold ctl accounts show ACCOUNT")?;
            show(session, Request::GetAccount { account }).await
        }
        // clap requires a cap or --lift, so `None` means --lift.
        AccountsCommand::Cap { account, cap, lift: _, reference } => {
            let reference = session.reference(reference);
            show(session, Request::SetAccountCap { account, cap, reference }).await
        }
        AccountsCommand::Discount { account, discount, reference } => {
            let reference = session.reference(reference);
            show(session, Request::SetAccountDiscount { account, discount_bp: discount, reference }).await
        }
        AccountsCommand::Deposit { account, amount, reference } => {
            let reference = session.reference(reference);
            transfer(session, Request::Deposit { account, amount, reference }, "Paid in").await
        }
        AccountsCommand::Withdraw { account, amount, reference } => {
            let reference = session.reference(reference);
            // A customer's withdrawal may still have to be paid.
            let verb = if matches!(session.principal, Some(Principal::Account(_))) { "Withdrew" } else { "Paid out" };
            transfer(session, Request::Withdraw { account, amount, reference }, verb).await
        }
        AccountsCommand::Cleared(args) => cleared::run(session, args).await,
        AccountsCommand::Login(command) => logins::run(session, command).await,
        AccountsCommand::Standing(command) => standing::run(session, command).await,
        AccountsCommand::Token { account, only } => token(session, account, only).await,
        AccountsCommand::Statement { account, limit, before } => {
            let account = session.account(account, "stakehold ctl accounts statement ACCOUNT")?;
            let (response, details) = session.call_detailed(Request::Statement { account, before, limit }).await?;
            let Response::Statement { lines } = &response else { return Err(unexpected(&response)) };
            Ok(Output::detailed(statement(account, before, lines, &details), response, details))
        }
    }
}

async fn create(
    session: &Session<'_>,
    name: String,
    id: Option<AccountId>,
    deposit: Option<Minor>,
) -> Result<Output, ClientError> {
    let created = session.writer().create_account(id, name).await?;
    let mut text = format!("Created account {} for {}.\n\n", created.account, show::name(&created.name));
    text += &format!("Its token, shown this once:\n  {}\n", created.token);
    let (mut json, mut failed) = (serde_json::json!(created), false);
    if let Some(amount) = deposit {
        match first_deposit(session, created.account, amount).await {
            Ok(()) => text += &format!("\nPaid in {amount}.\n"),
            Err(failure) => {
                text += &format!("\nThe deposit is not confirmed: {}\n", failure.text());
                json["error"] = serde_json::json!(failure);
                failed = true;
            }
        }
    }
    Ok(Output { text, json: json.to_string(), failed })
}

/// Retried with `accounts deposit`, because repeating `accounts create` would create another account.
#[expect(clippy::result_large_err, reason = "a command fails once")]
async fn first_deposit(session: &Session<'_>, account: AccountId, amount: Minor) -> Result<(), Failure> {
    let reference = session.reference(None);
    let deposit = session.invocation.with_command(&["accounts", "deposit", &account.to_string(), &amount.to_string()]);
    let retry = deposit.retry(&session.urls, reference.clone());
    let outcome = session.writer().call(Request::Deposit { account, amount, reference }).await;
    outcome.map(drop).map_err(|error| Failure::advise(&error, &session.writes(), Some(retry)))
}

/// Revoking before printing is safe: if the output is lost, the operator can issue another token.
async fn token(session: &Session<'_>, account: AccountId, only: bool) -> Result<Output, ClientError> {
    let mut old = session.accounts.iter().find(|known| only && known.id == account);
    // The files of `dev` may belong to an earlier cluster at the same address.
    if let Some(known) = old
        && session.client.with_token(Some(&known.token)).call(Request::GetAccount { account }).await.is_err()
    {
        old = None;
    }
    if only {
        session.writer().revoke_tokens(Some(account)).await?;
    }
    let token = session.writer().issue_token(account).await?;
    let mut others = String::from(if only { TOKENS_REVOKED } else { TOKENS_KEPT });
    if let Some(old) = old {
        let data = session.data.display();
        match renew_token(session.data, &old.token, &token) {
            Ok(true) => others += &format!("\n{data} has the new one."),
            Ok(false) => {}
            Err(error) => {
                others += &format!("\nWhat {data} has could not be changed ({error}); put the new one there.");
            }
        }
    }
    let issued = IssuedToken { account, token: token.clone() };
    let output = Output::token(&format!("account {account}"), &issued, &token, &others);
    (session.tell)(&output).map_err(ClientError::Setup)?;
    Ok(Output { text: String::new(), json: String::new(), failed: false })
}

/// Fetches all accounts, one page at a time.
async fn list(session: &Session<'_>) -> Result<Output, ClientError> {
    let mut accounts: Vec<AccountSummary> = Vec::new();
    loop {
        let after = accounts.last().map(|last| last.account);
        let page = match session.call(Request::ListAccounts { after, limit: ACCOUNTS_MAX }).await? {
            Response::Accounts(page) => page,
            other => return Err(unexpected(&other)),
        };
        let is_last = page.len() < ACCOUNTS_MAX as usize;
        accounts.extend(page);
        if is_last {
            return Ok(Output::new(accounts_table(&accounts), Response::Accounts(accounts)));
        }
    }
}

/// Sends a request that returns an account, and formats the account.
async fn show(session: &Session<'_>, request: Request) -> Result<Output, ClientError> {
    match session.call(request).await? {
        Response::Account(view) => Ok(Output::new(wallet(&view), Response::Account(view))),
        other => Err(unexpected(&other)),
    }
}

async fn transfer(session: &Session<'_>, request: Request, verb: &str) -> Result<Output, ClientError> {
    match session.call(request).await? {
        Response::Wallet(receipt) => {
            let text = format!(
                "{verb} {} (reference {}); account {} has {} available.",
                receipt.amount, receipt.reference, receipt.account, receipt.available
            );
            Ok(Output::new(text, Response::Wallet(receipt)))
        }
        other => Err(unexpected(&other)),
    }
}

fn accounts_table(accounts: &[AccountSummary]) -> String {
    if accounts.is_empty() {
        return "There are no accounts yet; `stakehold ctl accounts create` makes one.".into();
    }
    let header = ["Account", "Name", "Available", "In markets", "Owed"];
    let mut table = show::table(&header, &["Account", "Available", "In markets", "Owed"]);
    for AccountSummary { account, name, available, in_markets, owed } in accounts {
        table.add_row(vec![
            account.to_string().into(),
            show::short_name(name).into(),
            show::money(*available),
            show::money(*in_markets),
            show::money(*owed),
        ]);
    }
    table.to_string()
}

fn wallet(view: &AccountView) -> String {
    let markets: Vec<String> = view.markets.iter().map(ToString::to_string).collect();
    let mut facts = vec![
        ("Account", view.account.to_string()),
        ("Name", show::name(&view.name)),
        ("Available", view.available.to_string()),
        ("In markets", view.in_markets.to_string()),
        ("Owed", view.owed.to_string()),
        ("Exposure cap", show::maybe(view.cap)),
        ("Commission discount", format!("{} %", show::price(u64::from(view.discount_bp)))),
        ("Markets", if markets.is_empty() { "-".into() } else { markets.join(", ") }),
    ];
    if view.heartbeat_ms > 0 {
        facts.push(("Heartbeat", format!("{} ms", view.heartbeat_ms)));
    }
    show::facts(&facts)
}

fn statement(account: AccountId, before: Option<u64>, lines: &[StatementLine], details: &Details) -> String {
    if lines.is_empty() {
        return match before {
            Some(_) => "There are no older lines.".into(),
            None => format!("Nothing has moved in account {account} yet."),
        };
    }
    let header = ["#", "Time", "What", "Amount", "Available", "Owed", "Market", "Reference", "Net", "Commission"];
    let mut table = show::table(&header, &["#", "Amount", "Available", "Owed", "Net", "Commission"]);
    for line in lines {
        let result = details.settlements.get(&line.number);
        table.add_row(vec![
            line.number.to_string().into(),
            show::time(line.at).into(),
            line.kind.clone().into(),
            show::money(line.amount),
            show::money(line.available),
            show::money(line.owed),
            show::maybe(line.market).into(),
            show::maybe(line.reference.as_ref()).into(),
            show::maybe(result.map(|result| result.net)).into(),
            show::maybe(result.map(|result| result.commission)).into(),
        ]);
    }
    table.to_string()
}
