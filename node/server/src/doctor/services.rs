//! Checks what the site needs outside its nodes: public addresses, identity providers, the mail server and backups.

use mucura_admin_api::calls::doctor::Finding;
use mucura_identity::{AccountError, Accounts, backups};

use super::{fault, fine, warning};
use crate::outside_services::Service;
use crate::serve::Node;

const BACKUP_HOURS_MAX: u64 = 48;

pub(super) async fn examine(node: &Node) -> Vec<Finding> {
    let mut findings = Vec::from_iter(node.address_warnings.iter().map(|text| warning("addresses", text)));
    match node.outside_services.check().await {
        Ok(results) => findings.extend(results.into_iter().map(judge)),
        Err(error) => findings.push(warning("outside services", format!("their state is unknown: {error}"))),
    }
    findings.extend(node.store.read_accounts(backup).await.ok().and_then(Result::ok).flatten());
    findings
}

fn judge(checked: (Service, Result<(), String>)) -> Finding {
    match checked {
        (Service::Issuer(name), Ok(())) => fine(&format!("issuer {name}"), "it publishes its keys"),
        (Service::Issuer(name), Err(reason)) => fault(&format!("issuer {name}"), reason),
        (Service::Mail, Ok(())) => fine("mail server", "it accepts the sender"),
        (Service::Mail, Err(reason)) => warning("mail server", format!("no mail can be sent: {reason}")),
    }
}

/// A site with a backup key is meant to have regular backups.
fn backup(accounts: &Accounts<'_>) -> Result<Option<Finding>, AccountError> {
    let hours = backups::age_s(accounts)? / 3600;
    let is_overdue = hours >= BACKUP_HOURS_MAX && !backups::key_names(accounts)?.is_empty();
    Ok(is_overdue
        .then(|| warning("backups", format!("none for {hours} hours: see docs/runbooks/old-backup.md"))))
}
