//! Handlers of the calls about this site's copies of the buckets of other sites.

use std::collections::BTreeMap;

use mucura_admin_api::calls::copies::{
    ApproveBucket, BucketCopy, Copies, CopyContents, CopyState, DetachBucket, ListCopies, RemoveCopy,
};
use mucura_s3_wire::time::iso8601;
use mucura_sites::IncomingCopy;
use mucura_types::SiteId;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::sites::sites;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListCopies>(),
    Route::to::<ApproveBucket>(),
    Route::to::<DetachBucket>(),
    Route::to::<RemoveCopy>(),
];

fn answer(copy: IncomingCopy, names: &BTreeMap<SiteId, String>) -> BucketCopy {
    BucketCopy {
        bucket: copy.name,
        home: names.get(&copy.home).cloned().unwrap_or_else(|| copy.home.to_string()),
        name_at_home: copy.name_at_home,
        state: match copy.state {
            mucura_sites::CopyState::Replicating => CopyState::Replicating,
            mucura_sites::CopyState::Waiting => CopyState::Waiting,
            mucura_sites::CopyState::Refused => CopyState::Refused,
            mucura_sites::CopyState::Ended => CopyState::Ended,
        },
        stored: copy.has_copy,
    }
}

impl Handler for ListCopies {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Copies, AdminError> {
        let sites = sites(node)?;
        let names = sites.names().await?;
        Ok(Copies { copies: sites.copies().await?.into_iter().map(|copy| answer(copy, &names)).collect() })
    }
}

impl Handler for ApproveBucket {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<BucketCopy, AdminError> {
        let sites = sites(node)?;
        Ok(answer(sites.approve(&self.bucket, self.from.as_deref()).await?, &sites.names().await?))
    }
}

impl Handler for DetachBucket {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<BucketCopy, AdminError> {
        let sites = sites(node)?;
        Ok(answer(sites.detach(&self.bucket, self.from.as_deref()).await?, &sites.names().await?))
    }
}

impl Handler for RemoveCopy {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<CopyContents, AdminError> {
        let removed = self.remove.unwrap_or(false);
        let contents = sites(node)?.remove_copy(&self.bucket, !removed).await?;
        let until_ms = Some(contents.locked_until.0).filter(|until| *until > node.runtime.clock.now_ms());
        Ok(CopyContents {
            bucket: self.bucket,
            versions: contents.versions,
            bytes: contents.bytes,
            locked: contents.locked,
            legal_holds: contents.held,
            locked_until: until_ms.map(iso8601),
            removed,
        })
    }
}
