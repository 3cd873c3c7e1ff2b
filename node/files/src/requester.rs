//! Acts for a caller outside an S3 request: in a call of the self-service API, or in background work. The work rebuilds
//! the caller for each page, so each is authorised with the permissions of that moment.

use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{HeaderMap, Method, Uri};
use mucura_access::Action;
use mucura_identity::Principal;
use mucura_identity::deferred::DeferredCredential;
use mucura_metadata::rename::FolderRename;
use mucura_metadata::{Origin, Record, Version, decode, encode_single_version};
use mucura_s3::S3;
use mucura_s3::front_end::{
    Bucket, Call, Failure, Incoming, Item, Options, PlainHead, Sender, Shared, Signer, client_headers,
    have_same_bytes, s3_error, text,
};
use mucura_s3_wire::auth::SignatureForm;
use mucura_s3_wire::request::check_new_key;
use mucura_s3_wire::{RequestHead, S3Error};
use mucura_store::{FolderFile, RenameAuthority, StoreError, Verdict};
use mucura_types::BucketId;
use serde::{Deserialize, Serialize};

use crate::files::Files;

/// All that decisions about access know of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredRequester {
    /// `None` for an anonymous caller.
    credential: Option<DeferredCredential>,
    /// The version of the request's signature, if it had one.
    signature: Option<String>,
    source_ip: Option<IpAddr>,
    is_secure: bool,
    user_agent: Option<String>,
    referer: Option<String>,
    request_id: String,
}

impl Record for StoredRequester {
    const NAME: &str = "requester of a rename";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

impl StoredRequester {
    pub(crate) fn of(call: &Call<'_>) -> Self {
        let (incoming, [user_agent, referer]) = (&call.incoming, client_headers(&call.facts.head));
        Self {
            credential: call.principal().map(DeferredCredential::of),
            signature: call.facts.request.signed.map(|form| form.version.to_owned()),
            source_ip: incoming.source_ip,
            is_secure: incoming.secure,
            user_agent,
            referer,
            request_id: incoming.request_id.to_owned(),
        }
    }

    pub(crate) fn encode(&self) -> Bytes {
        encode_single_version(self).into()
    }
}

/// What the calls borrow that the file layer makes for somebody outside an S3 request.
pub struct Client {
    requester: StoredRequester,
    head: PlainHead,
    sender: Sender,
}

impl Client {
    pub fn new(files: &Files, source_ip: Option<IpAddr>, is_secure: bool, headers: &HeaderMap) -> Self {
        let [user_agent, referer] =
            client_headers(&RequestHead { method: &Method::POST, uri: &Uri::default(), headers });
        let request_id = files.s3().shared().new_request_id();
        Self::of(StoredRequester {
            credential: None,
            signature: None,
            source_ip,
            is_secure,
            user_agent,
            referer,
            request_id,
        })
    }

    pub(crate) fn stored(requester: &[u8]) -> Result<Self, StoreError> {
        decode(requester).map(Self::of).map_err(|error| StoreError::Internal { detail: error.to_string() })
    }

    fn of(requester: StoredRequester) -> Self {
        let head = PlainHead::new(requester.user_agent.as_deref(), requester.referer.as_deref());
        Self { requester, head, sender: Sender::default() }
    }

    fn incoming<'a>(&'a self, shared: &'a Shared) -> Incoming<'a> {
        let incoming =
            Incoming::new(shared, &self.requester.request_id, self.head.borrow(), None, &self.sender);
        let options = Options { may_be_editor: false, ..Options::default() };
        Incoming {
            source_ip: self.requester.source_ip,
            secure: self.requester.is_secure,
            options,
            ..incoming
        }
    }

    /// The call of a user whom the console has authenticated. It waits for the user's rate limits.
    pub async fn call<'a>(&'a self, files: &'a Files, principal: Principal) -> Result<Call<'a>, Failure> {
        let (incoming, signer) =
            (self.incoming(files.s3().shared()), Signer { principal: Arc::new(principal), form: None });
        let mut call = Call::new(incoming, incoming.fresh().await?, Some(signer), self.head.borrow());
        call.admit(None).await?;
        Ok(call)
    }

    /// The error as this client may see it.
    pub fn describe(&self, files: &Files, failure: Failure) -> S3Error {
        self.incoming(files.s3().shared()).describe(failure).0
    }

