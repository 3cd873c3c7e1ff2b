//! Parameters of `RenameObject`.

use crate::conditions::{Dates, EtagMatch, ReadConditions};
use crate::error::{ErrorCode, S3Error};
use crate::request::{Target, check_key, check_new_key};
use crate::uri;

const SOURCE: &str = "x-amz-rename-source";
const CLIENT_TOKEN: &str = "x-amz-client-token";
const TOKEN_BYTES_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenameObject {
    pub bucket: String,
    /// The key that the object gets.
    pub key: String,
    /// The key of the source.
    pub source: String,
    /// Clients name the source with or without its bucket. If the header begins with the bucket's name and no slash, this
    /// is the whole header, which may be the key too.
    pub other_reading: Option<String>,
    pub source_conditions: ReadConditions,
    pub conditions: ReadConditions,
    /// A request that is repeated with the same token succeeds again.
    pub client_token: Option<String>,
}

impl RenameObject {
    pub(super) fn parse(Target { head, bucket, key, now_ms, .. }: Target<'_>) -> Result<Self, S3Error> {
        check_new_key(&key)?;
        let text = head.header(SOURCE)?.unwrap_or_default();
        let fault = || {
            S3Error::invalid_argument(
                "The rename source must be the URL-encoded key of an object.",
                SOURCE,
                text,
            )
        };
        // boto3 sends the value as it is given, so a `+` is not taken for a space.
        let path = uri::decode_utf8(text, false).map_err(|_| fault())?;
        let whole = path.strip_prefix('/').unwrap_or(&path);
        let below_bucket = whole.strip_prefix(&bucket).and_then(|rest| rest.strip_prefix('/'));
        let source = below_bucket.unwrap_or(whole).to_owned();
        if source.is_empty() {
            return Err(fault());
        }
        check_key(&source)?;
        let client_token = head.filled_header(CLIENT_TOKEN)?.map(str::to_owned);
        if let Some(token) = client_token.as_ref().filter(|token| token.len() > TOKEN_BYTES_MAX) {
            return Err(S3Error::invalid_argument(
                "The client token can have up to 64 characters.",
                CLIENT_TOKEN,
                token,
            ));
        }
        Ok(Self {
            other_reading: (below_bucket.is_some() && whole == path).then(|| path.clone()),
            source_conditions: ReadConditions::from_head(head, "x-amz-rename-source-", now_ms)?,
            conditions: ReadConditions::from_head(head, "", now_ms)?,
            bucket,
            key,
            source,
            client_token,
        })
    }

    /// Whether the only condition on the destination is that it does not exist.
    pub fn is_create_only(&self) -> bool {
        self.conditions == ReadConditions { if_none_match: Some(EtagMatch::Any), ..ReadConditions::default() }
    }

    /// Evaluates the conditions for the ETag and Last-Modified of the source, and of the destination if it exists.
    pub fn check(&self, source: (&str, Dates), destination: Option<(&str, Dates)>) -> Result<(), S3Error> {
        let needs_destination =
            self.conditions.if_match.is_some() || self.conditions.if_modified_since_ms.is_some();
        let failed = if self.source_conditions.check(source.0, source.1).is_err() {
            "source"
        } else if destination
            .map_or(needs_destination, |(etag, dates)| self.conditions.check(etag, dates).is_err())
        {
            "destination"
        } else {
            return Ok(());
        };
        Err(S3Error::with_message(
            ErrorCode::PreconditionFailed,
            format!("A condition on the {failed} does not hold."),
        ))
    }
}
