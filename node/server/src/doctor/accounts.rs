//! Checks the accounts of the site against its linked sites.

use mucura_admin_api::calls::doctor::Finding;
use mucura_identity::{AccountError, Accounts, identities};
use mucura_metadata::accounts::{Kind, followed_entries, indexed};
use mucura_metadata::peers;

use super::warning;
use crate::serve::Node;

const SUBJECT: &str = "accounts";
const DUPLICATES_MAX: usize = 20;

/// Every node would find the same, so only the leader reports.
pub(super) async fn examine(node: &Node) -> Vec<Finding> {
    let status = node.consensus.status().await;
    if status.leader != Some(status.node) {
        return Vec::new();
    }
    let problems = node.store.read_accounts(problems).await.ok().and_then(Result::ok);
    problems.unwrap_or_default().into_iter().map(|text| warning(SUBJECT, text)).collect()
}

fn problems(accounts: &Accounts<'_>) -> Result<Vec<String>, AccountError> {
    let mut problems = Vec::new();
    let mut is_in_use = false;
    for kind in [Kind::Group, Kind::Account, Kind::Key] {
        is_in_use = is_in_use || !indexed(accounts.view, kind, None)?.is_empty();
    }
    for (site, peer) in peers(accounts.view)? {
        if is_in_use && followed_entries(accounts.view, site)?.is_none() {
            problems.push(format!(
                "the site {} has not exchanged accounts with this one, which needs format version 3. Temporary \
                 credentials and keys with a scope do not work there, and a Deny against a group has no effect there",
                peer.name
            ));
        }
    }
    for names in identities::duplicates(accounts)?.into_iter().take(DUPLICATES_MAX) {
        problems.push(format!(
            "the users {} have the same identity, as one person enrolled at two sites; see `mucuractl user hand-over`",
            names.join(" and ")
        ));
    }
    Ok(problems)
}
