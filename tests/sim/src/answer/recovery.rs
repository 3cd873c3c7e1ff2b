//! Carries out the requests of the scenario `--recovery`: imports, backups, the search and the hold.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mucura_metadata::imports::ImportState;
use mucura_metadata::search::Finding;
use mucura_metadata::{
    Attributes, BucketChange, ETag, ExecuteError, ImportStep, ImportedBody, ImportedVersion, Lock,
    VersionSummary, Versioning, View, all_trash, first_untaken, is_incomplete, lost_versions, missing_bytes,
};
use mucura_store::{BodySize, HoldStatus, ImportPass, ImportSecrets, PutObjectRequest, ROOT_USER, SealWith};
use mucura_types::{Retention, RetentionMode, S3Endpoint, Timestamp};

use super::{Handler, stored_reply};
use crate::node::{Backup, EPOCH_MS};
use crate::requests::{Failure, Reply, Sent, failure_of};

const YEAR_MS: u64 = 365 * 86_400_000;

type Error = Box<dyn std::error::Error + Send + Sync>;

#[derive(Clone, Debug)]
pub(crate) enum RecoveryAsk {
    Put {
        key: String,
        bytes: Bytes,
        is_locked: bool,
        is_encrypted: bool,
    },
    StartImport,
    /// Unless the import is finished, import those of these objects that are missing, and finish it.
    Import(Vec<(String, Bytes)>),
    BackUp,
    Claim(&'static str),
    Search,
    /// Fails if there is no hold.
    EndHold,
    /// Succeed only if the other site has all changes of the bucket, and this one all its data.
    CheckInSync,
    State,
}

#[derive(Clone, Debug)]
pub(crate) struct RecoveryState {
    pub(crate) hold: Option<HoldStatus>,
    pub(crate) findings: Vec<Finding>,
    /// The ETags of the versions in the trash.
    pub(crate) trash: BTreeSet<String>,
    /// The ETags of the versions that the site reports as lost.
    pub(crate) lost: BTreeSet<String>,
}

fn trash_and_losses(view: &dyn View) -> Result<[BTreeSet<String>; 2], ExecuteError> {
    let trash = all_trash(view, None, usize::MAX)?.into_iter().map(|(_, _, trashed)| trashed.version.summary);
    let lost = lost_versions(view, None, usize::MAX)?.into_iter().map(|(_, lost)| lost.version.summary);
    let tag = |summary: VersionSummary| (!summary.delete_marker).then(|| summary.etag.to_string());
    Ok([trash.filter_map(tag).collect(), lost.filter_map(tag).collect()])
}

impl Handler {
    pub(super) async fn recovery(&self, ask: RecoveryAsk) -> Result<Reply, Failure> {
        let fresh = self.fresh().await?;
        let RecoveryAsk::Put { key, bytes, is_locked, is_encrypted } = ask else {
            return self.operate(ask).await.map_err(|error| Failure::Refused(error.to_string()));
        };
        let retention = Retention { mode: RetentionMode::Compliance, until: Timestamp(EPOCH_MS + YEAR_MS) };
        let lock = Lock { retention: is_locked.then_some(retention), ..Lock::default() };
        let request = PutObjectRequest {
            bucket: self.bucket(&fresh).await?,
            key,
            owner: ROOT_USER,
            size: BodySize::Exact(bytes.len() as u64),
            attributes: Attributes { lock, ..Attributes::default() },
            condition: Default::default(),
            seal: is_encrypted.then_some(SealWith::Site),
            origin: Default::default(),
        };
        let stored = self.store.put_object(request, &mut Sent::at_once(bytes).body()).await;
        Ok(stored_reply(&stored.map_err(failure_of)?))
    }

