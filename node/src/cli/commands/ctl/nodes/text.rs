//! The members, groups and moves as tables and sentences.

use comfy_table::{Cell, Color};
use stakehold_raft::{
    CellId,
    topology::{NodeRole, NodeState},
};

use crate::{
    cli::commands::ctl::show,
    protocol::json::members::{JoinTokenTerms, Member, Members, Move, MoveKind, RaftGroup},
};

pub(super) fn nodes(members: &Members) -> String {
    let header = ["Node", "Name", "Role", "Zone", "State", "Replicas", "Leads", "Busy", "Signs", "URL", "Cells (led)"];
    let mut table = show::table(&header, &["Replicas", "Leads", "Cells (led)", "Busy"]);
    for node in members.present() {
        table.add_row(vec![
            format!("n{}", node.node).into(),
            show::name(&node.name).into(),
            show::word(node.role).into(),
            if node.zone.is_empty() { "-".into() } else { show::name(&node.zone).into() },
            state(node),
            node.replicas.into(),
            node.leads.into(),
            show::maybe(node.busy_percent.map(|percent| format!("{percent} %"))).into(),
            if node.can_sign { "yes" } else { "-" }.into(),
            show::name(&node.http).into(),
            cells(members, node.node).into(),
        ]);
    }
    let removed = members.nodes.iter().filter(|node| node.state == NodeState::Removed).map(|node| node.node);
    let removed = (members.present().count() < members.nodes.len()).then(|| list(removed));
    let tokens = Some(members.join_tokens.len()).filter(|count| *count > 0).map(|count| format!("{count} usable"));
    let facts = show::facts(&show::known([("Removed", removed), ("Join tokens", tokens)]));
    format!("{table}\n{facts}{}", summary(members))
}

/// The groups that hold wallets and markets.
fn data_groups(members: &Members) -> impl Iterator<Item = &RaftGroup> {
    members.groups.iter().filter(|group| group.group != CellId::META.to_string())
}

/// The cells that a node holds, and in parentheses those that it leads.
fn cells(members: &Members, node: u16) -> String {
    let held = || data_groups(members).filter(|group| group.voters.contains(&node));
    let led: usize = held().filter(|group| group.leader == Some(node)).map(|group| group.cells.len()).sum();
    format!("{} ({led})", held().map(|group| group.cells.len()).sum::<usize>())
}

fn balance(members: &Members) -> &'static str {
    let storage = members.present().filter(|node| node.role == NodeRole::Storage).count();
    match members.balanced {
        false => "no; see `stakehold ctl nodes rebalance`",
        true if members.settled && data_groups(members).count() < storage => {
            "only in part: there are fewer groups than nodes, and they split when more nodes join"
        }
        true => "yes",
    }
}

fn state(node: &Member) -> Cell {
    let state = show::word(node.state);
    match (node.reachable, node.state) {
        (true, NodeState::Active) => Cell::new(state).fg(Color::Green),
        (true, _) => Cell::new(state).fg(Color::Yellow),
        (false, _) => Cell::new(format!("{state}, {}", if node.absent { "absent" } else { "silent" })).fg(Color::Red),
    }
}

pub(super) fn moves(members: &Members) -> String {
    let settings = &members.settings;
    let facts = show::facts(&show::known([
        ("Replicas", Some(settings.replicas.to_string())),
        ("Balanced", Some(balance(members).into())),
        ("Spread by", Some(show::word(settings.survive))),
        ("Primary region", settings.primary_region.clone()),
        ("Absent after", Some(format!("{} s", settings.absent_after_s))),
        ("Moves", settings.paused.then(|| "paused".into())),
    ]));
    let mut table = show::table(&["Group", "Change", "Reason", "Began", "Stage"], &[]);
    for step in &members.moves {
        let reason = if step.cancelled { "cancelled".into() } else { show::maybe(step.reason.map(show::word)) };
        let row =
            [step.group.clone(), change(step), reason, show::time(step.began_at), show::maybe(step.stage.as_ref())];
        table.add_row(row.map(|text| show::name(&text)));
    }
    let under_way = if members.moves.is_empty() { String::new() } else { format!("{table}\n") };
    format!("{facts}\n{}\n{under_way}{}", groups(members), summary(members))
}

