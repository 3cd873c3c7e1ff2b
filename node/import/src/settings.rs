//! Makes the settings of the bucket equal to those at the source, and reports those that cannot be copied.

use std::ops::ControlFlow;

use mucura_backends::{Reply, S3Request};
use mucura_metadata::imports::Severity;
use mucura_metadata::{BucketChange, BucketDocument, ImportStep, ObjectLock, Ownership, Versioning};
use mucura_s3::imported::{bucket_change, known_classes, notification_change};
use mucura_s3_wire::config::encryption::EncryptionConfiguration;
use mucura_s3_wire::config::lifecycle::{MINIMUM_SIZE_HEADER, MinimumSize};
use mucura_s3_wire::{ErrorCode, S3Error};

use mucura_s3_wire::request::BucketSetting;
use mucura_s3_wire::xml::foreign::{
    count_elements, parse_acl, parse_creation_time, parse_lifecycle, parse_uploads, parse_versioning,
};

use crate::error::ImportError;
use crate::pass::Pass;
use crate::source::{Source, malformed};
use crate::users::map_acl;

/// The settings that are stored as documents, with the name of their subresource.
const DOCUMENTS: [(&str, BucketSetting, BucketDocument); 5] = [
    ("cors", BucketSetting::Cors, BucketDocument::Cors),
    ("encryption", BucketSetting::Encryption, BucketDocument::Encryption),
    ("lifecycle", BucketSetting::Lifecycle, BucketDocument::Lifecycle),
    ("tagging", BucketSetting::Tagging, BucketDocument::Tagging),
    ("website", BucketSetting::Website, BucketDocument::Website),
];
const UPLOADS_LISTED_MAX: usize = 50;

fn rejected(error: S3Error) -> ImportError {
    match error.code {
        // The usual message of this error would blame the operator.
        ErrorCode::MalformedXml => {
            ImportError::refused("it has elements or values that Mucura does not support")
        }
        _ => ImportError::refused(error.message),
    }
}

impl Pass {
    /// Breaks if it is unknown whether the source has versioning, because no object can then be read as it was listed.
    pub(crate) async fn copy_settings(&self) -> Result<ControlFlow<()>, ImportError> {
        // Without these two, the versions could not be stored as they are.
        if let Err(error) = self.copy_versioning().await {
            return self.attempt("versioning", Severity::Blocking, Err(error)).map(ControlFlow::Break);
        }
        self.attempt("Object Lock configuration", Severity::Blocking, self.copy_lock().await)?;
        self.attempt("ACL", Severity::NotCopied, self.copy_access().await)?;
        for (name, setting, document) in DOCUMENTS {
            let removal = BucketChange::Document { document, text: None };
            self.attempt(
                document.name(),
                Severity::NotCopied,
                self.copy_setting(name, setting, removal).await,
            )?;
        }
        let block = self
            .copy_setting(
                "publicAccessBlock",
                BucketSetting::PublicAccessBlock,
                BucketChange::PublicAccess(None),
            )
            .await;
        self.attempt("public access block", Severity::NotCopied, block)?;
        self.attempt("notification configuration", Severity::NotCopied, self.copy_notification().await)?;
        // A policy may deny access, so the bucket must not open without it by accident.
        let severity = if self.config.skips_policy { Severity::NotCopied } else { Severity::Blocking };
        self.attempt("policy", severity, self.copy_policy().await)?;
        self.attempt("list of multipart uploads", Severity::NotCopied, self.report_leftovers().await)
            .map(ControlFlow::Continue)
    }

    fn attempt(
        &self,
        what: &str,
        severity: Severity,
        result: Result<(), ImportError>,
    ) -> Result<(), ImportError> {
        match result {
            Err(error) if error.is_permanent() => {
                self.report(severity, None, format_args!("{what}: {error}"))
            }
            other => other?,
        }
        Ok(())
    }

    async fn setting(&self, name: &'static str) -> Result<Option<Reply>, ImportError> {
        self.source.subresource(S3Request::get_bucket(), name).await
    }

