//! `ctl cluster settings`.

use super::{Output, Session, show};
use crate::{
    client::ClientError,
    protocol::{endpoints, json::settings::NodeValue},
};

pub(super) async fn run(session: &Session<'_>) -> Result<Output, ClientError> {
    let all = session.client.send(endpoints::cluster::SETTINGS).await?;
    let value = |text: &str| if text.is_empty() { "-".into() } else { show::name(text) };
    let mut table = show::table(&["Setting", "Value", "Nodes that disagree"], &[]);
    for setting in &all.settings {
        let own = setting.disagreeing.iter().map(|NodeValue { node, value: own }| format!("n{node}: {}", value(own)));
        table.add_row([show::name(&setting.name), value(&setting.value), Vec::from_iter(own).join(", ")]);
    }
    let state = match &all.problem {
        Some(problem) => format!("Each node uses its own settings, because {problem}."),
        None if !all.in_force => "These are the answering node's own settings, until all nodes are upgraded.".into(),
        None => "A value changes once most storage nodes name it, and no running one names another.".into(),
    };
    let currency = if all.currency_fixed { " The currency is fixed." } else { "" };
    Ok(Output::with_body(format!("{table}\n{state}{currency}"), &all))
}
