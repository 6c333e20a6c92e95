//! `serve --check`: the checks of a start that need no write to the disk and no contact with a peer.

use std::{
    io::ErrorKind,
    net::{SocketAddr, UdpSocket},
    path::Path,
};

use rustix::fs::{Access, access};
use stakehold_raft::{disk::RealDisk, seam::Clock};

use super::{StartError, cluster, credentials, encryption_keys, exchange_ports, http_tls, listen};
use crate::{
    config::Config,
    identity::{self, IdentityError, Standing, founding::FoundingRecord, pki},
    server::{
        ledger_log,
        mesh::{MeshError, supports_family},
        otlp,
    },
    sys::world::SystemClock,
};

/// Returns the lines of a report, or the error with which a start would fail. The log and snapshots are not read.
pub async fn check(config: &Config) -> Result<Vec<String>, StartError> {
    let founding = FoundingRecord::load(&config.founding, config.node)?;
    let (credentials, now) = (credentials(config)?, SystemClock::default().now_ms());
    credentials.check(config.node, founding.cluster, now)?;
    cluster::authority(config, &founding, now)?;
    otlp::open(config, &founding.cluster.to_string()).map_err(StartError::Otlp)?;
    if config.tls_http {
        http_tls(&credentials)?;
    }
    let standing = identity::inspect(&config.data, founding.cluster, config.node, founding.groups)?;
    check_writable(&config.data)?;
    let keys = encryption_keys(config).await?;
    let log = ledger_log::Settings::load(config).map_err(StartError::LedgerLog)?;
    super::Providers::load(config).map_err(StartError::Payments)?;
    crate::server::site::load(config, false).map_err(StartError::Site)?;
    let holder = RealDisk::holder(&config.data);
    let quic =
        UdpSocket::bind(config.listen_quic).map_err(|error| MeshError::binding(config.listen_quic, error).into());
    let (http, exchange) = (listen(config.listen_http).await, exchange_ports::open(config).await);
    for bound in [http.map(drop), quic.map(drop), exchange.map(drop), super::listen_for_metrics(config).await.map(drop)]
    {
        match bound {
            // A configuration is often checked before a restart, while the node still holds its ports.
            Err(StartError::HttpTaken { .. } | StartError::Mesh(MeshError::Taken { .. })) if holder.is_some() => {}
            Err(StartError::Bind { error, .. }) if holder.is_some() && error.kind() == ErrorKind::AddrInUse => {}
            bound => bound?,
        }
    }

    if let Some(days) = pki::days_left(credentials.ends_ms, now) {
        tracing::warn!(days, "certificates end soon: `stakehold init --renew` makes new ones");
    }
    for (peer, address) in founding.peers(config.node, &config.peers) {
        if address.parse().is_ok_and(|remote: SocketAddr| !supports_family(config.listen_quic.ip(), remote.ip())) {
            tracing::warn!(%peer, address, "the peer's address and `listen.quic` are of different IP versions");
        }
    }
    let action = match standing {
        Standing::MayFound => "found the cluster",
        Standing::Founding => "finish founding the cluster",
        Standing::Member => "resume from its data",
        Standing::RejoinOnly => {
            "wait to be rebuilt by its peers, because it has no complete data and no founding permit"
        }
    };
    let mut report = vec![
        format!("The configuration of {} in cluster {} is valid.", config.node, founding.cluster),
        format!("HTTP on {}, QUIC on {}, data in {}.", config.listen_http, config.listen_quic, config.data.display()),
        format!("When started, the node will {action}."),
    ];
    report.extend(keys.current().map(|key| format!("New data is encrypted with key {}.", key.id())));
    report.extend(log.key.map(|key| format!("The ledger log is signed with key {}.", key.verifier())));
    report.extend(config.exchange_api.listen.map(|address| format!("Betfair-compatible API on {address}.")));
    report.extend(config.exchange_api.listen_stream.map(|address| format!("Betfair-compatible stream on {address}.")));
    report.extend(holder.map(|pid| format!("Process {pid} is using the data directory now.")));
    Ok(report)
}

/// A missing directory would be created in its nearest existing ancestor.
fn check_writable(data: &Path) -> Result<(), IdentityError> {
    let existing = data.ancestors().find(|dir| dir.exists()).unwrap_or(Path::new("."));
    let volumes = identity::SUBDIRECTORIES.iter().map(|name| data.join(name)).filter(|dir| dir.exists());
    volumes.chain([existing.to_owned()]).try_for_each(|dir| {
        access(&dir, Access::WRITE_OK | Access::EXEC_OK)
            .map_err(|error| IdentityError::Io { path: dir.display().to_string(), error: error.into() })
    })
}
