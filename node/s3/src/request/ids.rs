//! Ids that requests name versions and multipart uploads by.

use mucura_metadata::VersionId;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::StoreError;
use mucura_types::WriteId;

use crate::request::call::Call;

/// The version that a request names, if it names one.
pub(crate) fn parse_version(version: Option<&str>) -> Result<Option<VersionId>, S3Error> {
    let parse = |text: &str| {
        text.parse().map_err(|_| S3Error::invalid_argument("Invalid version id specified", "versionId", text))
    };
    version.map(parse).transpose()
}

impl Call<'_> {
    /// Replaces the id that an imported version had at its source by the one that it has here, and returns the former.
    pub(crate) async fn translate_version(
        &self,
        bucket: &str,
        key: &str,
        version: &mut Option<String>,
    ) -> Result<Option<String>, StoreError> {
        let Some(id) = version else { return Ok(None) };
        Ok(self
            .fresh
            .imported_version_id(bucket, key, id)
            .await?
            .map(|current| std::mem::replace(id, current)))
    }
}

pub(crate) fn parse_upload_id(id: &str) -> Result<WriteId, ErrorCode> {
    id.parse().map_err(|_| ErrorCode::NoSuchUpload)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_no_id_names_no_upload() {
        for id in ["", "x", "../..", "ü", "1", "1-", "-1", "1-2-3", "1-G"] {
            assert_eq!(parse_upload_id(id), Err(ErrorCode::NoSuchUpload), "{id}");
        }
        assert_eq!(parse_upload_id("a-1f").map(|id| id.to_string()), Ok("a-1f".to_owned()));
    }
}
