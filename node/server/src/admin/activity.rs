//! Handlers of the calls about the requests that this node has served recently.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use mucura_admin_api::calls::activity::{
    Activity, DurationCount, GetActivity, ListNotableRequests, Load, NotableRequest, NotableRequests,
};
use mucura_console::describe::{owner_name, time};
use mucura_identity::AccountError;
use mucura_metadata::bucket_name;
use mucura_store::Tally;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<GetActivity>(), Route::to::<ListNotableRequests>()];

/// How many are listed for their requests, and how many more for their bytes.
const BUSIEST: usize = 50;

impl Handler for GetActivity {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Activity, AdminError> {
        let (window, tallies) = node.store.activity().recent();
        let read = node.store.read_accounts(move |accounts| {
            let (mut users, mut buckets) = (BTreeMap::<_, Tally>::new(), BTreeMap::<_, Tally>::new());
            for ((user, bucket), tally) in &tallies {
                users.entry(*user).or_default().add(tally);
                bucket.iter().for_each(|bucket| buckets.entry(*bucket).or_default().add(tally));
            }
            Ok::<_, AccountError>(Activity {
                window_ms: u64::try_from(window.as_millis()).unwrap_or(u64::MAX),
                users: busiest(users, |id| owner_name(accounts, id))?,
                buckets: busiest(buckets, |id| {
                    Ok(bucket_name(accounts.view, id)?.unwrap_or_else(|| "(deleted)".to_owned()))
                })?,
            })
        });
        Ok(read.await??)
    }
}

fn busiest<T>(
    tallies: BTreeMap<T, Tally>,
    name: impl Fn(T) -> Result<String, AccountError>,
) -> Result<Vec<Load>, AccountError> {
    let mut all = Vec::from_iter(tallies);
    all.sort_by_key(|(_, tally)| Reverse(tally.traffic.requests));
    if let Some(others) = all.get_mut(BUSIEST..) {
        others.sort_by_key(|(_, tally)| {
            Reverse(tally.traffic.uploaded.saturating_add(tally.traffic.downloaded))
        });
    }
    let load = |(id, Tally { traffic, failures, durations })| {
        Ok(Load {
            name: name(id)?,
            requests: traffic.requests,
            failures,
            received_bytes: traffic.uploaded,
            sent_bytes: traffic.downloaded,
            durations: durations
                .into_iter()
                .map(|(below_us, requests)| DurationCount { below_us, requests })
                .collect(),
        })
    };
    all.into_iter().take(2 * BUSIEST).map(load).collect()
}

impl Handler for ListNotableRequests {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<NotableRequests, AdminError> {
        let ((kept, count), own) = (node.store.activity().notable(), node.membership.node);
        let read = node.store.read_accounts(move |accounts| {
            let node_name =
                mucura_metadata::node(accounts.view, own)?.map(|node| node.name).unwrap_or_default();
            let describe = |request: mucura_store::NotableRequest| {
                Ok(NotableRequest {
                    time: time(request.ended),
                    node: node_name.clone(),
                    request_id: request.request_id,
                    user: request.user,
                    operation: request.operation.to_owned(),
                    bucket: request.bucket.map(|id| bucket_name(accounts.view, id)).transpose()?.flatten(),
                    path: request.path,
                    status: request.status,
                    error: request.error.map(str::to_owned),
                    failed: request.has_failed,
                    duration_ms: u64::try_from(request.duration.as_millis()).unwrap_or(u64::MAX),
                    received_bytes: request.traffic.uploaded,
                    sent_bytes: request.traffic.downloaded,
                })
            };
            kept.into_iter().map(describe).collect::<Result<_, AccountError>>()
        });
        Ok(NotableRequests { requests: read.await??, count })
    }
}
