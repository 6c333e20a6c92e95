//! `ctl sessions`.

use clap::{Args, Subcommand};
use stakehold_actors::{
    api::Principal,
    domain::{
        customers::login::Holder,
        types::{AccountId, StaffId},
    },
};

use super::{Output, Session, parse, show};
use crate::{
    client::ClientError,
    protocol::endpoints::{Endpoint, Prepared, logins},
};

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
    /// A request to the endpoint of an account or to its twin for staff, whichever has this login.
    pub(super) fn at<B, A>(
        &self,
        session: &Session<'_>,
        of_account: Endpoint<AccountId, B, A>,
        of_staff: Endpoint<StaffId, B, A>,
    ) -> Result<Prepared<B, A>, ClientError> {
        Ok(match self.holder(session)? {
            Holder::Account(account) => of_account.at(account),
            Holder::Staff(staff) => of_staff.at(staff),
        })
    }

    pub(super) fn holder(&self, session: &Session<'_>) -> Result<Holder, ClientError> {
        match (self.account, self.staff, session.principal) {
            (Some(account), ..) | (None, None, Some(Principal::Account(account))) => Ok(Holder::Account(account)),
            (None, Some(staff), _) => Ok(Holder::Staff(StaffId(staff))),
            (None, None, Some(Principal::Staff { staff, .. })) => Ok(Holder::Staff(staff)),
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
            let found = session.client.send(whose.at(session, logins::SESSIONS, logins::STAFF_SESSIONS)?).await?;
            let mut table = show::table(&["Session", "Created", "Ends", "Network", ""], &["Session"]);
            for open in &found.sessions {
                let (created, ends) = (show::time(open.created), show::time(open.ends));
                let mark = if open.current { "this one" } else { "" };
                table.add_row([open.session.to_string(), created, ends, show::name(&open.network), mark.into()]);
            }
            Ok(Output::with_body(show::rows(&table, "sessions"), &found))
        }
        SessionsCommand::End { session: id, all: _, whose } => {
            let request = match (id, whose.holder(session)?) {
                (Some(id), Holder::Account(account)) => logins::END_SESSION.at((account, id.into())),
                (Some(id), Holder::Staff(staff)) => logins::STAFF_END_SESSION.at((staff, id.into())),
                (None, Holder::Account(account)) => logins::END_SESSIONS.at(account),
                (None, Holder::Staff(staff)) => logins::STAFF_END_SESSIONS.at(staff),
            };
            let done = session.writer().send(request).await?;
            Ok(Output::with_body(id.map_or("Ended the sessions.".into(), |id| format!("Ended session {id}.")), &done))
        }
    }
}
