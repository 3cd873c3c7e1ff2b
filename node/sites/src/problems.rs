//! Finds what keeps this site and the others from having the same objects and settings.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use mucura_metadata::stewards::{self, Cause, Stewardship};
use mucura_metadata::{
    BucketRecord, CopyNote, EventTarget, ExecuteError, Scope, View, WritingSites, buckets_from, copy_note,
    exchange, notification_rules, peers, scope, shared_with, site_name, webhook,
};
use mucura_types::{SiteId, Timestamp};

use crate::copies::CopyState;
use crate::error::SitesError;
use crate::sites::Sites;

/// Two sites that work note every ten seconds that they are in sync.
const OUT_OF_SYNC_MS: u64 = 30_000;
/// The most buckets that one message names.
const NAMED_MAX: usize = 3;

/// Something about the replication that an operator should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// Whether the sites stay different until somebody acts.
    pub is_fault: bool,
    pub text: String,
}

/// What can be wrong with a bucket. Each variant has the name of the site or webhook that it concerns.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Issue {
    Held(String),
    PausedAt(String),
    RefusedBy(String),
    WaitingAt(String),
    WaitingHere(String),
    MissingWebhook(String),
    Interrupted,
    WithoutAnchors(String),
}

impl Sites {
    /// Lists the problems. With `pings`, a site that is out of sync is also asked whether it answers, which can take seconds.
    ///
    /// # Errors
    /// `Store`.
    pub fn problems(&self, pings: bool) -> BoxFuture<'_, Result<Vec<Problem>, SitesError>> {
        Box::pin(async move {
            let mut found = self.sites_out_of_sync(pings).await?;
            let (own, names) = (self.inner().site, self.names().await?);
            found.extend(self.read(move |view| moved_accounts(view, own)).await?);
            let name_of = move |site: SiteId| names.get(&site).cloned().unwrap_or_else(|| site.to_string());
            let mut issues: BTreeMap<Issue, Vec<String>> = BTreeMap::new();
            for copy in self.copies().await?.into_iter().filter(|copy| copy.state == CopyState::Waiting) {
                issues.entry(Issue::WaitingHere(name_of(copy.home))).or_default().push(copy.name);
            }
            let read = move |view: &dyn View| {
                for (name, bucket) in buckets_from(view, "", usize::MAX)? {
                    for issue in issues_of(view, own, &bucket, &name_of)? {
                        issues.entry(issue).or_default().push(name.clone());
                    }
                }
                Ok(issues)
            };
            found.extend(self.scan(read).await?.into_iter().map(|(issue, buckets)| issue.problem(&buckets)));
            Ok(found)
        })
    }

    /// The sites that have buckets in common with this one, and have not been in sync with it recently.
    ///
    /// # Errors
    /// `Store`.
    pub async fn sites_out_of_sync(&self, pings: bool) -> Result<Vec<Problem>, SitesError> {
        let now = self.now();
        let read = move |view: &dyn View| {
            let mut found = Vec::new();
            for (site, peer) in peers(view)? {
                let in_sync = exchange(view, site)?.in_step;
                if now.since_ms(in_sync) > OUT_OF_SYNC_MS && !shared_with(view, site)?.is_empty() {
                    found.push((site, peer, in_sync));
                }
            }
            Ok(found)
        };
        let mut found = Vec::new();
        for (site, peer, in_sync) in self.scan(read).await? {
            let is_fault = pings && !self.answers(site, &peer).await;
            let time = match in_sync == Timestamp::default() {
                true => "yet".to_owned(),
                false => format!("for {} s", now.since_ms(in_sync) / 1000),
            };
            let (name, cause) = (peer.name, if is_fault { ", and is unreachable" } else { "" });
            let text = format!(
                "Site {name} has not been in sync with this site {time}{cause}: see `mucuractl site list`."
            );
            found.push(Problem { is_fault, text });
        }
        Ok(found)
    }
}

