//! Endpoints for `stakehold backup run`, and for resuming a restored exchange.

use super::{
    Endpoint, NoBody, Raw, Special,
    description::{delete, post},
};
use crate::protocol::json::{
    Empty,
    backup::{BackupReport, Resume, Resumed},
};

endpoints!(
    pub const PULL: Endpoint<(), NoBody, Raw> = post(
        "/v1/cluster/backup/pull",
        "pull_backup",
        "Read this node's log entries, snapshots and volumes, in the binary protocol of `stakehold backup run`",
    )
    .operator()
    .media("application/octet-stream")
    .special(Special::Backup(BackupRoute::Pull));

    pub const REPORT: Endpoint<(), BackupReport, Empty> =
        post("/v1/cluster/backup", "report_backup", "Record the last restorable point")
            .operator()
            .special(Special::Backup(BackupRoute::Report));

    pub const FORGET: Endpoint<(), NoBody, Empty> = delete(
        "/v1/cluster/backup",
        "forget_backup",
        "Forget the last restorable point, when backups have ended on purpose",
    )
    .operator()
    .special(Special::Backup(BackupRoute::Forget));

    pub const RESUME: Endpoint<(), Resume, Resumed> =
        post("/v1/cluster/resume", "resume", "Let a restored exchange pay out again")
            .operator()
            .errors(&[(409, "PAYMENTS_NOT_RECONCILED")])
            .special(Special::Backup(BackupRoute::Resume));
);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupRoute {
    Pull,
    Report,
    Forget,
    Resume,
}
