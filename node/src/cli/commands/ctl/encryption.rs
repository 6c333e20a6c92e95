//! The table of encryption keys in `ctl cluster status`.

use super::show;
use crate::protocol::json::{cluster::Status, encryption::key_name};

/// Begins with a blank line. Empty unless some node encrypts.
pub(super) fn key_table(status: &Status) -> String {
    let nodes = || status.nodes.iter().filter_map(|node| Some((node.node, node.encryption.as_ref()?)));
    if nodes().all(|(_, encryption)| encryption.key.is_none()) {
        return String::new();
    }
    let header = ["Node", "Encryption key", "Use", "Log segments", "Snapshots", "Volumes"];
    let mut table = show::table(&header, &header[3..]);
    for (node, encryption) in nodes() {
        for files in &encryption.files {
            let role = match encryption.key {
                None => "not encrypted",
                current if current == files.key => "current",
                Some(_) => "to be rewritten",
            };
            let counts = [files.segments, files.snapshots, files.volumes].map(|count| count.to_string());
            table.add_row(
                [node.to_string(), key_name(files.key), role.into()].into_iter().chain(counts).collect::<Vec<_>>(),
            );
        }
    }
    format!("\n\n{table}")
}
