//! Handlers of the calls that import buckets and users.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mucura_admin_api::ErrorCode;
use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::imports::{
    CancelImport, EventsImported, FinishImport, GetImport, Import, ImportEvents, ImportProblem, ImportReport,
    ImportState, ImportUser, ImportedKey, Imports, ListImports, ProblemKind, StartImport, UserImported,
};
use mucura_identity::users::check_email;
use mucura_import::{IMPORT_JOB, ImportRequest};
use mucura_metadata::imports::{self, ImportProgress, Severity};
use mucura_metadata::{Rejection, bucket_by_id, bucket_name};
use mucura_s3_wire::request::check_bucket_name;
use mucura_s3_wire::time::iso8601;
use mucura_store::{Fresh, ImportPass, ImportSecrets, KeyPair, KeyToImport, StoreError, UserToImport};
use mucura_types::units::parse_time;
use mucura_types::{BucketId, Timestamp, UserId};
use tokio::time::Instant;

use crate::admin::backends::s3_endpoint;
use crate::admin::error::AdminError;
use crate::admin::handler::{CALL_TIMEOUT, Handler, Route};
use crate::admin::users::check_name;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListImports>(),
    Route::to::<GetImport>(),
    Route::to::<StartImport>(),
    Route::to::<FinishImport>(),
    Route::to::<CancelImport>(),
    Route::to::<ImportUser>(),
    Route::to::<ImportEvents>(),
];

/// The most SSE-C keys, mapped users, and access keys of one user.
const ITEMS_MAX: usize = 100;
const RECENT_FAILURE_MS: u64 = 60_000;

impl Handler for ListImports {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Imports, AdminError> {
        let (fresh, mut imports) = (node.store.fresh(deadline).await?, Vec::new());
        for (id, progress) in node.store.imports().await? {
            imports.extend(import_answer(&fresh, id, progress).await?);
        }
        let is_copying = imports.iter().any(|import| import.state == ImportState::Copying);
        Ok(Imports { imports, failure: if is_copying { recent_failure(node).await? } else { None } })
    }
}

impl Handler for GetImport {
    async fn handle(self, node: &Node, _: Instant) -> Result<ImportReport, AdminError> {
        let (id, import) = find(node, &self.bucket).await?;
        let listed = node
            .store
            .fresh(Instant::now() + CALL_TIMEOUT)
            .await?
            .scan(move |view| imports::problems(view, id))
            .await?;
        let problem = |imports::ImportProblem { severity, key, version, reason }| {
            let kind = match severity {
                Severity::Differs => ProblemKind::Differs,
                Severity::NotCopied => ProblemKind::NotCopied,
                Severity::Blocking => ProblemKind::Blocking,
            };
            ImportProblem { kind, key, version, reason }
        };
        let (expired_versions, expired_bytes) = match self.count_expired {
            Some(true) => Some(node.store.count_expired(&self.bucket, id).await?).unzip(),
            _ => (None, None),
        };
        let failure = if import.state == ImportState::Copying { recent_failure(node).await? } else { None };
        Ok(ImportReport {
            import,
            problems: listed.into_iter().map(problem).collect(),
            failure,
            expired_versions,
            expired_bytes,
        })
    }
}

