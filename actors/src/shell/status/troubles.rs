//! Conditions that keep a node from leading well. Clients notice most only after a second node fails, so they are
//! reported to the operator.

use stakehold_raft::host::HostStatus;

use crate::shell::replica::ExchangeHost;

/// Each condition's name, and whether it holds.
pub fn troubles(host: &ExchangeHost) -> [(&'static str, bool); 7] {
    let status = host.status();
    [
        ("clock_ahead", status.clock_ahead_ms.is_some()),
        ("clock_behind", host.clock_behind_ms().is_some()),
        ("clock_set_back", host.cells_ahead_ms().is_some()),
        // Each released segment frees space briefly, which must not silence the alert.
        ("disk_full", status.log.full || status.log.nearly_full),
        ("disk_slow", status.log.slow),
        ("starved", status.starved),
        ("peers_unreached", !status.unreached.is_empty()),
    ]
}

/// Describes the most pressing condition. The node's log has them all.
pub fn note(host: &ExchangeHost, status: &HostStatus) -> Option<String> {
    let notice = status.notices.iter().next();
    let full =
        "the log's disk is full: make room; others lead its cells meanwhile, and where none can, bets are refused";
    let nearly_full = "the log's disk was full a short while ago: make room, if you have not; others lead its cells until it has had some for a while";
    let slow = "the log's disk takes a heartbeat or more for each sync: give it less to do, or replace it; nodes with quicker ones lead its cells meanwhile";
    let starved = "it gets too little processor time: raise its container's limit, or give its machine less to do; others lead its cells meanwhile";
    let ahead = |ms: u64| format!("its clock is {ms} ms ahead of the others': it leads nothing until that is right");
    let behind =
        |ms: u64| format!("its clock is {ms} ms behind the others': others lead its cells until that is right");
    let clock = status.clock_ahead_ms.map(ahead).or_else(|| host.clock_behind_ms().map(behind));
    let set_back = |ms: u64| {
        format!(
            "its clock was set back, and is {ms} ms behind cells that it leads: for so long their deadlines do not fire, and bets may be refused as expired"
        )
    };
    let clock = clock.or_else(|| host.cells_ahead_ms().map(set_back));
    match (clock, notice) {
        (Some(clock), _) => Some(clock),
        (None, Some((cell, sentence))) => Some(format!("{cell}: {sentence}")),
        (None, None) if status.log.full => Some(full.to_owned()),
        (None, None) if status.starved => Some(starved.to_owned()),
        (None, None) if status.log.slow => Some(slow.to_owned()),
        (None, None) if status.log.nearly_full => Some(nearly_full.to_owned()),
        (None, None) => (!status.unreached.is_empty()).then(|| {
            let nodes: Vec<String> = status.unreached.iter().map(ToString::to_string).collect();
            format!("it does not reach {}, or too slowly: repair the network between them; nodes that reach more lead its cells meanwhile", nodes.join(", "))
        }),
    }
}
