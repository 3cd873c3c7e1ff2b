//! Reads the owner, tags, ACL, lock and storage class of a version at the source.

use futures_util::future::try_join4;
use http::Method;
use mucura_backends::Reply;
use mucura_metadata::imports::Severity;
use mucura_metadata::placement::STANDARD_CLASS;
use mucura_metadata::{Attributes, Lock, Ownership};
use mucura_s3_wire::S3Error;
use mucura_s3_wire::config::lock::parse_legal_hold;
use mucura_s3_wire::xml::foreign::{ListedEntry, parse_acl, parse_retention, parse_tags};
use mucura_types::UserId;

use crate::error::ImportError;
use crate::pass::Pass;
use crate::source::{malformed, request_for};
use crate::users::{find_user, map_acl};

impl Pass {
    /// The user who owns a version here. The bucket's owner gets those of its former owner, and of users who were not imported.
    pub(crate) async fn owner_of(&self, former: Option<&str>) -> Result<UserId, ImportError> {
        let Some(former) = former.filter(|id| Some(*id) != self.former_owner.as_deref()) else {
            return Ok(self.bucket.owner);
        };
        Ok(find_user(&self.fresh().await?, &self.config.users, former).await?.unwrap_or(self.bucket.owner))
    }

    async fn document<T>(
        &self,
        entry: &ListedEntry,
        name: &'static str,
        is_possible: bool,
        parse: fn(&[u8]) -> Result<T, S3Error>,
    ) -> Result<Option<T>, ImportError> {
        if !is_possible {
            return Ok(None);
        }
        let reply =
            self.source.subresource(request_for(Method::GET, entry, self.is_versioned()), name).await?;
        reply
            .map(|Reply { body, .. }| parse(&body).map_err(|_| malformed(&format!("a {name} document"))))
            .transpose()
    }

    /// The owner of a version, unless it has one here already, and those of its attributes that can change.
    pub(crate) async fn changeable_attributes(
        &self,
        entry: &ListedEntry,
        owner: Option<UserId>,
    ) -> Result<(UserId, Attributes), ImportError> {
        let (has_locks, has_acls) =
            (self.bucket.lock.is_some(), self.bucket.ownership != Some(Ownership::BucketOwnerEnforced));
        let (tags, acl, retention, legal_hold) = try_join4(
            self.document(entry, "tagging", true, parse_tags),
            self.document(entry, "acl", has_acls, parse_acl),
            self.document(entry, "retention", has_locks, parse_retention),
            self.document(entry, "legal-hold", has_locks, parse_legal_hold),
        )
        .await?;
        let owner = match owner {
            Some(owner) => owner,
            None => self.owner_of(entry.owner.as_deref()).await?,
        };
        let (acl, unknown) = match acl {
            Some(acl) => map_acl(&self.fresh().await?, &self.config.users, &acl, owner).await?,
            None => (None, Vec::new()),
        };
        if !unknown.is_empty() {
            self.report(
                Severity::Differs,
                Some(entry),
                format_args!("its ACL lacks the grants to unknown users: {}", unknown.join(", ")),
            );
        }
        // MinIO returns tags in a different order each time.
        let mut tags = tags.unwrap_or_default();
        tags.sort();
        let lock = Lock { retention: retention.flatten(), legal_hold };
        let storage_class = entry.storage_class.clone().filter(|class| class != STANDARD_CLASS);
        Ok((owner, Attributes { tags, acl, lock, storage_class, ..Attributes::default() }))
    }
}
