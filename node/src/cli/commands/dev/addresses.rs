//! Tells the cluster where the nodes of `dev` listen. Their ports can differ at each start, and join tokens name them.

use crate::{
    client::{ClientError, Target, members::MemberClient},
    protocol::{endpoints, json::members::UpdateMember},
};

pub async fn publish(target: &Target) -> Result<(), ClientError> {
    let client = MemberClient::new(std::slice::from_ref(target))?;
    // `list` would have the client fall back on the old addresses.
    let members = client.send(endpoints::members::LIST).await?;
    for own in &target.nodes {
        if members.present().any(|node| node.node == own.id && (node.http != own.http || node.quic != own.quic)) {
            let update = UpdateMember { zone: None, quic: Some(own.quic.clone()), http: Some(own.http.clone()) };
            client.update(own.id, &update).await?;
        }
    }
    Ok(())
}