fn moved_accounts(view: &dyn View, own: SiteId) -> Result<Vec<Problem>, ExecuteError> {
    let (mut found, peers) = (Vec::new(), peers(view)?);
    for (origin, Stewardship { steward, .. }) in stewards::moved(view)? {
        let (name, manager) = (steward.origin_name, site_name(view, steward.site)?);
        let text = match steward.cause {
            Cause::Loss if origin == own => {
                format!(
                    "Site {manager} has declared this site lost, and manages its users and groups. Link the two sites again."
                )
            }
            Cause::Loss if peers.contains_key(&origin) && steward.site != own => format!(
                "Site {manager} has declared {name} lost. Shares and rebuilds here may wait for it until you run \
                 `mucuractl site lost {name}` here too."
            ),
            _ if steward.site != steward.usual && [steward.site, steward.usual].contains(&own) => format!(
                "Site {manager} manages the users and groups of {name}. To return them, run `mucuractl site failback` at {manager}."
            ),
            _ => continue,
        };
        found.push(Problem { is_fault: false, text });
    }
    Ok(found)
}

fn issues_of(
    view: &dyn View,
    own: SiteId,
    bucket: &BucketRecord,
    name_of: &dyn Fn(SiteId) -> String,
) -> Result<Vec<Issue>, ExecuteError> {
    let Some(replication) = bucket.replication.as_ref().filter(|replication| replication.has_peers()) else {
        return Ok(Vec::new());
    };
    let held = scope(view, Scope::Bucket(bucket.id))?.brake.held;
    let mut found: Vec<Issue> = held.into_keys().map(|site| Issue::Held(name_of(site))).collect();
    for &site in &replication.sites {
        found.extend(crate::paths::lacks_anchors(view, site)?.then(|| Issue::WithoutAnchors(name_of(site))));
        found.extend(stewards::is_paused_at(view, site, bucket.id)?.then(|| Issue::PausedAt(name_of(site))));
        match copy_note(view, site, bucket.id)? {
            Some(CopyNote::Waiting) => found.push(Issue::WaitingAt(name_of(site))),
            Some(CopyNote::Refused) => found.push(Issue::RefusedBy(name_of(site))),
            Some(CopyNote::Renamed(_)) | None => {}
        }
    }
    for rule in notification_rules(view, bucket.id)? {
        if let EventTarget::Webhook(name) = rule.target
            && webhook(view, &name)?.is_none()
        {
            found.push(Issue::MissingWebhook(name));
        }
    }
    let is_changing = matches!(
        replication.writes,
        WritingSites::Returning { writes_anywhere: true } | WritingSites::Moving { .. }
    );
    found.extend((is_changing && replication.home == own).then_some(Issue::Interrupted));
    found.sort();
    found.dedup();
    Ok(found)
}

impl Issue {
    fn problem(&self, buckets: &[String]) -> Problem {
        let mut named = buckets.iter().take(NAMED_MAX).cloned().collect::<Vec<_>>().join(", ");
        if buckets.len() > NAMED_MAX {
            named += &format!(" and {} more", buckets.len() - NAMED_MAX);
        }
        let text = match self {
            Self::Held(site) => format!(
                "Replication from {site} to {named} is paused: its changes are held because they delete or \
                 overwrite many objects. If that is intended, run `mucuractl bucket release`."
            ),
            Self::PausedAt(site) => format!(
                "Site {site} has paused the replication of {named}, because this site has deleted or overwritten many objects. \
                 If that is intended, ask its operator to run `mucuractl bucket release`."
            ),
            Self::RefusedBy(site) => {
                format!(
                    "Site {site} has refused or detached {named}, and receives no changes. Contact its operator."
                )
            }
            Self::WaitingAt(site) => {
                format!("Site {site} does not receive {named} until its operator approves the replication.")
            }
            Self::WaitingHere(site) => {
                format!(
                    "Site {site} wants to replicate {named}: run `mucuractl bucket approve` or `bucket detach`."
                )
            }
            Self::MissingWebhook(name) => format!(
                "Writes to {named} at this site send no events to the webhook {name}: add it with `mucuractl webhook add`."
            ),
            Self::WithoutAnchors(site) => format!(
                "Site {site} is below format version 15. Until it is upgraded, a share in {named} can open other \
                 files after a rename or a deletion."
            ),
            Self::Interrupted => format!(
                "A change to the replication of {named} is not finished, so some sites reject writes. If this lasts, \
                 repeat the command."
            ),
        };
        Problem { is_fault: matches!(self, Self::Held(_) | Self::PausedAt(_) | Self::RefusedBy(_)), text }
    }
}