    /// Makes a change, unless the bucket is like that already.
    async fn apply(&self, change: BucketChange) -> Result<(), ImportError> {
        let (bucket, fresh) = (self.read_bucket().await?, self.fresh().await?);
        let is_there = match &change {
            BucketChange::Versioning(versioning) => bucket.versioning == *versioning,
            BucketChange::Lock(default) => bucket.lock == Some(ObjectLock { default: *default }),
            BucketChange::Acl(acl) => bucket.acl == *acl,
            BucketChange::Ownership(ownership) => bucket.ownership == *ownership,
            BucketChange::PublicAccess(block) => bucket.public_access == *block,
            BucketChange::Document { document, text } => fresh.document(&bucket, *document).await? == *text,
            BucketChange::Notification(new) => {
                fresh.document(&bucket, BucketDocument::Notification).await?.as_ref()
                    == new.as_ref().map(|new| &new.text)
            }
            BucketChange::Replication(_) => true,
        };
        if !is_there {
            self.store().import(self.id, ImportStep::Setting(change)).await?;
        }
        Ok(())
    }

    fn change_for(
        &self,
        setting: BucketSetting,
        reply: Option<Reply>,
    ) -> Result<Option<BucketChange>, ImportError> {
        let Some(reply) = reply else { return Ok(None) };
        let minimum_size = reply.header(MINIMUM_SIZE_HEADER).and_then(|size| MinimumSize::parse(size).ok());
        bucket_change(setting, reply.body, minimum_size, &self.importer.storage_classes).map_err(rejected)
    }

    async fn copy_setting(
        &self,
        name: &'static str,
        setting: BucketSetting,
        removal: BucketChange,
    ) -> Result<(), ImportError> {
        let mut reply = self.setting(name).await?;
        if setting == BucketSetting::Lifecycle {
            reply = reply.map(|reply| self.usable_rules(reply)).transpose()?.flatten();
        }
        if setting == BucketSetting::Encryption {
            reply = reply.map(|reply| self.usable_encryption(reply)).transpose()?;
        }
        self.apply(self.change_for(setting, reply)?.unwrap_or(removal)).await
    }

    fn usable_encryption(&self, reply: Reply) -> Result<Reply, ImportError> {
        let report = |name: &str| {
            self.report(
                Severity::NotCopied,
                None,
                format_args!("default encryption: Mucura does not support its option {name}"),
            );
            Ok(())
        };
        let kept = EncryptionConfiguration::parse_with(&reply.body, report).map_err(rejected)?;
        Ok(Reply { body: kept.to_xml().into(), ..reply })
    }

    /// Reports the lifecycle rules that cannot be applied here, and returns the others; `None` if there are none.
    fn usable_rules(&self, reply: Reply) -> Result<Option<Reply>, ImportError> {
        let (kept, left_out) =
            parse_lifecycle(&reply.body, &known_classes(&self.importer.storage_classes)).map_err(rejected)?;
        for (id, error) in left_out {
            self.report(
                Severity::NotCopied,
                None,
                format_args!("lifecycle rule {id:?}: {}", rejected(error)),
            );
        }
        Ok((!kept.rules.is_empty()).then(|| Reply { body: kept.to_xml().into(), ..reply }))
    }

    async fn copy_versioning(&self) -> Result<(), ImportError> {
        let Some(reply) = self.setting("versioning").await? else { return Ok(()) };
        let versioning = parse_versioning(&reply.body).map_err(|_| malformed("a document"))?;
        for name in versioning.extensions {
            self.report(
                Severity::NotCopied,
                None,
                format_args!("versioning: Mucura does not support its option {name}"),
            );
        }
        match versioning.is_enabled {
            Some(true) => self.apply(BucketChange::Versioning(Versioning::Enabled)).await,
            Some(false) => self.apply(BucketChange::Versioning(Versioning::Suspended)).await,
            None => Ok(()),
        }
    }

    async fn copy_lock(&self) -> Result<(), ImportError> {
        match self.change_for(BucketSetting::ObjectLock, self.setting("object-lock").await?)? {
            Some(change) => self.apply(change).await,
            None => Ok(()),
        }
    }

