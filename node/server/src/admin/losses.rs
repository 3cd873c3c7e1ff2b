//! Handler of the call that lists what was lost with another site, or by a takeover.

use mucura_admin_api::calls::losses::{
    ListLosses, Losses, LostAccountChange, LostBucket, LostObject, LostSetting, LostSite,
};
use mucura_metadata::merge::Dot;
use mucura_metadata::{Loss, LossRecord};
use mucura_s3_wire::time::iso8601;
use mucura_types::{BucketId, SiteId};
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::one_space::describe_bucket;
use crate::admin::sites::sites;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<ListLosses>()];

/// The most objects in one answer.
const PAGE: usize = 1000;

impl Handler for ListLosses {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Losses, AdminError> {
        let sites = sites(node)?;
        let invalid =
            || AdminError::invalid("`place` must be the continuation token from the previous response");
        let after = self.place.map(|text| parse_place(&text).ok_or_else(invalid)).transpose()?;
        let mut answer = Losses {
            sites: Vec::new(),
            settings: Vec::new(),
            accounts: Vec::new(),
            buckets: Vec::new(),
            incomplete: Vec::new(),
            objects: Vec::new(),
            place: None,
        };
        if after.is_none() {
            for LossRecord { at, site, loss } in sites.losses().await? {
                let at = iso8601(at.0);
                match loss {
                    Loss::ChangesAfter(time) => {
                        answer.sites.push(LostSite { site, at, in_step: time.map(|time| iso8601(time.0)) });
                    }
                    Loss::Setting { bucket, setting, previous } => {
                        let previous = previous.and_then(|text| String::from_utf8(text.into()).ok());
                        answer.settings.push(LostSetting { bucket, setting, site, at, previous });
                    }
                    Loss::Account { account, setting } => {
                        answer.accounts.push(LostAccountChange { account, setting, site, at })
                    }
                }
            }
            for mucura_sites::LostBucket { name, owner, site } in sites.lost_buckets().await? {
                answer.buckets.push(LostBucket { bucket: name, owner, site });
            }
            answer.incomplete.extend(
                sites.kept_buckets().await?.into_iter().filter(|it| it.has_losses).map(describe_bucket),
            );
        }
        let objects = sites.lost_objects(after, PAGE).await?;
        let last = objects.last().filter(|_| objects.len() == PAGE).map(|last| last.place);
        answer.place = last.map(|(bucket, dot)| format!("{}:{}:{}", bucket.0, dot.site.0, dot.sequence));
        answer.objects.extend(objects.into_iter().map(
            |mucura_sites::LostObject { bucket, lost, .. }| LostObject {
                bucket,
                key: String::from_utf8_lossy(&lost.key).into_owned(),
                version: lost.version.id(lost.order).to_string(),
                size: lost.version.summary.size,
                modified: iso8601(lost.version.summary.modified.0),
                replaced: lost.has_fallback,
            },
        ));
        Ok(answer)
    }
}

fn parse_place(text: &str) -> Option<(BucketId, Dot)> {
    let (bucket, rest) = text.split_once(':')?;
    let (site, sequence) = rest.split_once(':')?;
    let dot = Dot { site: SiteId(site.parse().ok()?), sequence: sequence.parse().ok()? };
    Some((BucketId(bucket.parse().ok()?), dot))
}