    async fn operate(&self, ask: RecoveryAsk) -> Result<Reply, Error> {
        let store = &self.store;
        match ask {
            RecoveryAsk::Put { .. } => unreachable!("clients write"),
            RecoveryAsk::StartImport => self.start_import().await?,
            RecoveryAsk::Import(source) => self.import(source).await?,
            RecoveryAsk::BackUp => return Ok(Reply::Backup(self.back_up().await?)),
            RecoveryAsk::Claim(backend) => store.claim_backend(backend).await?,
            RecoveryAsk::Search => drop(store.run_work("find-shards", self.deadline).await?),
            RecoveryAsk::EndHold => {
                store
                    .end_hold(store.hold().await?.ok_or("there is no hold")?.hold.since, self.deadline)
                    .await?;
            }
            RecoveryAsk::CheckInSync => self.check_in_sync().await?,
            RecoveryAsk::State => {
                let findings =
                    store.findings(Vec::new(), usize::MAX).await?.into_iter().map(|named| named.finding);
                let [trash, lost] = self.consensus.read(|view, _| trash_and_losses(view)).await??;
                let state =
                    RecoveryState { hold: store.hold().await?, findings: findings.collect(), trash, lost };
                return Ok(Reply::Recovery(Box::new(state)));
            }
        }
        Ok(Reply::Done)
    }

    async fn check_in_sync(&self) -> Result<(), Error> {
        let bucket =
            self.store.fresh(self.deadline).await?.bucket(self.bucket_name).await?.ok_or("no bucket")?.id;
        let read = move |view: &dyn View| {
            let unsent = first_untaken(view, bucket)?;
            Ok::<_, ExecuteError>((unsent, missing_bytes(view, bucket)?, is_incomplete(view, bucket)?))
        };
        match self.consensus.read(move |view, _| read(view)).await?? {
            (None, None, false) => Ok(()),
            other => Err(format!("unsent change, missing data, incomplete: {other:?}").into()),
        }
    }

    async fn back_up(&self) -> Result<Backup, Error> {
        let first = self.store.read_metadata_copy(None, 0, true).await?.ok_or("there is no copy")?;
        let mut bytes = first.bytes.to_vec();
        while (bytes.len() as u64) < first.copy_bytes {
            let piece = self.store.read_metadata_copy(Some(&first.name), bytes.len() as u64, false).await?;
            bytes.extend(piece.ok_or("the copy was replaced")?.bytes);
        }
        Ok(Backup { name: first.name, bytes: bytes.into() })
    }

    async fn start_import(&self) -> Result<(), Error> {
        let endpoint = S3Endpoint {
            url: "http://nowhere".to_owned(),
            bucket: self.bucket_name.to_owned(),
            region: "simulated".to_owned(),
            access_key: "key".to_owned(),
            ca_certificates: None,
        };
        let (name, secrets) = (
            (self.bucket_name, ROOT_USER),
            ImportSecrets { secret_key: String::new(), customer_keys: Vec::new() },
        );
        self.store.start_import(name, endpoint, &secrets, BTreeMap::new(), true).await?;
        Ok(())
    }

    async fn import(&self, source: Vec<(String, Bytes)>) -> Result<(), Error> {
        let store = &self.store;
        let (bucket, progress) = store.imports().await?.pop().ok_or("there is no import")?;
        let pass = ImportPass { bucket, pass: progress.pass };
        match progress.state {
            ImportState::Finished(_) => return Ok(()),
            ImportState::Copied(_) => return Ok(store.finish_import(pass).await?),
            ImportState::Settings | ImportState::Objects { .. } => {}
        }
        store.import(pass, ImportStep::Setting(BucketChange::Versioning(Versioning::Enabled))).await?;
        for (key, bytes) in source {
            if store.fresh(self.deadline).await?.object(bucket, &key, None).await?.is_none() {
                let new = store.prepare_version(pass, imported_version(key, bytes.len() as u64), None)?;
                store.import_whole(pass, &new, &mut Sent::at_once(bytes).body()).await?;
            }
        }
        let end =
            ImportStep::Checkpoint { after: None, compared: 0, compared_bytes: 0, problems: Vec::new() };
        store.import(pass, end).await?;
        Ok(store.finish_import(pass).await?)
    }
}

/// The import fills in the checksums and the body.
fn imported_version(key: String, size: u64) -> ImportedVersion {
    let summary = VersionSummary {
        delete_marker: false,
        null: false,
        size,
        etag: ETag { md5: [0; 16], parts: None },
        modified: Timestamp(EPOCH_MS - YEAR_MS),
        owner: ROOT_USER,
        checksum: None,
        adler32: Default::default(),
        storage_class: None,
    };
    let (former_id, attributes, body) =
        (format!("{key}-1"), Attributes::default(), ImportedBody::DeleteMarker);
    ImportedVersion { key: key.into(), above: None, former_id, former_etag: None, summary, attributes, body }
}
