//! Lists every reason to refuse a command. The state machine may give any of them, must give one if there is
//! one, and must not refuse without a reason.

use bytes::Bytes;
use mucura_metadata::{
    AbortUpload, Acl, Attributes, BucketChange, BucketCommand, ChangeBucket, ChangeVersion, ChunkRecord,
    Command, CompleteUpload, CreateBucket, DeleteBucket, DeleteObject, ETag, EncryptionMethod, Grantee, Lock,
    MaintenanceCommand, MalformedCommand, NewBucket, Noncurrent, NoteProgress, ObjectCommand, OpenSession,
    Ownership, Rejection, ReplaceDrive, Retention, RetentionMode, Seal, SessionCommand, ShardHome,
    TopologyCommand, UploadCommand, VersionChange, Versioning, WriteCondition, Written,
};
use mucura_types::{BucketId, CHUNK_BYTES_MAX, LegalHold, Order, Timestamp, UserId, WriteId};

use crate::reference::Model;
use crate::shelf::{Shelf, StackedVersion};

/// The largest object (S3, multipart upload limits).
const OBJECT_BYTES_MAX: u64 = 50 << 40;
/// Texts in the histories are either far below their limits or above them.
const TEXT_BYTES_MAX: usize = 12 << 10;
const GRANTS_MAX: usize = 100;
const TOO_LONG: Rejection = Rejection::Malformed(MalformedCommand::TextLength);

fn fails(tags: &[ETag], tag: ETag) -> bool {
    !tags.is_empty() && !tags.contains(&tag)
}

fn if_so(rejection: Rejection, holds: bool) -> Option<Rejection> {
    holds.then_some(rejection)
}

impl Model {
    pub fn reasons(&self, command: &Command) -> Vec<Rejection> {
        match command {
            Command::Session(SessionCommand::OpenSession(OpenSession { node, .. }))
                if node.0 == 0 || node.0 > 2 =>
            {
                vec![Rejection::NoSuchNode]
            }
            Command::Bucket(BucketCommand::CreateBucket(CreateBucket { name, owner, limit, settings })) => {
                self.against_bucket(name, *owner, *limit, settings)
            }
            Command::Bucket(BucketCommand::DeleteBucket(DeleteBucket { name, id })) => {
                match self.buckets.get(name) {
                    Some(shelf) if shelf.id == *id => {
                        let full = self.objects.keys().any(|(bucket, _)| bucket == id);
                        if_so(Rejection::BucketNotEmpty, full).into_iter().collect()
                    }
                    _ => vec![Rejection::NoSuchBucket],
                }
            }
            Command::Bucket(BucketCommand::ChangeBucket(ChangeBucket { bucket, change })) => {
                match self.shelf(*bucket) {
                    Some(shelf) => against_change(shelf, change),
                    None => vec![Rejection::NoSuchBucket],
                }
            }
            Command::Object(ObjectCommand::PutObject(put)) => {
                let mut reasons = self.against_place(put.bucket, &put.key);
                reasons.extend(self.against_attributes(put.bucket, &put.attributes));
                reasons.extend(self.against_condition(put.bucket, &put.key, &put.condition));
                reasons.extend(self.against_body(&put.body, put.size, put.seal));
                reasons
            }
            Command::Object(ObjectCommand::DeleteObject(delete)) => self.against_deletion(delete),
            Command::Object(ObjectCommand::ChangeVersion(change)) => self.against_version_change(change),
            Command::Upload(UploadCommand::CreateUpload(create)) => {
                let mut reasons = self.against_place(create.bucket, &create.key);
                reasons.extend(self.against_attributes(create.bucket, &create.attributes));
                reasons
            }
            Command::Maintenance(MaintenanceCommand::NoteProgress(NoteProgress { work, place })) => {
                if_so(TOO_LONG, work.is_empty() || place.len() > 2048).into_iter().collect()
            }
            Command::Upload(UploadCommand::PutPart(part)) => {
                let mut reasons = self.against_upload(part.bucket, &part.key, part.upload);
                if !(1..=10_000).contains(&part.number) {
                    reasons.push(Rejection::Malformed(MalformedCommand::PartNumber));
                }
                reasons.extend(self.against_body(&part.body, part.size, part.seal));
                reasons
            }
            Command::Upload(UploadCommand::CompleteUpload(complete)) => self.against_completion(complete),
            Command::Upload(UploadCommand::AbortUpload(AbortUpload { bucket, key, upload })) => {
                self.against_upload(*bucket, key, *upload)
            }
            Command::Maintenance(MaintenanceCommand::ShardHome(ShardHome {
                chunk,
                position,
                drive,
                store,
            })) => {
                let mut reasons = Vec::new();
                if !self.chunks.contains_key(chunk) {
                    reasons.push(Rejection::NoSuchChunk);
                }
                let home = self.table.drives(*chunk).get(usize::from(*position));
                if home != Some(drive) || self.drives.get(drive) != Some(store) {
                    reasons.push(Rejection::NoSuchDrive);
                }
                reasons
            }
            Command::Topology(TopologyCommand::ReplaceDrive(ReplaceDrive {
                drive, replaces, store, ..
            })) => match self.drives.get(drive) {
                Some(now) if now == replaces || now == store => vec![],
                _ => vec![Rejection::NoSuchDrive],
            },
            _ => vec![],
        }
    }

