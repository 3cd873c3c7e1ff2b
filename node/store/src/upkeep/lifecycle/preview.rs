//! Counts what the lifecycle rules of an importing bucket would delete at once.

use mucura_metadata::{View, version_at};
use mucura_runtime::BoxFuture;
use mucura_types::BucketId;

use super::due_action::Action;
use super::page::{self, Look};
use super::place::Place;
use super::{PAGE, day_length};
use crate::error::StoreError;
use crate::store::Store;
use crate::work::walk::{self, Within};

impl Store {
    /// The number and size of the versions that the bucket's rules expire now. Imported versions keep their dates, so
    /// that may be most of them.
    pub fn count_expired<'a>(
        &'a self,
        name: &'a str,
        id: BucketId,
    ) -> BoxFuture<'a, Result<(u64, u64), StoreError>> {
        Box::pin(async move {
            let now_ms = self.metadata().consensus.clock().now_ms();
            let look =
                Look { now_ms, day: day_length(self.config().lifecycle_day), rows: PAGE, actions_max: PAGE };
            let first = walk::Place { bucket: name.to_owned(), within: Within::Versions { id, after: None } };
            let (mut next, mut versions, mut bytes) = (Some(Place { walk: first, newer: None }), 0, 0);
            while let Some(place) = next.filter(|place| place.walk.within != Within::Behind) {
                let read = move |view: &dyn View| {
                    let (page, mut sizes) = (page::read_for(view, place, look, Some(id))?, Vec::new());
                    for due in page.section.into_iter().flat_map(|section| section.due_actions) {
                        let order = match due.action {
                            Action::Expire { at } => at,
                            Action::ExpireVersion { is, .. } => is.at,
                            Action::RemoveMarker { .. }
                            | Action::Transition { .. }
                            | Action::Abort { .. } => continue,
                        };
                        sizes.extend(
                            version_at(view, id, &due.key, order)?.map(|version| version.summary.size),
                        );
                    }
                    Ok((sizes, page.next))
                };
                let (sizes, following) = self.metadata().read(read).await?;
                (versions, bytes, next) =
                    (versions + sizes.len() as u64, bytes + sizes.iter().sum::<u64>(), following);
            }
            Ok((versions, bytes))
        })
    }
}
