//! `ctl sessions`.

use clap::{Args, Subcommand};
use stakehold_actors::{api::Principal, domain::types::AccountId};

use super::{Output, Session, parse, show};
use crate::{client::ClientError, protocol::json::logins::LoginSessions};

#[derive(Debug, Subcommand)]
pub enum SessionsCommand {
    /// List the open sessions.
    List(Whose),
    /// End a session.
    End {
        /// Its number in the list.
        #[arg(required_unless_present = "all")]
        session: Option<u32>,
        /// End all but your own.
        #[arg(long, conflicts_with = "session")]
        all: bool,
        #[command(flatten)]
        whose: Whose,
    },
}

/// A login. The default is the caller's own.
#[derive(Debug, Default, Args)]
pub struct Whose {
    /// This account's, instead of your own.
    #[arg(long, value_parser = parse::account)]
    account: Option<AccountId>,
    /// Those of the member of staff with this number, instead of your own.
    #[arg(long, value_parser = parse::id, conflicts_with = "account")]
    staff: Option<u64>,
}

impl Whose {
    pub(super) fn path(&self, session: &Session<'_>, route: &str) -> Result<String, ClientError> {
        match (self.account, self.staff, session.principal) {
            (Some(account), ..) | (None, None, Some(Principal::Account(account))) => {
                Ok(format!("/v1/accounts/{account}/{route}"))
            }
            (None, Some(staff), _) => Ok(format!("/v1/staff/{staff}/{route}")),
            (None, None, Some(Principal::Staff { staff, .. })) => Ok(format!("/v1/staff/{staff}/{route}")),
            (None, None, Some(Principal::Operator) | None) => Err(ClientError::Setup(
                "This token has no login; use `stakehold ctl login` first, or name one with --account or --staff."
                    .into(),
            )),
        }
    }
}

pub async fn run(session: &Session<'_>, command: SessionsCommand) -> Result<Output, ClientError> {
    match command {
        SessionsCommand::List(whose) => {
            let found: LoginSessions = session.client.get(&whose.path(session, "sessions")?).await?;
            let mut table = show::table(&["Session", "Created", "Ends", "Network", ""], &["Session"]);
            for open in &found.sessions {
                let (created, ends) = (show::time(open.created), show::time(open.ends));
                let mark = if open.current { "this one" } else { "" };
                table.add_row([open.session.to_string(), created, ends, show::name(&open.network), mark.into()]);
            }
            Ok(Output::with_body(show::rows(&table, "sessions"), &found))
        }
        SessionsCommand::End { session: id, all: _, whose } => {
            let route = id.map_or("sessions".into(), |id| format!("sessions/{id}"));
            let done = session.writer().delete(&whose.path(session, &route)?).await?;
            Ok(Output::with_body(id.map_or("Ended the sessions.".into(), |id| format!("Ended session {id}.")), &done))
        }
    }
}