    fn against_bucket(&self, name: &str, owner: UserId, limit: u32, with: &NewBucket) -> Vec<Rejection> {
        let mut reasons = against_acl(with.acl.as_ref(), with.ownership);
        if let Some(shelf) = self.buckets.get(name) {
            reasons.push(Rejection::BucketExists { by_you: shelf.owner == owner });
        }
        if self.buckets.values().filter(|shelf| shelf.owner == owner).count() as u64 >= u64::from(limit) {
            reasons.push(Rejection::TooManyBuckets);
        }
        reasons
    }

    fn against_bucket_id(&self, bucket: BucketId) -> Vec<Rejection> {
        if_so(Rejection::NoSuchBucket, self.shelf(bucket).is_none()).into_iter().collect()
    }

    fn against_attributes(&self, bucket: BucketId, attributes: &Attributes) -> Vec<Rejection> {
        let cannot_lock = self.shelf(bucket).is_some_and(|shelf| shelf.locks.is_none());
        let mut reasons = against_lengths(attributes);
        reasons.extend(if_so(Rejection::NoObjectLock, cannot_lock && attributes.lock != Lock::default()));
        reasons
    }

    fn against_deletion(&self, delete: &DeleteObject) -> Vec<Rejection> {
        let DeleteObject { bucket, key, version, condition, .. } = delete;
        let mut reasons = self.against_bucket_id(*bucket);
        // The version whose tag is compared. A delete marker has none.
        let target = match version {
            Some(_) => self.named(*bucket, key, *version).filter(|stacked| !stacked.is_marker()),
            None => self.current(*bucket, key),
        };
        if version.is_none() && (key.is_empty() || key.len() > 1024) {
            reasons.push(TOO_LONG);
        }
        let stack = self.stack(*bucket, key);
        let newest = stack.last().map(|stacked| stacked.order);
        let other = target.zip(condition.if_match.as_ref());
        if other.is_some_and(|(stacked, tags)| fails(tags, stacked.record.summary.etag))
            || (condition.current.is_some() && condition.current != newest)
            || (condition.alone && stack.len() > 1)
            || !self.has_tags(delete)
            || condition.noncurrent.is_some_and(|noncurrent| !self.is_old(delete, noncurrent))
        {
            reasons.push(Rejection::PreconditionFailed);
        }
        if version.is_some() && target.is_some_and(|stacked| self.is_locked(stacked, delete.bypass)) {
            reasons.push(Rejection::Locked);
        }
        reasons
    }

    /// The version that a deletion removes or hides. It may be a delete marker if the request gives its id.
    fn of_deletion(&self, delete: &DeleteObject) -> Option<&StackedVersion> {
        match delete.version {
            Some(_) => self.named(delete.bucket, &delete.key, delete.version),
            None => self.current(delete.bucket, &delete.key),
        }
    }

    fn has_tags(&self, delete: &DeleteObject) -> bool {
        let tags = &delete.condition.tags;
        tags.is_empty()
            || self.of_deletion(delete).is_some_and(|stacked| {
                tags.iter().all(|tag| stacked.record.attributes.tags.iter().any(|has| has == tag))
            })
    }

    /// Whether the deleted version and the newer ones of its key have the places that the request expects.
    fn is_old(&self, delete: &DeleteObject, noncurrent: Noncurrent) -> bool {
        let Some(stacked) = self.of_deletion(delete).filter(|stacked| stacked.order == noncurrent.at) else {
            return false;
        };
        let newer = self.newer(delete.bucket, &delete.key, Some(stacked.order));
        newer.first() == Some(&noncurrent.successor) && newer.len() > usize::from(noncurrent.newer)
    }

    /// The places of the versions of a key that are newer than `than`, the oldest first.
    pub fn newer(&self, bucket: BucketId, key: &Bytes, than: Option<Order>) -> Vec<Order> {
        let orders = self.stack(bucket, key).iter().map(|stacked| stacked.order);
        orders.filter(|order| than.is_some_and(|than| *order > than)).collect()
    }