fn groups(members: &Members) -> String {
    let mut table = show::table(&["Group", "Cells", "Leader", "Voters", "Target"], &["Cells"]);
    for group in &members.groups {
        let [voters, target] = [&group.voters, &group.target].map(|nodes| list(nodes.iter().copied()));
        let target = if target == voters { "-".into() } else { target };
        let leader = group.leader.map_or_else(|| "none".into(), |node| format!("n{node}"));
        table.add_row([show::name(&group.group), group.cells.len().to_string(), leader, voters, target]);
    }
    table.to_string()
}

/// The result of a decommission's dry run.
pub(super) fn departure(members: &Members, node: u16) -> String {
    let steps = members.steps_left;
    format!("{}\nn{node} can leave. Steps that would be left: {steps}. Nothing was changed.", groups(members))
}

/// The result of a rebalance's dry run.
pub(super) fn preview(members: &Members) -> String {
    let steps = members.steps_left;
    format!("{}\nSteps that would be left, before any further split: {steps}. Nothing was changed.", groups(members))
}

fn summary(members: &Members) -> String {
    let state = match members.settled {
        true => "The cluster is settled.".into(),
        false => format!("Steps left: {}. Moves under way: {}.", members.steps_left, members.moves.len()),
    };
    Vec::from_iter(std::iter::once(state).chain(warnings(members))).join("\n")
}

pub(super) fn warnings(members: &Members) -> impl Iterator<Item = String> {
    members.warnings.iter().map(|warning| format!("Warning: {}", show::name(warning)))
}

/// Such as `n1 to n4`, `add n2, n3` or `split off c6, c7`.
pub(super) fn change(step: &Move) -> String {
    let [add, remove] = [&step.add, &step.remove].map(|nodes| list(nodes.iter().copied()));
    match step.kind {
        MoveKind::Split => format!("split off {}", step.cells.join(", ")),
        MoveKind::Move if remove.is_empty() => format!("add {add}"),
        MoveKind::Move if add.is_empty() => format!("remove {remove}"),
        MoveKind::Move => format!("{remove} to {add}"),
    }
}

/// `n1, n2`, in ascending order.
pub(super) fn list(nodes: impl Iterator<Item = u16>) -> String {
    let mut nodes: Vec<u16> = nodes.collect();
    nodes.sort_unstable();
    Vec::from_iter(nodes.iter().map(|node| format!("n{node}"))).join(", ")
}

/// What a token allows, and the command that uses it. `zone` may be empty.
pub(super) fn join_hint(terms: &JoinTokenTerms, zone: &str) -> String {
    let (noun, edge) = if terms.role == NodeRole::Edge { ("edge", " --edge") } else { ("storage node", "") };
    let nodes = if terms.uses == 1 { format!("one {noun}") } else { format!("up to {} {noun}s", terms.uses) };
    let replaces = terms.replaces.map(|old| format!(" When that joins, n{old} begins to leave.")).unwrap_or_default();
    let zone = if zone.is_empty() { String::new() } else { format!(" --zone={}", show::name(zone)) };
    format!(
        "This token admits {nodes} until {}.{replaces}\n\
         Save it as join.token on the new machine, and run there, with that machine's name for HOST:\n  \
         stakehold serve --config node/node.toml --join-file join.token{edge}{zone} \\\n    \
         --host HOST --listen-http 0.0.0.0:8081 --listen-quic 0.0.0.0:9081\n\
         Beside other nodes on one machine, omit --host and listen on free ports of 127.0.0.1.",
        show::time(terms.expires_at)
    )
}