    /// Copies the ACL, the object ownership and the creation time.
    async fn copy_access(&self) -> Result<(), ImportError> {
        let foreign = self
            .setting("acl")
            .await?
            .map(|reply| parse_acl(&reply.body))
            .transpose()
            .map_err(|_| malformed("an ACL"))?;
        self.copy_creation_time(foreign.as_ref().and_then(|acl| acl.owner.as_deref())).await?;
        let (acl, unknown) = match foreign {
            Some(acl) => map_acl(&self.fresh().await?, &self.config.users, &acl, self.bucket.owner).await?,
            None => (None, Vec::new()),
        };
        if !unknown.is_empty() {
            self.report(
                Severity::Differs,
                None,
                format_args!("ACL: it lacks the grants to unknown users: {}", unknown.join(", ")),
            );
        }
        let ownership =
            self.change_for(BucketSetting::OwnershipControls, self.setting("ownershipControls").await?)?;
        // A bucket never has both an ACL and enforced ownership, not even between two steps.
        let changes = match ownership.unwrap_or(BucketChange::Ownership(None)) {
            enforced @ BucketChange::Ownership(Some(Ownership::BucketOwnerEnforced)) => {
                [BucketChange::Acl(None), enforced]
            }
            other => [other, BucketChange::Acl(acl)],
        };
        for change in changes {
            self.apply(change).await?;
        }
        Ok(())
    }

    /// Most stores list a bucket only to its owner, whose imported key is used if the import's own key does not see it.
    async fn copy_creation_time(&self, owner: Option<&str>) -> Result<(), ImportError> {
        let mut created = self.creation_time(&self.source).await?;
        if let (None, Some(owner)) = (created, owner)
            && let Some(key) = self.fresh().await?.imported_key(owner).await?
        {
            created = self
                .creation_time(&Source::new(self.source.client.with_key(key.access_key, key.secret_key)))
                .await?;
        }
        match created.filter(|created| *created != self.bucket.created) {
            Some(created) => Ok(self.store().import(self.id, ImportStep::Created(created)).await?),
            None => Ok(()),
        }
    }

    async fn creation_time(&self, source: &Source) -> Result<Option<mucura_types::Timestamp>, ImportError> {
        let reply = source.exchange(S3Request::list_buckets()).await?;
        Ok(parse_creation_time(&reply.body, self.source_bucket()).ok().flatten())
    }

    async fn copy_notification(&self) -> Result<(), ImportError> {
        let Some(reply) = self.setting("notification").await? else {
            return self.apply(BucketChange::Notification(None)).await;
        };
        let webhooks = self.fresh().await?.webhooks().await?.into_iter().map(|(name, _)| name).collect();
        let change = notification_change(&reply.body, &webhooks).map_err(rejected)?;
        // A queue of another store would be created here under its name, and nobody would read it.
        let text = String::from_utf8_lossy(&reply.body);
        if text.matches("arn:").count() != text.matches("arn:mucura:").count() {
            return Err(ImportError::refused("it names queues or topics of the other store"));
        }
        self.apply(change).await
    }

    async fn copy_policy(&self) -> Result<(), ImportError> {
        let stored = match self.setting("policy").await? {
            None => Ok(None),
            Some(_) if self.config.skips_policy => {
                Err(ImportError::refused("it was skipped with --skip-policy"))
            }
            Some(reply) => self.convert_policy(&String::from_utf8_lossy(&reply.body)).await.map(Some),
        };
        // The policy of an earlier pass must not stay in force if the source now has one that cannot be copied.
        let text = stored.as_ref().ok().cloned().flatten().map(Into::into);
        if stored.as_ref().err().is_none_or(ImportError::is_permanent) {
            self.apply(BucketChange::Document { document: BucketDocument::Policy, text }).await?;
        }
        stored.map(drop)
    }

    /// Reports what is never copied: open multipart uploads, replication and logging.
    async fn report_leftovers(&self) -> Result<(), ImportError> {
        for (name, element) in [("replication", "Rule"), ("logging", "LoggingEnabled")] {
            if self
                .setting(name)
                .await
                .ok()
                .flatten()
                .is_some_and(|reply| count_elements(&reply.body, element) > 0)
            {
                self.report(
                    Severity::NotCopied,
                    None,
                    format_args!("{name} configuration: it refers to the other store"),
                );
            }
        }
        let request = S3Request::get_bucket().query("max-uploads", &UPLOADS_LISTED_MAX.to_string());
        let Some(reply) = self.source.subresource(request, "uploads").await? else { return Ok(()) };
        let (keys, has_more) = parse_uploads(&reply.body).map_err(|_| malformed("a listing"))?;
        for key in keys {
            self.report(
                Severity::NotCopied,
                None,
                format_args!("open multipart upload of {key}: the client must start it again"),
            );
        }
        if has_more {
            self.report(Severity::NotCopied, None, "further open multipart uploads");
        }
        Ok(())
    }
}
