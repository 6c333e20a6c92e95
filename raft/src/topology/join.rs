//! Join tokens, and the admission of a node.

use serde::{Deserialize, Serialize};

use super::{
    Hash, Node, NodeRole, NodeState, Observed, Refusal, RefusalKind, Topology,
    change::{check_address, check_zone, is_word},
};
use crate::ids::NodeId;

/// Members of both roles. Every pair of them is connected.
pub const NODES_MAX: usize = 128;
pub const TOKEN_USES_MAX: u16 = 1_000;
const TOKENS_MAX: usize = 64;
const TOKEN_LIFE_MS_MAX: u64 = 366 * 86_400_000;
const NAME_BYTES_MAX: usize = 63;

/// Permission to join. The topology keeps it under the hash of its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinToken {
    pub role: NodeRole,
    /// Milliseconds since the Unix epoch.
    pub expires_ms: u64,
    /// Nodes that it may still admit. A spent token is kept until it expires, so that a join can be repeated.
    pub uses: u16,
    /// The member that begins to leave when the token is used.
    pub replaces: Option<NodeId>,
}

/// A node that asks to join.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applicant {
    pub token: Hash,
    pub key: Hash,
    /// Without one, the node is named after its id.
    pub name: Option<String>,
    pub role: NodeRole,
    pub quic: String,
    pub http: String,
    pub zone: String,
}

impl Topology {
    /// The member that joined with this key.
    pub fn joined_with(&self, key: &Hash) -> Option<NodeId> {
        self.members().find(|(_, node)| node.key.as_ref() == Some(key)).map(|(id, _)| id)
    }

    pub(super) fn add_token(&mut self, hash: Hash, token: &JoinToken, now_ms: u64) -> Result<(), Refusal> {
        let invalid = |message: String| Err(RefusalKind::Invalid.because(message));
        if self.tokens.contains_key(&hash) {
            return Ok(());
        }
        if !(1..=TOKEN_USES_MAX).contains(&token.uses) {
            return invalid(format!("A join token admits 1 to {TOKEN_USES_MAX} nodes."));
        }
        if !(1..=TOKEN_LIFE_MS_MAX).contains(&token.expires_ms.saturating_sub(now_ms)) {
            return invalid("A join token expires within a year.".into());
        }
        if let Some(old) = token.replaces
            && (self.member_mut(old)?.role != token.role || token.uses > 1)
        {
            return invalid(format!("A token that replaces {old} admits one node of the same role."));
        }
        if self.tokens.len() >= TOKENS_MAX {
            self.tokens.retain(|_, token| token.uses > 0);
        }
        if self.tokens.len() >= TOKENS_MAX {
            let message = format!("There are {TOKENS_MAX} unused join tokens; revoke them, or let some expire.");
            return Err(RefusalKind::Conflict.because(message));
        }
        self.tokens.insert(hash, token.clone());
        Ok(())
    }

    pub(super) fn join(&mut self, applicant: &Applicant, observed: &Observed) -> Result<(), Refusal> {
        let before = self.clone();
        let bad_token = |why: &str| Err(RefusalKind::BadToken.because(format!("The join token {why}.")));
        let Some(token) = self.tokens.get_mut(&applicant.token).filter(|token| token.expires_ms > observed.now_ms)
        else {
            return bad_token("is unknown, revoked or expired; create another");
        };
        if before.joined_with(&applicant.key).is_some() {
            return Ok(());
        }
        if token.uses == 0 {
            return bad_token("is spent; create another");
        }
        if token.role != applicant.role {
            return bad_token(if token.role == NodeRole::Edge { "is for an edge" } else { "is for a storage node" });
        }
        token.uses -= 1;
        let replaces = token.replaces.filter(|old| before.state_of(*old) != Some(NodeState::Removed));
        applicant.check()?;
        let namesake = self.predecessor(applicant, observed)?;
        let kept_id = namesake.filter(|_| applicant.role == NodeRole::Edge);
        let id = kept_id.map_or_else(|| self.next_id(), Ok)?;
        let Applicant { key, name, role, quic, http, zone, .. } = applicant.clone();
        let (name, state, since_ms) = (name.unwrap_or_else(|| id.to_string()), NodeState::Active, observed.now_ms);
        self.nodes.insert(id, Node { name, role, quic, http, zone, state, since_ms, is_absent: false, key: Some(key) });
        for old in [replaces, namesake].into_iter().flatten().filter(|old| *old != id) {
            self.member_mut(old)?.enter(NodeState::Leaving, observed.now_ms);
            self.check_departure(old, &before, observed)?;
        }
        Ok(())
    }

    /// The silent member whose name the applicant takes over.
    fn predecessor(&self, applicant: &Applicant, observed: &Observed) -> Result<Option<NodeId>, Refusal> {
        let conflict = |message: String| Err(RefusalKind::Conflict.because(message));
        let answers_at = |(id, node): &(NodeId, &Node)| node.quic == applicant.quic && observed.answers(*id);
        if let Some((id, node)) = self.members().find(answers_at) {
            return conflict(format!("{id} answers at {}; give the new node an address of its own.", node.quic));
        }
        let named = self.members().filter(|(_, node)| Some(&node.name) == applicant.name.as_ref());
        match named.last() {
            Some((id, node)) if observed.answers(id) || node.role != applicant.role => {
                conflict(format!("{id} has the name {:?} and still answers or has another role.", node.name))
            }
            Some((id, _)) => Ok(Some(id)),
            None => Ok(None),
        }
    }

    fn next_id(&mut self) -> Result<NodeId, Refusal> {
        let full = |why: String| RefusalKind::Conflict.because(format!("No further node can join: {why}."));
        if self.members().count() >= NODES_MAX {
            return Err(full(format!("the cluster has {NODES_MAX} members")));
        }
        self.last_id.0 = self.last_id.0.checked_add(1).ok_or_else(|| full("all node ids are used".into()))?;
        Ok(self.last_id)
    }
}

impl Applicant {
    fn check(&self) -> Result<(), Refusal> {
        if self.name.as_ref().is_some_and(|name| name.len() > NAME_BYTES_MAX || !is_word(name)) {
            let message = format!("A node's name has 1 to {NAME_BYTES_MAX} letters, digits, '-', '_' and '.'.");
            return Err(RefusalKind::Invalid.because(message));
        }
        check_zone(&self.zone)?;
        [&self.quic, &self.http].into_iter().try_for_each(|address| check_address(address))
    }
}
