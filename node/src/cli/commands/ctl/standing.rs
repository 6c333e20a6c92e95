//! The commands of `ctl accounts` that restrict an account or reset its login.

use clap::Subcommand;
use hyper::Method;
use stakehold_actors::domain::oversight::admin::Standing;

use super::{Output, Session, logins::Holder, staff};
use crate::{
    client::ClientError,
    protocol::json::{
        Empty,
        logins::{ResetLogin, SetStanding},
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
}

pub async fn run(session: &Session<'_>, command: StandingCommand) -> Result<Output, ClientError> {
    let (client, path) = (session.writer(), |of: &Holder, route| format!("/v1/accounts/{}/{route}", of.account));
    let (of, standing) = match command {
        StandingCommand::Block(of) => (of, Standing::Blocked),
        StandingCommand::Close(of) => (of, Standing::Closed),
        StandingCommand::Unblock(of) => (of, Standing::Active),
        StandingCommand::Reset { of, user } => {
            return Ok(staff::code_output(
                &client.json(Method::POST, &path(&of, "reset"), Some(ResetLogin { user })).await?,
            ));
        }
        StandingCommand::Release(of) => {
            return Ok(Output::with_body(
                "Withdrawals are not held.".into(),
                &client.delete(&path(&of, "hold")).await?,
            ));
        }
    };
    let done: Empty = client.json(Method::PUT, &path(&of, "standing"), Some(SetStanding { standing })).await?;
    Ok(Output::with_body(format!("Account {} is {}.", of.account, standing.name()), &done))
}