    /// The retention that protects a version from a client with or without the right to bypass governance. It
    /// is compared with the time of the batch, not with times that were given before.
    fn binding(&self, stacked: &StackedVersion, bypass: bool) -> Option<Retention> {
        let free = bypass.then_some(RetentionMode::Governance);
        let retention = stacked.record.attributes.lock.retention?;
        (retention.until > Timestamp(self.wall) && Some(retention.mode) != free).then_some(retention)
    }

    fn is_locked(&self, stacked: &StackedVersion, bypass: bool) -> bool {
        stacked.record.attributes.lock.legal_hold == Some(LegalHold::On)
            || self.binding(stacked, bypass).is_some()
    }

    fn against_version_change(&self, change: &ChangeVersion) -> Vec<Rejection> {
        let Some(shelf) = self.shelf(change.bucket) else { return vec![Rejection::NoSuchBucket] };
        let named = change.version.is_some();
        let stacked = match self.named(change.bucket, &change.key, change.version) {
            None if named => return vec![Rejection::NoSuchVersion],
            None => return vec![Rejection::NoSuchKey],
            Some(marker) if marker.is_marker() => return vec![Rejection::DeleteMarker { named }],
            Some(stacked) => stacked,
        };
        let mut reasons = Vec::new();
        reasons.extend(if_so(Rejection::PreconditionFailed, change.at.is_some_and(|at| at != stacked.order)));
        let others: Vec<Rejection> = match &change.change {
            VersionChange::RemoveTags => Vec::new(),
            VersionChange::Tags(tags) => {
                against_lengths(&Attributes { tags: tags.clone(), ..Default::default() })
            }
            VersionChange::Acl(acl) => {
                against_lengths(&Attributes { acl: acl.clone(), ..Default::default() })
            }
            VersionChange::StorageClass { from, tags, .. } => {
                let has = &stacked.record.attributes.tags;
                let is =
                    stacked.record.summary.storage_class == *from && tags.iter().all(|tag| has.contains(tag));
                if_so(Rejection::PreconditionFailed, !is).into_iter().collect()
            }
            VersionChange::LegalHold(_) => {
                if_so(Rejection::NoObjectLock, shelf.locks.is_none()).into_iter().collect()
            }
            VersionChange::Rewrap(rewrap) => {
                let fits = stacked.record.attributes.encryption.as_ref().is_some_and(|now| {
                    !matches!(now.method, EncryptionMethod::SseC { .. }) && now.wrapped_key == rewrap.replaces
                });
                if_so(Rejection::PreconditionFailed, !fits).into_iter().collect()
            }
            VersionChange::Retention { retention, bypass } => {
                let weakens = self.binding(stacked, *bypass).is_some_and(|now| {
                    retention.is_none_or(|next| next.mode != now.mode || next.until < now.until)
                });
                let no_lock = if_so(Rejection::NoObjectLock, shelf.locks.is_none());
                no_lock.into_iter().chain(if_so(Rejection::Locked, weakens)).collect()
            }
        };
        reasons.extend(others);
        reasons
    }

    fn against_place(&self, bucket: BucketId, key: &Bytes) -> Vec<Rejection> {
        let mut reasons = self.against_bucket_id(bucket);
        if key.is_empty() || key.len() > 1024 {
            reasons.push(TOO_LONG);
        }
        reasons
    }

    fn against_upload(&self, bucket: BucketId, key: &Bytes, upload: WriteId) -> Vec<Rejection> {
        let known = self.uploads.get(&upload).is_some_and(|(b, k, _)| *b == bucket && k == key);
        (!known).then_some(Rejection::NoSuchUpload).into_iter().collect()
    }

    fn against_condition(&self, bucket: BucketId, key: &Bytes, condition: &WriteCondition) -> Vec<Rejection> {
        let mut reasons = Vec::new();
        let there = self.etag(bucket, key);
        if let Some(tags) = &condition.if_match {
            match there {
                None => reasons.push(Rejection::NoSuchKey),
                Some(tag) => reasons.extend(if_so(Rejection::PreconditionFailed, fails(tags, tag))),
            }
        }
        if let (Some(tags), Some(tag)) = (&condition.if_none_match, there)
            && !fails(tags, tag)
        {
            reasons.push(Rejection::PreconditionFailed);
        }
        reasons
    }

