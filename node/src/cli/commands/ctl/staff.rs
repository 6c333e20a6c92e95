//! `ctl staff`.

use clap::Subcommand;
use stakehold_actors::domain::types::{Role, StaffId};

use super::{Output, Session, parse, show};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::{
            Empty,
            logins::ResetCode,
            staff::{AddStaff, SetRoles, StaffList},
        },
    },
};

#[derive(Debug, Subcommand)]
pub enum StaffCommand {
    /// List the staff.
    List,
    /// Add a person, and print the one-time code with which they set a password.
    #[command(after_help = "Example:\n  stakehold ctl staff add trader-1 --role trader,risk")]
    Add {
        /// The name to log in with.
        user: String,
        /// With commas: trader, odds, payments, support, risk, auditor or admin.
        #[arg(long, required = true, value_delimiter = ',', value_parser = parse::role)]
        role: Vec<Role>,
        /// The person's full name.
        #[arg(long)]
        name: Option<String>,
    },
    /// Replace a person's roles.
    Roles {
        /// A user name or number.
        staff: String,
        /// The new roles.
        #[arg(required = true, value_delimiter = ',', value_parser = parse::role)]
        roles: Vec<Role>,
    },
    /// Remove a person's password, factors and sessions, and print a one-time code.
    Reset {
        /// A user name or number.
        staff: String,
    },
    /// Remove a person's roles and login.
    Disable {
        /// A user name or number.
        staff: String,
    },
}

pub async fn run(session: &Session<'_>, command: StaffCommand) -> Result<Output, ClientError> {
    match command {
        StaffCommand::List => list(session).await,
        StaffCommand::Add { user, role, name } => {
            let body = AddStaff { user, name, roles: role };
            Ok(code_output(&session.writer().send(endpoints::admin::ADD_STAFF.with(&body)).await?))
        }
        StaffCommand::Roles { staff, roles } => {
            let request = endpoints::admin::SET_ROLES.at(number(session, &staff).await?);
            let done = session.writer().send(request.with(&SetRoles { roles })).await?;
            Ok(Output::with_body("The roles are set.".into(), &done))
        }
        StaffCommand::Reset { staff } => {
            let request = endpoints::admin::STAFF_RESET.at(number(session, &staff).await?);
            Ok(code_output(&session.writer().send(request.with(&Empty {})).await?))
        }
        StaffCommand::Disable { staff } => {
            let done =
                session.writer().send(endpoints::admin::DISABLE_STAFF.at(number(session, &staff).await?)).await?;
            Ok(Output::with_body("The roles and the login are removed.".into(), &done))
        }
    }
}

pub(super) async fn number(session: &Session<'_>, given: &str) -> Result<StaffId, ClientError> {
    let (StaffList { staff }, given) = (session.client.send(endpoints::admin::STAFF).await?, given.trim());
    let found = staff.iter().find(|member| member.user.eq_ignore_ascii_case(given)).map(|member| member.staff);
    let unknown =
        || ClientError::Setup(format!("No member of staff is named {given:?}; see `stakehold ctl staff list`."));
    found.or(given.parse().ok()).map(StaffId).ok_or_else(unknown)
}

async fn list(session: &Session<'_>) -> Result<Output, ClientError> {
    let found = session.client.send(endpoints::admin::STAFF).await?;
    let mut table = show::table(&["Staff", "User", "Name", "Roles", "Login"], &["Staff"]);
    for member in &found.staff {
        let login = match (member.has_password, member.has_factor) {
            (false, _) => "no password",
            (true, false) => "no second factor",
            (true, true) => "ready",
        };
        let (user, name) = (show::name(&member.user), show::name(&member.name));
        table.add_row([member.staff.to_string(), user, name, show::words(&member.roles), login.into()]);
    }
    Ok(Output::with_body(show::rows(&table, "staff"), &found))
}

pub(super) fn code_output(issued: &ResetCode) -> Output {
    let when = issued.approval.map_or("It works".into(), |id| format!("It waits for approval {id}, and then works"));
    let text = format!(
        "The one-time code of {}, shown this once:\n  {}\n\n{when} for 72 hours, in the console or with \
         `stakehold ctl login --reset-code`.",
        show::name(&issued.user),
        issued.code
    );
    Output::with_body(text, issued)
}
