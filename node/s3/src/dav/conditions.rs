//! Evaluates `If-Match`, `If-None-Match` and `If` for files and folders.

use mucura_s3_wire::dav::{DavConditions, ResourceState};
use mucura_s3_wire::request::Address;
use mucura_s3_wire::{ErrorCode, RequestHead, S3Error};
use mucura_types::Order;

use super::locks::Locks;
use super::resource::{Path, Resource};
use super::sync;
use crate::errors::Failure;
use crate::folders::facts_of;
use crate::request::call::Call;

/// What was at a path when the conditions were evaluated. A change must find the same, so that it is atomic with them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Tested {
    Missing,
    File {
        etag: String,
        order: Order,
    },
    /// The ETag and the stamp, if the folder has a record.
    Folder(Option<(String, u64)>),
}

impl Tested {
    async fn of(call: &Call<'_>, path: &Path) -> Result<Self, Failure> {
        match path.find(call).await {
            Ok(Resource::File(info)) => {
                Ok(Self::File { etag: info.record.summary.etag.to_string(), order: info.order })
            }
            Ok(Resource::Folder(_)) if let Some(listed) = &path.listed => {
                Ok(Self::Folder(Some((listed.etag.clone(), listed.stamp))))
            }
            Ok(Resource::Folder(_)) => Ok(Self::Folder(
                facts_of(call, &path.bucket, &path.prefix()).await?.map(|it| (it.etag, it.stamp)),
            )),
            Err(failure) if failure.is_missing() => Ok(Self::Missing),
            Err(failure) => Err(failure),
        }
    }

    fn state(&self) -> ResourceState<'_> {
        match self {
            Self::Missing => ResourceState::Missing,
            Self::File { etag, .. } => ResourceState::Exists { etag: Some(etag) },
            Self::Folder(record) => {
                ResourceState::Exists { etag: record.as_ref().map(|(etag, _)| etag.as_str()) }
            }
        }
    }

    /// Whether the path still has this file, or still has none.
    pub(super) fn is_file(&self, current: Option<Order>) -> bool {
        match self {
            Self::File { order, .. } => current == Some(*order),
            Self::Missing | Self::Folder(_) => current.is_none(),
        }
    }
}

/// The paths that the conditions of a request depend on.
#[derive(Default)]
pub(super) struct Checked(Vec<(Path, Tested)>);

impl Checked {
    /// Fails unless the conditions hold. `with_http` is false where the S3 operation evaluates `If-Match` and
    /// `If-None-Match` itself.
    pub(super) async fn of(call: &Call<'_>, path: &Path, with_http: bool) -> Result<Self, Failure> {
        let conditions = DavConditions::of(&call.facts.head)?;
        let mut checked = Self::default();
        if with_http
            && conditions.has_http_conditions()
            && !conditions.http_conditions_hold(checked.test(call, path).await?.state())
        {
            return Err(failed().into());
        }
        for lists in &conditions.resources {
            let named = match &lists.url {
                Some(url) => Box::pin(path_of_url(call, url)).await?.ok_or_else(failed)?,
                None => path.clone(),
            };
            let tested = if lists.tests_etag() { checked.test(call, &named).await? } else { Tested::Missing };
            let locks = match lists.tokens().next() {
                Some(_) => Locks::around(call, &named).await?.tokens(),
                None => Vec::new(),
            };
            if lists.holds(tested.state(), &locks) {
                return Ok(checked);
            }
        }
        if conditions.resources.is_empty() { Ok(checked) } else { Err(failed().into()) }
    }

    async fn test(&mut self, call: &Call<'_>, path: &Path) -> Result<Tested, Failure> {
        if let Some(known) = self.at(path) {
            return Ok(known.clone());
        }
        let tested = Tested::of(call, path).await?;
        self.0.push((path.clone(), tested.clone()));
        Ok(tested)
    }

    pub(super) fn at(&self, path: &Path) -> Option<&Tested> {
        let is_same = |other: &Path| other.bucket == path.bucket && other.prefix() == path.prefix();
        self.0.iter().find(|(other, _)| is_same(other)).map(|(_, tested)| tested)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

async fn path_of_url(call: &Call<'_>, url: &str) -> Result<Option<Path>, Failure> {
    if call.incoming.is_sync {
        return sync::path_of_url(call, url).await;
    }
    let address = url.parse().ok().and_then(|uri| {
        Address::of_webdav(&RequestHead { uri: &uri, ..call.facts.head }, &call.shared.config.domains).ok()
    });
    let invalid = || S3Error::invalid_argument("The If header has an invalid URL.", "If", url);
    match Path::of(&address.ok_or_else(invalid)?) {
        Some(path) => path.resolved(call).await.map(Some),
        None => Ok(None),
    }
}

pub(super) fn failed() -> S3Error {
    S3Error::with_message(
        ErrorCode::PreconditionFailed,
        "A condition in If-Match, If-None-Match or If does not hold.",
    )
}
