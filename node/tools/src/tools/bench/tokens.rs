//! Issues a token for each of a run's wallets, and revokes them afterwards.

use std::{cell::RefCell, collections::BTreeSet, time::Duration};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use stakehold_actors::{api::Request, domain::types::AccountId};
use tokio::time::{sleep, timeout};

use super::{run::Progress, setup::retry, workload::Workload};
use crate::client::{ClientError, HttpClient, Target};

/// Tokens that a run may have to revoke. The cluster revokes one account at a time, and scans all tokens for each.
pub const REVOCABLE_MAX: u64 = 10_000;
const ISSUES_AT_ONCE: usize = 256;
const REVOCATIONS_AT_ONCE: usize = 8;
/// How long to wait for a node to learn the new tokens.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Tokens {
    target: Target,
    /// An account is entered before its request leaves, so the run can be dropped at any point.
    accounts: RefCell<BTreeSet<AccountId>>,
}

impl Tokens {
    pub fn new(target: &Target) -> Self {
        Self { target: target.clone(), accounts: RefCell::default() }
    }

    /// New clients for all nodes, with the operator's token.
    pub(super) fn nodes(&self) -> Result<Vec<HttpClient>, ClientError> {
        HttpClient::for_each_node(std::slice::from_ref(&self.target))
    }

    /// Returns the tokens of the first `wallets` wallets, in order.
    pub async fn issue(
        &self,
        workload: &Workload,
        wallets: u64,
        progress: &Progress<'_>,
    ) -> Result<Vec<String>, ClientError> {
        let nodes = self.nodes()?;
        let issue = |n: u64| {
            let account = workload.account(n);
            self.accounts.borrow_mut().insert(account);
            progress("issuing tokens", n * 1000 / wallets);
            at_any(&nodes, account, move |node| node.issue_token(account))
        };
        let mut tokens: Vec<String> =
            stream::iter(1..wallets).map(issue).buffered(ISSUES_AT_ONCE).try_collect().await?;
        // The last one is committed after all others, so a node that accepts it accepts them all.
        let last = issue(wallets).await?;
        for node in &nodes {
            let (node, account) = (node.with_token(Some(&last)), workload.account(wallets));
            let accepted = async {
                while let Err(ClientError::Unauthorized(_)) = node.call(Request::GetAccount { account }).await {
                    sleep(Duration::from_millis(10)).await;
                }
            };
            // A node that lags for longer shows in the report as refusals.
            let _ = timeout(REPLICATION_TIMEOUT, accepted).await;
        }
        tokens.push(last);
        Ok(tokens)
    }

    pub fn count(&self) -> usize {
        self.accounts.borrow().len()
    }

    pub async fn revoke(&self) -> Result<(), ClientError> {
        let nodes = self.nodes()?;
        let revoke = |account| at_any(&nodes, account, move |node| node.revoke_tokens(Some(account)));
        stream::iter(self.accounts.take()).map(revoke).buffer_unordered(REVOCATIONS_AT_ONCE).try_collect().await
    }
}

/// Retries an account's request, each time at the next node.
async fn at_any<'a, T, F>(
    nodes: &'a [HttpClient],
    account: AccountId,
    request: impl Fn(&'a HttpClient) -> F,
) -> Result<T, ClientError>
where
    F: Future<Output = Result<T, ClientError>>,
{
    let mut turn = account.0 as usize;
    retry(|| {
        turn += 1;
        request(&nodes[turn % nodes.len()])
    })
    .await
}
