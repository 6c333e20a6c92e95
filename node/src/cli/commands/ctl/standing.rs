//! The commands of `ctl accounts` that restrict an account or reset its login.

use clap::Subcommand;
use stakehold_actors::domain::{customers::restrictions::Standing, types::Reference};

use super::{Output, Session, logins::Holder, parse, show, staff};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::{
            backup::DismissLostWithdrawal,
            logins::{ResetLogin, SetStanding},
        },
    },
};

#[derive(Debug, Subcommand)]
pub enum StandingCommand {
    /// Stop an account's logins, bets and withdrawals, and cancel its unmatched orders.
    Block(Holder),
    /// Stop an account's logins, bets and deposits, and cancel its unmatched orders. Its money can still be paid out.
    Close(Holder),
    /// Make a blocked or closed account active again.
    #[command(visible_alias = "reopen")]
    Unblock(Holder),
    /// Remove the password, factors, keys and sessions, and print a one-time code. Withdrawals are held for 24 hours.
    Reset {
        #[command(flatten)]
        of: Holder,
        /// The name to log in with. Defaults to the present one.
        #[arg(long)]
        user: Option<String>,
    },
    /// End the hold on withdrawals that follows a reset or a recovery code.
    Release(Holder),
    /// List the withdrawals that a restore has lost. Each holds its account's withdrawals until it is booked again with
    /// `accounts withdraw --reference`, or dismissed.
    LostWithdrawals,
    /// Say that a withdrawal which a restore has lost is not to be booked again.
    DismissLostWithdrawal {
        #[command(flatten)]
        of: Holder,
        /// The withdrawal's reference, from `accounts lost-withdrawals`.
        #[arg(long, value_parser = parse::reference)]
        reference: Reference,
    },
}

pub async fn run(session: &Session<'_>, command: StandingCommand) -> Result<Output, ClientError> {
    let client = session.writer();
    let (of, standing) = match command {
        StandingCommand::Block(of) => (of, Standing::Blocked),
        StandingCommand::Close(of) => (of, Standing::Closed),
        StandingCommand::Unblock(of) => (of, Standing::Active),
        StandingCommand::Reset { of, user } => {
            let code = client.send(endpoints::admin::RESET.at(of.account).with(&ResetLogin { user })).await?;
            return Ok(staff::code_output(&code));
        }
        StandingCommand::LostWithdrawals => return lost_withdrawals(session).await,
        StandingCommand::DismissLostWithdrawal { of, reference } => {
            let body = DismissLostWithdrawal { reference };
            let done = client.send(endpoints::admin::DISMISS_LOST_WITHDRAWAL.at(of.account).with(&body)).await?;
            return Ok(Output::with_body("Dismissed.".into(), &done));
        }
        StandingCommand::Release(of) => {
            let done = client.send(endpoints::admin::RELEASE_HOLD.at(of.account)).await?;
            return Ok(Output::with_body("Withdrawals are not held.".into(), &done));
        }
    };
    let done = client.send(endpoints::admin::SET_STANDING.at(of.account).with(&SetStanding { standing })).await?;
    Ok(Output::with_body(format!("Account {} is {}.", of.account, standing.name()), &done))
}

async fn lost_withdrawals(session: &Session<'_>) -> Result<Output, ClientError> {
    let lost = session.client.send(endpoints::admin::LOST_WITHDRAWALS).await?;
    let mut table = show::table(&["Account", "Amount", "Reference"], &["Account", "Amount"]);
    for row in &lost.withdrawals {
        table.add_row([row.account.to_string(), row.amount.to_string(), row.reference.to_string()]);
    }
    let partly = if lost.complete { "" } else { "\nA cell did not answer, so there may be more." };
    Ok(Output::with_body(format!("{}{partly}", show::rows(&table, "lost withdrawals")), &lost))
}
