//! Routes for `stakehold backup run`, and for resuming a restored exchange.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::backup::{BackupReport, Resume, Resumed};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupRoute {
    Pull,
    Report,
    Forget,
    Resume,
}

const fn backup(method: Method, path: &'static str, name: &'static str, about: &'static str, to: BackupRoute) -> Route {
    route(method, path, name, about, Act::Special(Special::Backup(to))).operator()
}

pub(super) const PULL: Route = backup(
    Method::POST,
    "/v1/cluster/backup/pull",
    "pull_backup",
    "Read this node's log entries, snapshots and volumes, in the binary protocol of `stakehold backup run`",
    BackupRoute::Pull,
)
.text("application/octet-stream");

pub(super) const REPORT: Route = backup(
    Method::POST,
    "/v1/cluster/backup",
    "report_backup",
    "Record the last restorable point",
    BackupRoute::Report,
)
.body::<BackupReport>();

pub(super) const FORGET: Route = backup(
    Method::DELETE,
    "/v1/cluster/backup",
    "forget_backup",
    "Forget the last restorable point, when backups have ended on purpose",
    BackupRoute::Forget,
);

pub(super) const RESUME: Route =
    backup(Method::POST, "/v1/cluster/resume", "resume", "Let a restored exchange pay out again", BackupRoute::Resume)
        .body::<Resume>()
        .answer::<Resumed>();