    fn against_body(&self, body: &Written, size: u64, seal: Option<Seal>) -> Vec<Rejection> {
        let mut reasons = Vec::new();
        // For an encrypted body, the chunks must have the stored size, not the one that the client sees.
        let size = seal.map_or(size, |seal| seal.stored);
        match body {
            Written::Inline(bytes) if bytes.len() > (8 << 10) + 96 => {
                reasons.push(Rejection::Malformed(MalformedCommand::InlineLength));
            }
            Written::Inline(_) => {}
            Written::Chunks { write, chunks, epoch } => {
                if !self.sessions.contains_key(&write.session) {
                    reasons.push(Rejection::WriteSessionEnded);
                }
                if *epoch != self.epoch {
                    reasons.push(Rejection::StaleEpoch { current: self.epoch });
                }
                let sizes = chunks.iter().map(|chunk| u64::from(chunk.len));
                let starts = chunks.iter().skip(1).map(|chunk| chunk.start).chain([size]);
                let whole = chunks.first().is_some_and(|first| first.start == 0)
                    && sizes.clone().all(|len| (1..=CHUNK_BYTES_MAX as u64).contains(&len))
                    && chunks
                        .iter()
                        .zip(sizes)
                        .zip(starts)
                        .all(|((chunk, len), next)| chunk.start + len == next);
                if !whole {
                    reasons.push(Rejection::Malformed(MalformedCommand::ChunkSizes));
                }
                let beyond = |chunk: &ChunkRecord| chunk.exceptions.iter().any(|e| e.position > 2);
                if chunks.iter().any(beyond) {
                    reasons.push(Rejection::Malformed(MalformedCommand::ShardPosition));
                }
            }
        }
        reasons
    }

    fn against_completion(&self, complete: &CompleteUpload) -> Vec<Rejection> {
        let mut reasons = self.against_upload(complete.bucket, &complete.key, complete.upload);
        if !reasons.is_empty() {
            // The upload may be completed already, by the same command.
            let again = self.completed.get(&complete.upload).is_some_and(|done| {
                done.bucket == complete.bucket && done.key == complete.key && done.etag == complete.etag
            });
            return if again { vec![] } else { reasons };
        }
        let numbers: Vec<u16> = complete.parts.iter().map(|(number, _)| *number).collect();
        if numbers.is_empty() || numbers.windows(2).any(|pair| pair[0] >= pair[1]) {
            reasons.push(Rejection::InvalidPartOrder);
        }
        let mut size = 0;
        for (number, md5) in &complete.parts {
            match self.parts.get(&(complete.upload, *number)) {
                Some(part) if part.md5 == *md5 => {
                    if part.size < complete.part_bytes_min && Some(number) != numbers.last() {
                        reasons.push(Rejection::PartTooSmall { number: *number, size: part.size });
                    }
                    size += part.size;
                }
                _ => reasons.push(Rejection::InvalidPart { number: *number }),
            }
        }
        if size > OBJECT_BYTES_MAX {
            reasons.push(Rejection::ObjectTooLarge);
        }
        reasons.extend(self.against_condition(complete.bucket, &complete.key, &complete.condition));
        reasons
    }
}

fn against_lengths(attributes: &Attributes) -> Vec<Rejection> {
    let tags: usize = attributes.tags.iter().map(|(name, value)| name.len() + value.len()).sum();
    let grants = attributes.acl.as_ref().map_or(0, |acl| acl.grants.len());
    if_so(TOO_LONG, tags > TEXT_BYTES_MAX || grants > GRANTS_MAX).into_iter().collect()
}

fn against_acl(acl: Option<&Acl>, ownership: Option<Ownership>) -> Vec<Rejection> {
    let Some(acl) = acl else { return vec![] };
    let disabled = ownership == Some(Ownership::BucketOwnerEnforced);
    let too_long = if_so(TOO_LONG, acl.grants.len() > GRANTS_MAX);
    too_long.into_iter().chain(if_so(Rejection::AclsDisabled, disabled)).collect()
}

fn against_change(shelf: &Shelf, change: &BucketChange) -> Vec<Rejection> {
    let enforced = Some(Ownership::BucketOwnerEnforced);
    let reason = match change {
        BucketChange::Versioning(keeps) => {
            // A bucket cannot go back to never having kept versions. It must keep them if they can be locked.
            let open =
                *keeps == Versioning::Enabled || (*keeps == Versioning::Suspended && shelf.locks.is_none());
            if_so(Rejection::BucketState, !open)
        }
        BucketChange::Lock(_) => if_so(Rejection::BucketState, shelf.keeps != Versioning::Enabled),
        BucketChange::Acl(acl) => return against_acl(acl.as_ref(), shelf.ownership),
        BucketChange::Ownership(next) => {
            let owner = Grantee::User(shelf.owner);
            let mut grants = shelf.acl.iter().flat_map(|acl| &acl.grants);
            if_so(Rejection::AclNotPrivate, *next == enforced && grants.any(|grant| grant.grantee != owner))
        }
        BucketChange::Document { text: Some(text), .. } => if_so(TOO_LONG, text.len() > 240 << 10),
        BucketChange::PublicAccess(_) | BucketChange::Document { text: None, .. } => None,
        // `notifications.rs` tests these.
        BucketChange::Notification(_) | BucketChange::Replication(_) => None,
    };
    reason.into_iter().collect()
}
