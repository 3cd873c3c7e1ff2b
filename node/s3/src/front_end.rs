//! What the file layer and the other front ends build on.
//!
//! They reach objects as S3 handlers do: through a [`Step`] or a [`Granted`] value, which only the access decision makes.

use futures_util::future::BoxFuture;
use mucura_metadata::OriginKind;
use mucura_s3_wire::RequestHead;
use mucura_s3_wire::request::{OBJECT_PART_LEN_MAX, Request};

pub use crate::access::grant::{Granted, Key, Subject, Target};
pub use crate::access::policy_facts::BodyFacts;
pub use crate::answer::answer_body::{Incomplete, Piece, paced};
pub use crate::answer::{Answer, Content, quoted, set};
pub use crate::body::payload::{Payload, PayloadFault};
pub use crate::body::upload_body;
pub use crate::bucket::listing::text;
pub use crate::bucket::{Bucket, buckets};
pub use crate::errors::{Failure, s3_error};
pub use crate::object::delete::delete_and_report;
pub use crate::object::new_object::NewObject;
pub use crate::object::{checksums, conditions, encryption, get_object, put_object, writer};
pub use crate::operations::perform;
pub use crate::rename::copying::{
    Item, asks_for_copy, has_customer_key, have_same_bytes, intent, may_have_same_bytes, refuse_customer_key,
};
pub use crate::rename::file::{Conditions, FileMove};
pub use crate::rename::operation::{RenameOptions, rename_file, source_of};
pub use crate::rename::{check_destination, clash_error, destination_exists};
pub use crate::request::account::Account;
pub use crate::request::call::Call;
pub use crate::request::incoming::Incoming;
pub use crate::request::plain_head::{PlainHead, client_headers};
pub use crate::request::proof::{Proof, password_challenge, to_failure};
pub use crate::request::sender::Sender;
pub use crate::request::shared::Shared;
pub use crate::request::signer::Signer;
pub use crate::request::step::Step;
pub use crate::service::note_operation;

/// A protocol whose requests share the ids, limits, logs and metrics of S3. Each method has the behaviour of S3 as its default.
pub trait FrontEnd: Send + Sync {
    fn options(&self, _head: &RequestHead<'_>) -> Options {
        Options::default()
    }

    /// Serves a request of an endpoint that has no S3, including its errors.
    fn serve_instead<'a>(
        &'a self,
        _incoming: &'a Incoming<'_>,
        _payload: &'a mut Payload,
        _account: &'a mut Account,
    ) -> Option<BoxFuture<'a, Answer>> {
        None
    }

    /// Authenticates and serves a request that is no S3 operation. Its errors are reported as those of S3.
    fn serve_other_method<'a>(
        &'a self,
        _incoming: &'a Incoming<'_>,
        _payload: &'a mut Payload,
        _account: &'a mut Account,
    ) -> Option<BoxFuture<'a, Result<Answer, Failure>>> {
        None
    }

    /// Performs an S3 operation that has been authenticated and parsed, but not authorised.
    fn perform<'a>(
        &'a self,
        call: &'a Call<'_>,
        request: Request,
        target: Target,
        payload: &'a mut Payload,
    ) -> BoxFuture<'a, Result<Answer, Failure>> {
        perform(call, request, target, payload)
    }
}

/// Where the operations of a request, and all its steps, differ from those of an S3 client.
#[derive(Clone, Copy)]
pub struct Options {
    /// How the commands of the request are marked.
    pub origin: OriginKind,
    /// Whether the command that completes an editor's save is marked too.
    pub saves_have_origin: bool,
    /// Whether a deletion or rename of a shared file can be the first step of an editor's save.
    pub may_be_editor: bool,
    /// Whether this site decides the conditions of a write even if it is not the bucket's home.
    pub decides_locally: bool,
    /// Whether passwords are accepted without TLS from this machine.
    pub trusts_loopback: bool,
    /// Whether a listing of versions leaves out the delete markers that renames have made.
    pub hides_rename_markers: bool,
    /// The largest object that a user who does not sign may upload in one request.
    pub unsigned_len_max: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            origin: OriginKind::Plain,
            saves_have_origin: false,
            may_be_editor: true,
            decides_locally: false,
            trusts_loopback: false,
            hides_rename_markers: false,
            unsigned_len_max: OBJECT_PART_LEN_MAX,
        }
    }
}
