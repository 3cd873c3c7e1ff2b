//! A request whose sender is known, while it is served.

use http::Method;
use mucura_access::{Intent, RequestFacts};
use mucura_identity::Principal;
use mucura_identity::buckets::acts_for;
use mucura_metadata::merge::Dot;
use mucura_metadata::{ClientId, CompleteSave, Origin};
use mucura_s3_wire::auth::Verified;
use mucura_s3_wire::request::{OBJECT_PART_LEN_MAX, Request, RequestBody, Route};
use mucura_s3_wire::{ErrorCode, RequestHead, S3Error};
use mucura_store::{
    ANONYMOUS_USER, Body, FileOptions, Fresh, PartInfo, PutObjectRequest, PutPartRequest, ROOT_USER, Store,
    StoreError, Stored,
};
use mucura_types::{BucketId, GroupRole, Order, UserId};
use tokio::time::Instant;

use crate::access::policy_facts::{BodyFacts, PolicyFacts};
use crate::body::payload::Payload;
use crate::body::upload_body::UploadBody;
use crate::errors::Failure;
use crate::request::incoming::Incoming;
use crate::request::shared::Shared;
use crate::request::signer::Signer;

pub struct Call<'a> {
    pub shared: &'a Shared,
    pub incoming: Incoming<'a>,
    /// The metadata as of a moment after the request arrived.
    pub fresh: Fresh,
    /// Who signed the request; none: nobody did.
    pub signer: Option<Signer>,
    /// The user who signed; [`ANONYMOUS_USER`] if nobody did, or the visitor of a link.
    pub user: UserId,
    /// What the signature covers of the body; none if nothing.
    pub(crate) verified: Option<Verified>,
    /// The account that must own the bucket, if the client insists on one.
    pub(crate) expected_owner: Option<String>,
    pub(crate) intent: Intent<'a>,
    /// Set if a deletion is to happen only while this is the newest version of its key.
    pub(crate) only_version: Option<Order>,
    /// Set if a copy is a step of moving this file, and keeps its identity.
    pub(crate) moved_file: Option<Dot>,
    /// The largest object that this call may upload or copy.
    pub(crate) object_len_max: u64,
    pub facts: PolicyFacts<'a>,
}

impl<'a> Call<'a> {
    /// `head` has the headers that the query or the form carries besides those
    /// of the request itself.
    pub fn new(incoming: Incoming<'a>, fresh: Fresh, signer: Option<Signer>, head: RequestHead<'a>) -> Self {
        if let Some(signer) = &signer {
            incoming.sender.is(&signer.principal);
        }
        let request = RequestFacts {
            source_ip: incoming.source_ip,
            secure: incoming.secure,
            signed: signer.as_ref().and_then(|signer| signer.form),
            now_ms: incoming.shared.runtime.clock.now_ms(),
        };
        let object_len_max = match &signer {
            Some(Signer { form: None, .. }) => incoming.options.unsigned_len_max,
            _ => OBJECT_PART_LEN_MAX,
        };
        Self {
            shared: incoming.shared,
            fresh,
            user: signer.as_ref().map_or(ANONYMOUS_USER, |signer| signer.principal.user),
            signer,
            verified: None,
            expected_owner: None,
            only_version: None,
            moved_file: None,
            object_len_max,
            intent: if head.method == Method::HEAD { Intent::Stat } else { Intent::Plain },
            facts: PolicyFacts::new(head, request),
            incoming,
        }
    }

    /// The same request with a read of the metadata as of now, after its body
    /// was read.
    pub async fn refreshed(&self, body: BodyFacts) -> Result<Call<'a>, Failure> {
        let fresh = self.incoming.fresh().await?;
        let mut call = Call::new(self.incoming, fresh, self.signer.clone(), self.facts.head);
        call.expected_owner.clone_from(&self.expected_owner);
        call.facts.body = body;
        Ok(call)
    }

    /// The authenticated caller; `None` for an anonymous request.
    pub fn principal(&self) -> Option<&Principal> {
        self.signer.as_ref().map(|signer| &*signer.principal)
    }

    /// Identifies the client if it may be an editor.
    pub fn editor(&self) -> Option<ClientId> {
        self.principal().filter(|_| self.incoming.options.may_be_editor).map(Principal::client_id)
    }

    pub fn is_link_visitor(&self) -> bool {
        self.limits().link.is_some()
    }

    /// Whether the caller is root, this user, or a member of this group. Only those may learn its quota and usage.
    pub fn acts_for(&self, owner: UserId) -> bool {
        self.user == ROOT_USER
            || self.principal().is_some_and(|caller| acts_for(caller, owner, GroupRole::Reader))
    }

    /// Reads the parameters of the operation.
    pub fn parse(&self, route: Route) -> Result<Request, S3Error> {
        route.parse_up_to(&self.facts.head, self.shared.runtime.clock.now_ms(), self.object_len_max)
    }

    pub fn store(&self) -> &Store {
        &self.shared.store
    }

    /// When reads and changes of metadata that begin now must be over.
    pub fn deadline(&self) -> Instant {
        self.incoming.metadata_deadline()
    }

    /// Stores an object.
    pub(crate) async fn store_object(
        &self,
        put: PutObjectRequest,
        body: &mut dyn Body,
    ) -> Result<Stored, StoreError> {
        let moved_file = match self.moved_file {
            Some(file) if self.fresh.can_rename().await? => Some(file),
            _ => None,
        };
        let (bucket, key) = (put.bucket, put.key.clone());
        let options = FileOptions { moved_file, decides_locally: self.incoming.options.decides_locally };
        let stored = self.store().put_file(put, options, body).await?;
        self.complete_save(bucket, key, stored.order).await;
        Ok(stored)
    }

    /// Returns the shares of a file from its backup after an editor's upload. If that fails, they stay with the backup,
    /// and the upload still counts.
    pub async fn complete_save(&self, bucket: BucketId, key: String, version: Order) {
        let Some(client) = self.editor() else { return };
        let upload = CompleteSave { bucket, key: key.into(), version, client };
        let origin = if self.incoming.options.saves_have_origin { self.origin() } else { Origin::default() };
        if let Err(error) = Box::pin(self.store().complete_save(upload, origin, self.deadline())).await {
            tracing::debug!(%error, "the shares of a saved file may have stayed with its backup");
        }
    }

    /// Stores a part. Boxed, because the future is large.
    pub async fn store_part(
        &self,
        part: PutPartRequest,
        body: &mut dyn Body,
    ) -> Result<PartInfo, StoreError> {
        Box::pin(self.store().put_part(part, body)).await
    }

    /// The body of an upload, as the head announced it.
    pub fn upload<'p>(
        &self,
        announced: RequestBody,
        payload: &'p mut Payload,
    ) -> Result<UploadBody<'p>, S3Error> {
        let verified = self.verified.as_ref();
        // The headers may only announce what the signature covers.
        let is_covered = match verified {
            Some(verified) => announced.payload == verified.payload,
            None => !announced.payload.needs_signature(),
        };
        if !is_covered {
            return Err(ErrorCode::AccessDenied.into());
        }
        let chunk_signer = verified.and_then(|verified| verified.chunk_signer.clone());
        UploadBody::new(payload, announced, chunk_signer, self.shared.config.idle_timeout)
    }
}
