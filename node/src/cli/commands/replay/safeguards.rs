//! What `replay` and `bench` do around a run on an existing cluster: ask before, and withdraw the play money after.

use std::{
    fmt::Display,
    fs::File,
    io::{self, BufRead, BufReader, IsTerminal as _, Write as _},
};

use serde::Serialize;

use crate::{
    client::{
        ClientError, HttpClient, Target,
        target::{INFO_FILE, URL_VARIABLE, data_dir},
    },
    protocol::endpoints,
    tools::replay::play_money::{PlayMoney, Withdrawal},
};

const ANSWER_BYTES_MAX: u64 = 1_024;

/// For a cluster that no flag names: warns if it comes from the environment and is not a `dev` one, and asks on a
/// terminal. It blocks, so call it before signals are handled.
///
/// # Errors
/// When the answer is not yes.
pub fn confirm(target: &Target, yes: bool, stdin_is_data: bool) -> Result<(), String> {
    // The address does not identify a `dev` cluster: `init` has the same default ports.
    let is_dev = Target::from_info(&data_dir().join(INFO_FILE)).is_ok_and(|dev| dev.token == target.token);
    if is_dev || std::env::var_os(URL_VARIABLE).is_none_or(|url| url.is_empty()) {
        return Ok(());
    }
    say(format_args!(
        "{URL_VARIABLE} names {}, which is not known as a `dev` cluster. This run deposits play money there and \
         opens markets in which any account can bet. It withdraws the money at the end; its accounts, markets and any \
         commission stay. Use --embedded for a temporary cluster.",
        target.http
    ));
    if yes || !io::stderr().is_terminal() {
        Ok(())
    } else if io::stdin().is_terminal() {
        ask(io::stdin().lock())
    } else if stdin_is_data && let Ok(terminal) = File::open("/dev/tty") {
        ask(BufReader::new(terminal))
    } else {
        Ok(())
    }
}

/// # Errors
/// If the cluster has staff, registration or a payment provider and is not a `dev` one, unless `yes`.
pub async fn refuse_production(client: &HttpClient, yes: bool) -> Result<(), ClientError> {
    if yes {
        return Ok(());
    }
    let site = client.send(endpoints::site::SITE).await?;
    let providers = client.send(endpoints::payments::PROVIDERS).await?;
    let has_staff = client.send(endpoints::admin::STAFF).await.is_ok_and(|list| !list.staff.is_empty());
    if !site.is_dev && (has_staff || site.registration.is_some() || providers.deposits.is_some()) {
        return Err(ClientError::Setup(
            "This cluster has staff, registration or a payment provider, so its customers could win the play money. \
             Use --embedded, or add --yes if it is a test cluster."
                .into(),
        ));
    }
    Ok(())
}

pub fn ask(terminal: impl BufRead) -> Result<(), String> {
    eprint!("Continue? [y/N] ");
    let mut answer = String::new();
    let read = terminal.take(ANSWER_BYTES_MAX).read_line(&mut answer);
    match (read, answer.trim().to_lowercase().as_str()) {
        (Ok(_), "y" | "yes") => Ok(()),
        _ => Err("Cancelled; the cluster was not changed.".into()),
    }
}

/// Withdraws the play money of a run that has ended, and reports on standard error.
pub async fn withdraw(money: &PlayMoney) -> Withdrawal {
    if let Some((first, last)) = money.accounts() {
        say(format_args!("Withdrawing the play money from accounts {first} to {last}."));
    }
    let withdrawal = money.withdraw().await;
    if withdrawal != Withdrawal::default() {
        say(&withdrawal);
    }
    withdrawal
}

/// # Errors
/// When the withdrawal is incomplete.
pub fn check_withdrawn(withdrawal: Option<&Withdrawal>) -> Result<(), String> {
    if withdrawal.is_some_and(|withdrawal| withdrawal.error.is_some()) {
        return Err("Play money is left in the accounts named above; withdraw it with `stakehold ctl`.".into());
    }
    Ok(())
}

/// A report as one JSON object, with the withdrawal as `play_money`.
pub fn json(report: impl Serialize, play_money: Option<&Withdrawal>) -> Result<String, String> {
    #[derive(Serialize)]
    struct Output<'a, R> {
        #[serde(flatten)]
        report: R,
        #[serde(skip_serializing_if = "Option::is_none")]
        play_money: Option<&'a Withdrawal>,
    }
    serde_json::to_string(&Output { report, play_money }).map_err(|error| error.to_string())
}

/// Unlike `eprintln!`, it does not panic on a closed pipe (`2>&1 | head`), which would skip the withdrawal.
pub fn say(line: impl Display) {
    let _ = writeln!(io::stderr(), "{line}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_yes_continues() {
        for answer in ["y\n", " YES \r\n", "Y"] {
            assert!(ask(answer.as_bytes()).is_ok(), "{answer}");
        }
        for answer in [&b""[..], b"\n", b"n\ny\n", b"yesterday\n", b"\xff\n"] {
            assert!(ask(answer).is_err(), "{answer:?}");
        }
    }
}
