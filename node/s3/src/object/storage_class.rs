//! Storage classes: labels of versions, by which the store chooses where to place them. Those of AWS
//! are known, and the operator can name others.

use std::borrow::Cow;

use http::{HeaderMap, HeaderName, HeaderValue};
use mucura_s3_wire::{ErrorCode, S3Error};

use crate::answer::set;
use crate::config::S3Config;

const STORAGE_CLASS: HeaderName = HeaderName::from_static("x-amz-storage-class");
/// Tells whether an archived object can be read.
const RESTORE: HeaderName = HeaderName::from_static("x-amz-restore");
/// The class of an upload that names none.
pub(crate) const STANDARD: &str = "STANDARD";
/// The other classes of buckets on AWS.
const AWS: &[&str] = &[
    "DEEP_ARCHIVE",
    "GLACIER",
    "GLACIER_IR",
    "INTELLIGENT_TIERING",
    "ONEZONE_IA",
    "REDUCED_REDUNDANCY",
    "STANDARD_IA",
];
/// The classes whose objects AWS must restore before they can be read.
const ARCHIVES: &[&str] = &["DEEP_ARCHIVE", "GLACIER"];

/// The class that an upload asks for, as its record has it.
///
/// # Errors
/// `InvalidStorageClass`: there is no such class.
pub(crate) fn requested(config: &S3Config, class: Option<&str>) -> Result<Option<String>, S3Error> {
    match class {
        None | Some(STANDARD) => Ok(None),
        Some(class) if known(&config.storage_classes).contains(&class) => Ok(Some(class.to_owned())),
        Some(class) => {
            Err(S3Error::new(ErrorCode::InvalidStorageClass).field("StorageClassRequested", class))
        }
    }
}

/// All classes, given those that the operator named.
pub(crate) fn known(named: &[String]) -> Vec<&str> {
    named.iter().map(String::as_str).chain([STANDARD]).chain(AWS.iter().copied()).collect()
}

/// The class in a listing.
pub(crate) fn listed(class: Option<String>) -> Cow<'static, str> {
    class.map_or(STANDARD.into(), Cow::Owned)
}

/// Sets the header for the class, which S3 leaves out for the standard one.
/// Objects of the archive classes are shown as restored: clients such as aws-cli
/// do not even try to read them otherwise.
pub(crate) fn show(class: Option<&str>, headers: &mut HeaderMap) {
    let Some(class) = class else { return };
    set(headers, STORAGE_CLASS, class);
    if ARCHIVES.contains(&class) {
        let restored = "ongoing-request=\"false\", expiry-date=\"Fri, 31 Dec 9999 00:00:00 GMT\"";
        headers.insert(RESTORE, HeaderValue::from_static(restored));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_classes_that_exist_can_be_requested() {
        let mut config = S3Config::new("r", Vec::new(), "h");
        config.storage_classes = vec!["COLD".to_owned()];
        assert_eq!(requested(&config, None).unwrap(), None);
        assert_eq!(requested(&config, Some("STANDARD")).unwrap(), None);
        assert_eq!(requested(&config, Some("COLD")).unwrap().as_deref(), Some("COLD"));
        assert_eq!(requested(&config, Some("STANDARD_IA")).unwrap().as_deref(), Some("STANDARD_IA"));
        for class in ["GLACIAL", "cold", ""] {
            assert_eq!(requested(&config, Some(class)).unwrap_err().code, ErrorCode::InvalidStorageClass);
        }
        assert!(
            ["COLD", "STANDARD", "GLACIER"]
                .iter()
                .all(|class| known(&config.storage_classes).contains(class))
        );
    }

    #[test]
    fn the_standard_class_is_listed_but_has_no_header() {
        let mut headers = HeaderMap::new();
        show(None, &mut headers);
        assert!(headers.is_empty());
        show(Some("COLD"), &mut headers);
        assert_eq!(headers["x-amz-storage-class"], "COLD");
        assert!(!headers.contains_key("x-amz-restore"));
        show(Some("GLACIER"), &mut headers);
        assert!(headers["x-amz-restore"].to_str().unwrap().starts_with("ongoing-request=\"false\""));
        assert_eq!(listed(None), "STANDARD");
        assert_eq!(listed(Some("COLD".to_owned())), "COLD");
    }
}
