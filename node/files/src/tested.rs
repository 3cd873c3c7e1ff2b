//! Remembers what was at a path when a client's conditions were evaluated.

use mucura_s3::front_end::{Call, Failure};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_types::Order;

use crate::facts::facts_of;
use crate::path::{Path, Resource};

/// What was at a path when the conditions were evaluated. A change must find the same, so that it is atomic with them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Tested {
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

    /// Whether the path still has this file, or still has none.
    pub fn is_file(&self, current: Option<Order>) -> bool {
        match self {
            Self::File { order, .. } => current == Some(*order),
            Self::Missing | Self::Folder(_) => current.is_none(),
        }
    }
}

/// The paths that the conditions of a request depend on.
#[derive(Default)]
pub struct Checked(Vec<(Path, Tested)>);

impl Checked {
    /// Looks the path up, unless that has been done before.
    pub async fn test(&mut self, call: &Call<'_>, path: &Path) -> Result<Tested, Failure> {
        if let Some(known) = self.at(path) {
            return Ok(known.clone());
        }
        let tested = Tested::of(call, path).await?;
        self.0.push((path.clone(), tested.clone()));
        Ok(tested)
    }

    pub fn at(&self, path: &Path) -> Option<&Tested> {
        let is_same = |other: &Path| other.bucket == path.bucket && other.prefix() == path.prefix();
        self.0.iter().find(|(other, _)| is_same(other)).map(|(_, tested)| tested)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

pub fn failed_condition() -> S3Error {
    S3Error::with_message(
        ErrorCode::PreconditionFailed,
        "A condition in If-Match, If-None-Match or If does not hold.",
    )
}
