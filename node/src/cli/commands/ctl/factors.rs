//! `ctl factors`: the caller's second factors. Passkeys are added in the console, since they need a browser.

use clap::Subcommand;
use qrcode::{QrCode, render::unicode::Dense1x2};
use stakehold_actors::domain::customers::{factors::FactorKind, login::Holder};

use super::{Output, Session, secrets, sessions::Whose, show};
use crate::{
    client::ClientError,
    protocol::{
        endpoints::logins,
        json::{
            Empty,
            factors::{BeginEnrolment, ConfirmEnrolment, Enrolment},
        },
    },
};

#[derive(Debug, Subcommand)]
pub enum FactorsCommand {
    /// List the second factors.
    List(Whose),
    /// Add an authenticator app, in place of any other: shows a QR code, and asks for the app's code.
    Add,
    /// Finish `add` where there is no terminal.
    Confirm {
        /// The app's present code.
        code: String,
    },
    /// Remove a second factor.
    Remove {
        /// Its number in the list.
        factor: u32,
    },
    /// Replace the recovery codes. They are shown only once.
    RecoveryCodes,
}

pub async fn run(session: &Session<'_>, command: FactorsCommand) -> Result<Output, ClientError> {
    let own = Whose::default();
    match command {
        FactorsCommand::List(whose) => {
            let found = session.client.send(whose.at(session, logins::FACTORS, logins::STAFF_FACTORS)?).await?;
            let mut table = show::table(&["Factor", "Kind", "Created", "Name"], &["Factor"]);
            for factor in &found.factors {
                let created = show::time(factor.created);
                table.add_row([factor.factor.to_string(), show::word(factor.kind), created, show::name(&factor.name)]);
            }
            let text = format!("{}\n\nUnused recovery codes: {}", show::rows(&table, "factors"), found.recovery_codes);
            Ok(Output::with_body(text, &found))
        }
        FactorsCommand::Add => {
            let request = own.at(session, logins::BEGIN_ENROLMENT, logins::STAFF_BEGIN_ENROLMENT)?;
            let enrolment = session.writer().send(request.with(&BeginEnrolment { kind: FactorKind::Totp })).await?;
            if !secrets::can_ask() {
                let next = "Then, within five minutes: stakehold ctl factors confirm CODE";
                return Ok(Output::with_body(format!("{}\n{next}", offer(&enrolment)), &enrolment));
            }
            session.note(&offer(&enrolment));
            confirm(session, secrets::ask("The app's code", "`factors confirm`")?).await
        }
        FactorsCommand::Confirm { code } => confirm(session, code).await,
        FactorsCommand::Remove { factor } => {
            let request = match own.holder(session)? {
                Holder::Account(account) => logins::REMOVE_FACTOR.at((account, factor.into())),
                Holder::Staff(staff) => logins::STAFF_REMOVE_FACTOR.at((staff, factor.into())),
            };
            let done = session.writer().send(request).await?;
            Ok(Output::with_body(format!("Removed factor {factor}."), &done))
        }
        FactorsCommand::RecoveryCodes => {
            let request = own.at(session, logins::RECOVERY_CODES, logins::STAFF_RECOVERY_CODES)?;
            let new = session.writer().send(request.with(&Empty {})).await?;
            Ok(Output::with_body(recovery_text(&new.recovery_codes), &new))
        }
    }
}

async fn confirm(session: &Session<'_>, code: String) -> Result<Output, ClientError> {
    let request = Whose::default().at(session, logins::CONFIRM_ENROLMENT, logins::STAFF_CONFIRM_ENROLMENT)?;
    let body = ConfirmEnrolment { name: None, code: Some(code), passkey: None };
    let added = session.writer().send(request.with(&body)).await?;
    let codes = if added.recovery_codes.is_empty() { String::new() } else { recovery_text(&added.recovery_codes) };
    Ok(Output::with_body(format!("Added factor {}.\n\n{codes}", added.factor), &added))
}

fn offer(Enrolment { secret, uri, .. }: &Enrolment) -> String {
    // Inverted, because most terminals are dark.
    let draw = |code: QrCode| code.render().dark_color(Dense1x2::Light).light_color(Dense1x2::Dark).build();
    let picture = uri.as_ref().and_then(|uri| QrCode::new(uri).ok()).map(draw).unwrap_or_default();
    format!(
        "{picture}\nScan this with an authenticator app, or enter the key {}",
        secret.as_deref().unwrap_or_default()
    )
}

fn recovery_text(codes: &[String]) -> String {
    format!("Recovery codes, shown this once. Each replaces the second factor in one login:\n  {}", codes.join("\n  "))
}