    /// The call of a stored requester; `None` if the credential was revoked. `is_person` is for work that needs a
    /// sign-in, and whose request had one.
    pub(crate) async fn resume<'a>(
        &'a self,
        shared: &'a Shared,
        is_person: bool,
    ) -> Result<Option<Call<'a>>, Failure> {
        let incoming = self.incoming(shared);
        let (fresh, credential) = (incoming.fresh().await?, self.requester.credential.clone());
        let found = fresh.read_accounts(move |accounts| {
            credential
                .map(|it| if is_person { it.person(accounts) } else { it.principal(accounts) })
                .transpose()
        });
        let principal = match found.await? {
            Some(None) => return Ok(None),
            principal => principal.flatten(),
        };
        let now_ms = shared.runtime.clock.now_ms();
        let form =
            self.requester.signature.as_deref().map(|version| SignatureForm::in_header(version, now_ms));
        let signer = principal.map(|principal| Signer { principal: Arc::new(principal), form });
        Ok(Some(Call::new(incoming, fresh, signer, self.head.borrow())))
    }

    /// The call and its bucket; `None` if the credential was revoked or the bucket is gone.
    async fn resume_in<'a>(
        &'a self,
        shared: &'a Shared,
        id: BucketId,
    ) -> Result<Option<(Call<'a>, Bucket)>, Failure> {
        let Some(call) = self.resume(shared, false).await? else { return Ok(None) };
        let name =
            call.fresh.read_accounts(move |accounts| Ok(mucura_metadata::bucket_name(accounts.view, id)?));
        let Some(name) = name.await? else { return Ok(None) };
        let bucket = Bucket::find(&call, &name, None).await?;
        Ok(Some((call, bucket)))
    }
}

/// Whether a stored requester may now write one of these keys.
pub(crate) async fn may_write(
    shared: &Shared,
    requester: &[u8],
    bucket: BucketId,
    keys: &[String],
) -> Result<bool, Failure> {
    let client = Client::stored(requester)?;
    let Some((call, bucket)) = client.resume_in(shared, bucket).await? else { return Ok(false) };
    for key in keys {
        if call.decide_on_key(&bucket, Action::PutObject, key, None, None)?.allowed {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The file layer as the store's authority for renames.
pub(crate) struct Authority(pub(crate) S3);

impl RenameAuthority for Authority {
    fn judge<'a>(
        &'a self,
        rename: &'a FolderRename,
        files: &'a [FolderFile],
    ) -> BoxFuture<'a, Result<(Vec<Verdict>, Origin), StoreError>> {
        let all_denied = || (vec![Verdict::Denied; files.len()], Origin::default());
        let judged = judge(self.0.shared(), rename, files);
        Box::pin(async move { Ok(unless_final(judged.await)?.flatten().unwrap_or_else(all_denied)) })
    }

    fn copy<'a>(
        &'a self,
        rename: &'a FolderRename,
        file: &'a FolderFile,
    ) -> BoxFuture<'a, Result<(), StoreError>> {
        let copied = copy(self.0.shared(), rename, file);
        Box::pin(async move { unless_final(copied.await).map(drop) })
    }
}

/// Keeps only the failures after which another attempt may succeed.
fn unless_final<T>(result: Result<T, Failure>) -> Result<Option<T>, StoreError> {
    match result {
        Ok(value) => Ok(Some(value)),
        // Waiting for data that another site may never send would keep the folder reserved.
        Err(Failure::Store(error))
            if s3_error(&error).status().as_u16() == 503
                && !matches!(
                    error,
                    StoreError::Elsewhere | StoreError::NotEnoughShards { .. } | StoreError::Rejected(_)
                ) =>
        {
            Err(error)
        }
        Err(failure) => {
            tracing::info!(?failure, "files of a renamed folder keep their old names");
            Ok(None)
        }
    }
}

async fn judge(
    shared: &Shared,
    rename: &FolderRename,
    files: &[FolderFile],
) -> Result<Option<(Vec<Verdict>, Origin)>, Failure> {
    let client = Client::stored(&rename.requester)?;
    let Some((call, bucket)) = client.resume_in(shared, rename.bucket).await? else { return Ok(None) };
    let mut verdicts = Vec::with_capacity(files.len());
    for FolderFile { key, info } in files {
        let new_key = text(&rename.new_key(key.as_bytes()));
        verdicts.push(match check_new_key(&new_key) {
            Ok(()) => call.decide_on_move(&bucket, (key, info), &new_key)?,
            Err(_) => Verdict::Denied,
        });
    }
    Ok(Some((verdicts, call.origin())))
}

async fn copy(shared: &Shared, rename: &FolderRename, file: &FolderFile) -> Result<(), Failure> {
    let client = Client::stored(&rename.requester)?;
    let Some((call, bucket)) = client.resume_in(shared, rename.bucket).await? else { return Ok(()) };
    let new_key = text(&rename.new_key(file.key.as_bytes()));
    let item = Item::new(file.key.clone(), new_key.clone(), &file.info);
    match call.destination_of_move(&bucket, &new_key).await? {
        Some(existing) => {
            let versions = [(&bucket, file.key.as_str(), &file.info), (&bucket, &new_key, &existing)];
            if !item.is_same_file(&existing) || !have_same_bytes(&call, versions).await? {
                return Ok(());
            }
        }
        None => {
            // Only the home site can promise that nothing is replaced.
            let is_home = call.fresh.check_write(&bucket.record, true).await.is_ok();
            item.copy(&call, [&bucket.name; 2], true).overwriting(!is_home).perform().await?;
        }
    }
    item.deletion(&call, &bucket.name).perform().await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_requester_keeps_its_bytes() {
        let write = |requester: &StoredRequester| requester.encode().to_vec();
        mucura_recorded::replay_with(
            "records",
            "requester of a rename, version 1",
            &|bytes| decode(bytes).ok(),
            &write,
        );
    }
}