impl Handler for StartImport {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Import, AdminError> {
        check_bucket_name(&self.bucket)
            .map_err(|_| AdminError::invalid(format!("{:?} is not a valid bucket name", self.bucket)))?;
        let keys = (&*self.access_key, &*self.secret_key);
        let endpoint =
            s3_endpoint((&self.from, Some(&self.bucket)), self.region, keys, self.ca_certificates)?;
        let (customer_keys, names) =
            (self.secret_customer_keys.unwrap_or_default(), self.users.unwrap_or_default());
        if customer_keys.len().max(names.len()) > ITEMS_MAX {
            return Err(AdminError::invalid(format!(
                "give at most {ITEMS_MAX} SSE-C keys and {ITEMS_MAX} mapped users"
            )));
        }
        let customer_keys = (1..)
            .zip(&customer_keys)
            .map(|(number, key)| customer_key(number, key))
            .collect::<Result<_, _>>()?;
        let (fresh, mut users) = (node.store.fresh(deadline).await?, BTreeMap::new());
        for (former, name) in names {
            users.insert(former, user_named(&fresh, &name).await?);
        }
        let owner = match &self.owner {
            Some(name) => Some(user_named(&fresh, name).await?),
            None => None,
        };
        if fresh.bucket(&self.bucket).await?.zip(owner).is_some_and(|(bucket, owner)| bucket.owner != owner) {
            return Err(AdminError::new(
                ErrorCode::Conflict,
                "the bucket exists with another owner: cancel its import first, or choose another name",
            ));
        }
        let secrets = ImportSecrets { secret_key: self.secret_key, customer_keys };
        let request = ImportRequest {
            bucket: self.bucket.clone(),
            endpoint,
            secrets,
            owner,
            users,
            skips_policy: self.skip_policy == Some(true),
        };
        node.importer.start(request).await?;
        Ok(find(node, &self.bucket).await?.1)
    }
}

impl Handler for FinishImport {
    async fn handle(self, node: &Node, _: Instant) -> Result<Import, AdminError> {
        node.store
            .finish_import(ImportPass { bucket: find(node, &self.bucket).await?.0, pass: self.pass })
            .await?;
        Ok(find(node, &self.bucket).await?.1)
    }
}

impl Handler for CancelImport {
    async fn handle(self, node: &Node, _: Instant) -> Result<Deleted, AdminError> {
        node.store.cancel_import(find(node, &self.bucket).await?.0).await?;
        Ok(Deleted { deleted: self.bucket })
    }
}

impl Handler for ImportUser {
    async fn handle(self, node: &Node, _: Instant) -> Result<UserImported, AdminError> {
        check_name(node, &self.name, None).await?;
        let email = self.email.unwrap_or_default();
        check_email(&email)?;

        if self.keys.len() > ITEMS_MAX {
            return Err(AdminError::invalid(format!(
                "a user can be imported with at most {ITEMS_MAX} keys at once"
            )));
        }
        let root = node.store.root_key().await?.access_key;
        let keys = self.keys.into_iter().map(|key| key_to_import(key, &root)).collect::<Result<_, _>>()?;
        let (name, created, merges) = (self.name.clone(), time(self.created)?, self.merge == Some(true));
        let user = UserToImport { former_id: self.former_id, name, email, created, keys, merges };
        match node.store.import_user(user).await {
            Ok(id) => Ok(UserImported { id: id.canonical(node.store.site()).to_string(), name: self.name }),
            Err(StoreError::Rejected(Rejection::UserExists)) => Err(AdminError::new(
                ErrorCode::UserExists,
                "a user of that name exists: use --merge if it is the same person",
            )),
            Err(StoreError::Rejected(Rejection::UserIdUnusable)) => Err(AdminError::new(
                ErrorCode::Conflict,
                "another user with the same former ID was imported before",
            )),
            Err(error) => Err(error.into()),
        }
    }
}

impl Handler for ImportEvents {
    async fn handle(self, node: &Node, _: Instant) -> Result<EventsImported, AdminError> {
        let read = |text: &String| imports::event_of_format_0(&hex::decode(text).ok()?);
        let events: Option<Vec<_>> = self.events.iter().map(read).collect();
        let events = events.filter(|events| events.len() <= imports::EVENTS_AT_ONCE).ok_or_else(|| {
            AdminError::invalid(format!(
                "give up to {} events as `mucura export-users` writes them",
                imports::EVENTS_AT_ONCE
            ))
        })?;
        node.store.import_events(self.queue.clone(), events).await?;
        Ok(EventsImported { queue: self.queue })
    }
}

pub(super) fn time(text: Option<String>) -> Result<Option<Timestamp>, AdminError> {
    text.map(|text| {
        parse_time(&text).map(Timestamp).map_err(|error| AdminError::invalid(format!("created: {error}")))
    })
    .transpose()
}

