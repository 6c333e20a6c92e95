//! `ctl cluster resume` and `ctl cluster forget-backup`, and their lines in `ctl cluster status`.

use super::{Output, Session, show};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::{Empty, backup::Resume, cluster::Status},
    },
};

pub(super) async fn resume(session: &Session<'_>, stopped: String, force: bool) -> Result<Output, ClientError> {
    let resumed = session.writer().send(endpoints::backup::RESUME.with(&Resume { stopped, force })).await?;
    let text = if resumed.was_held {
        "Withdrawals and settlement are resumed. Markets stay suspended until you open or settle them."
    } else {
        "The exchange is not on hold."
    };
    Ok(Output::with_body(text.into(), &resumed))
}

pub(super) async fn forget(session: &Session<'_>) -> Result<Output, ClientError> {
    session.writer().send(endpoints::backup::FORGET).await?;
    Ok(Output::with_body("The last restorable point is forgotten. The backup itself is unchanged.".into(), &Empty {}))
}

/// Each line begins with a line break.
pub(super) fn status_lines(status: &Status) -> String {
    let backup = status.backup.map(|backup| {
        format!("\nLast restorable point: {}, {} s ago", show::time(backup.restorable_at), backup.age_ms / 1_000)
    });
    let hold = status.hold.as_ref().map(|hold| {
        format!(
            "\nRestored to {}. Withdrawals and settlement wait for `stakehold ctl cluster resume --stopped {}`.",
            show::time(hold.restored_to),
            show::name(&hold.cluster)
        )
    });
    backup.into_iter().chain(hold).collect()
}