fn key_to_import(key: ImportedKey, root_key: &str) -> Result<KeyToImport, AdminError> {
    let ImportedKey { access_key, secret_key, enabled, created } = key;
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"/,=".contains(&byte);
    if !(3..=128).contains(&access_key.len()) || !access_key.bytes().all(is_plain) {
        return Err(AdminError::invalid(format!(
            "the access key {access_key:?} must have 3 to 128 printable characters other than / , ="
        )));
    }
    if !(1..=256).contains(&secret_key.len()) {
        return Err(AdminError::invalid(format!(
            "the secret of the access key {access_key} must have 1 to 256 bytes"
        )));
    }
    if access_key == root_key {
        return Err(Rejection::AccessKeyExists.into());
    }
    Ok(KeyToImport { pair: KeyPair { access_key, secret_key }, enabled, created: time(created)? })
}

fn customer_key(number: usize, text: &str) -> Result<[u8; 32], AdminError> {
    let mut forms = [hex::decode(text).ok(), STANDARD.decode(text).ok(), Some(text.as_bytes().to_vec())]
        .into_iter()
        .flatten();
    let key = forms.find_map(|bytes| bytes.try_into().ok());
    key.ok_or_else(|| {
        AdminError::invalid(format!(
            "SSE-C key {number} must be 32 bytes: as they are, in base64 or in hexadecimal"
        ))
    })
}

async fn user_named(fresh: &Fresh, name: &str) -> Result<UserId, AdminError> {
    let found = fresh.user_ids([name.to_owned()].into()).await?.remove(name);
    found.ok_or_else(|| {
        AdminError::not_found(format!(
            "there is no user or group {name:?}; `mucuractl user list` lists the users"
        ))
    })
}

async fn find(node: &Node, bucket: &str) -> Result<(BucketId, Import), AdminError> {
    let fresh = node.store.fresh(Instant::now() + CALL_TIMEOUT).await?;
    let missing = || {
        AdminError::not_found(format!(
            "there is no import of a bucket {bucket:?}; `mucuractl import status` lists the imports"
        ))
    };
    let id = fresh.bucket(bucket).await?.ok_or_else(missing)?.id;
    let progress = fresh.scan(move |view| imports::progress(view, id)).await?.ok_or_else(missing)?;
    Ok((id, import_answer(&fresh, id, progress).await?.ok_or_else(missing)?))
}

async fn recent_failure(node: &Node) -> Result<Option<String>, AdminError> {
    let jobs = node.store.works().await?.into_iter().flat_map(|node| node.works.unwrap_or_default());
    let last = jobs
        .filter(|job| job.name == IMPORT_JOB)
        .filter_map(|job| job.last_failure)
        .max_by_key(|fault| fault.at_ms);
    Ok(last
        .filter(|fault| node.runtime.clock.now_ms().saturating_sub(fault.at_ms) < RECENT_FAILURE_MS)
        .map(|fault| fault.reason))
}

async fn import_answer(
    fresh: &Fresh,
    id: BucketId,
    progress: ImportProgress,
) -> Result<Option<Import>, AdminError> {
    let found = fresh.scan(move |view| Ok(bucket_name(view, id)?.zip(bucket_by_id(view, id)?))).await?;
    let Some((bucket, record)) = found else { return Ok(None) };
    let (state, ended) = match progress.state {
        imports::ImportState::Settings | imports::ImportState::Objects { .. } => (ImportState::Copying, None),
        imports::ImportState::Copied(at) => (ImportState::Copied, Some(iso8601(at.0))),
        imports::ImportState::Finished(at) => (ImportState::Finished, Some(iso8601(at.0))),
    };
    let imports::ImportCounts {
        compared,
        compared_bytes,
        copied,
        copied_bytes,
        changed,
        removed,
        problems,
        blocking,
    } = progress.counts;
    Ok(Some(Import {
        bucket,
        source: progress.url,
        owner: fresh.user_names([record.owner].into()).await?.remove(&record.owner).unwrap_or_default(),
        state,
        pass: progress.pass,
        begun: iso8601(progress.begun.0),
        ended,
        compared,
        compared_bytes,
        copied,
        copied_bytes,
        changed,
        removed,
        problems,
        blocking,
    }))
}
