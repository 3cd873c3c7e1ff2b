//! Reads the responses of other S3 stores, for back ends and imports. Unknown elements are ignored, because every
//! store adds its own.

use std::collections::BTreeSet;

use mucura_types::{Permission, Retention, Timestamp};

use super::reader::{Element, malformed, parse};
use crate::config::date::parse_iso8601;
use crate::config::lifecycle::{LifecycleConfiguration, LifecycleRule};
use crate::error::S3Error;
use crate::uri::decode_utf8;

/// The longest response that is read: a page of 1,000 versions with long, URL-encoded keys.
pub const RESPONSE_BYTES_MAX: usize = 8 << 20;

impl Element {
    fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Self> {
        self.children.iter().filter(move |child| child.name == name)
    }

    /// The text at the end of a path of elements, unless it is empty.
    fn text_at(&self, path: &[&str]) -> Option<&str> {
        let found = path
            .iter()
            .try_fold(self, |parent, name| parent.children.iter().find(|child| child.name == *name));
        found.map(|element| element.text.as_str()).filter(|text| !text.is_empty())
    }

    fn value<T: std::str::FromStr>(&self, name: &str) -> Result<T, S3Error> {
        self.text_at(&[name]).and_then(|text| text.trim().parse().ok()).ok_or_else(malformed)
    }

    fn time(&self, name: &str) -> Result<Timestamp, S3Error> {
        self.text_at(&[name]).and_then(|text| parse_iso8601(text.trim())).map(Timestamp).ok_or_else(malformed)
    }

    fn is_truncated(&self) -> Result<bool, S3Error> {
        self.value("IsTruncated")
    }
}

/// Parses a document with one of these roots. Any other, such as the page of a proxy, must not count as an empty list.
fn document(body: &[u8], roots: &[&str]) -> Result<Element, S3Error> {
    let root = parse(body, RESPONSE_BYTES_MAX, roots.first().unwrap_or(&""))?;
    if roots.contains(&root.name.as_str()) { Ok(root) } else { Err(malformed()) }
}

/// The code and message of an error document.
pub fn parse_error(body: &[u8]) -> Option<(String, String)> {
    let root = document(body, &["Error"]).ok()?;
    Some((root.text_at(&["Code"])?.to_owned(), root.text_at(&["Message"]).unwrap_or_default().to_owned()))
}

/// An object, a version or a delete marker in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedEntry {
    pub key: String,
    /// `null` in a listing of objects.
    pub version: String,
    pub is_delete_marker: bool,
    /// Whether it is the current one of its key; `None` if the listing does not say.
    pub is_latest: Option<bool>,
    pub modified: Timestamp,
    pub size: u64,
    /// Without quotes; empty for a delete marker.
    pub etag: String,
    pub owner: Option<String>,
    pub storage_class: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    /// In the order of the document.
    pub entries: Vec<ListedEntry>,
    /// The key marker and the version marker of the next page, if there is one.
    pub next: Option<(String, Option<String>)>,
}

/// Reads a response to `ListObjects` or `ListObjectVersions`.
pub fn parse_listing(body: &[u8]) -> Result<Listing, S3Error> {
    let root = document(body, &["ListBucketResult", "ListVersionsResult"])?;
    let is_encoded = root.text_at(&["EncodingType"]) == Some("url");
    let decode = |text: &str| if is_encoded { decode_utf8(text, true) } else { Ok(text.to_owned()) };
    let mut entries = Vec::new();
    for entry in
        root.children.iter().filter(|child| matches!(&*child.name, "Contents" | "Version" | "DeleteMarker"))
    {
        let is_delete_marker = entry.name == "DeleteMarker";
        let etag = entry.text_at(&["ETag"]).filter(|_| !is_delete_marker).unwrap_or_default();
        entries.push(ListedEntry {
            key: decode(entry.text_at(&["Key"]).ok_or_else(malformed)?)?,
            version: entry.text_at(&["VersionId"]).unwrap_or("null").to_owned(),
            is_delete_marker,
            is_latest: entry.value("IsLatest").ok(),
            modified: entry.time("LastModified")?,
            size: if is_delete_marker { 0 } else { entry.value("Size")? },
            etag: etag.trim().trim_matches('"').to_owned(),
            owner: entry.text_at(&["Owner", "ID"]).map(str::to_owned),
            storage_class: entry.text_at(&["StorageClass"]).map(str::to_owned),
        });
    }
    if !root.is_truncated()? {
        return Ok(Listing { entries, next: None });
    }
    let marker = root.text_at(&["NextKeyMarker"]).or(root.text_at(&["NextMarker"]));
    let version = root.text_at(&["NextVersionIdMarker"]).map(str::to_owned);
    let key = marker.and_then(|sent| {
        let key = decode(sent).ok()?;
        // A store that lists its delete markers as a group may not end the page with the greatest key.
        let ends = [entries.last(), entries.iter().max_by_key(|entry| &entry.key)];
        (key == sent || ends.iter().any(|end| end.is_none_or(|end| is_marker_of(&key, &end.key))))
            .then_some(key)
    });
    let next = match (key, entries.last()) {
        (Some(key), _) => (key, version),
        // Ceph encodes the keys but not the marker, and decoding that would skip or repeat keys.
        (None, Some(last)) => (last.key.clone(), version.map(|_| last.version.clone())),
        (None, None) => return Err(malformed()),
    };
    Ok(Listing { entries, next: Some(next) })
}

/// Whether a marker names this key. MinIO appends the id of its cached listing.
fn is_marker_of(marker: &str, key: &str) -> bool {
    marker.strip_prefix(key).is_some_and(|rest| rest.is_empty() || rest.starts_with("[minio_cache:"))
}

/// Whether this is a response to `ListObjects`.
pub fn is_object_listing(body: &[u8]) -> bool {
    document(body, &["ListBucketResult"]).is_ok()
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForeignVersioning {
    /// `None` if the bucket has never had versioning, and `false` if it is suspended.
    pub is_enabled: Option<bool>,
    /// The names of further options that are switched on, such as `MfaDelete`.
    pub extensions: BTreeSet<String>,
}

/// Reads a response to `GetBucketVersioning`.
pub fn parse_versioning(body: &[u8]) -> Result<ForeignVersioning, S3Error> {
    let root = document(body, &["VersioningConfiguration"])?;
    let is_enabled = match root.text_at(&["Status"]).map(str::trim) {
        None => None,
        Some("Enabled") => Some(true),
        Some("Suspended") => Some(false),
        Some(_) => return Err(malformed()),
    };
    let is_on = |option: &&Element| {
        !option.children.is_empty() || !["", "Disabled", "false"].contains(&option.text.trim())
    };
    let extensions = root.children.iter().filter(|child| child.name != "Status").filter(is_on);
    Ok(ForeignVersioning { is_enabled, extensions: extensions.map(|option| option.name.clone()).collect() })
}

/// The ID of a lifecycle rule that deletes untagged objects below `prefix`, or moves them to a class that cannot be read
/// without a restore. Any other document has no such rule.
pub fn rule_that_removes(body: &[u8], prefix: &str) -> Option<String> {
    let root = document(body, &["LifecycleConfiguration"]).ok()?;
    let applies = |rule: &&Element| {
        let paths: [&[&str]; 3] = [&["Prefix"], &["Filter", "Prefix"], &["Filter", "And", "Prefix"]];
        let own = paths.into_iter().find_map(|path| rule.text_at(path)).unwrap_or_default();
        let tag = rule.text_at(&["Filter", "Tag", "Key"]).or(rule.text_at(&["Filter", "And", "Tag", "Key"]));
        rule.text_at(&["Status"]).is_some_and(|status| status.trim() == "Enabled")
            && (prefix.starts_with(own) || own.starts_with(prefix))
            && tag.is_none()
    };
    let removes = |rule: &&Element| {
        let archives = |transition: &Element| {
            matches!(transition.text_at(&["StorageClass"]), Some("GLACIER" | "DEEP_ARCHIVE"))
        };
        rule.text_at(&["Expiration", "Days"]).or(rule.text_at(&["Expiration", "Date"])).is_some()
            || rule.all("Transition").any(archives)
    };
    root.all("Rule").filter(applies).find(removes).map(rule_id)
}

fn rule_id(rule: &Element) -> String {
    rule.text_at(&["ID"]).unwrap_or_default().chars().take(100).collect()
}

/// The rules of a response to `GetBucketLifecycleConfiguration` that Mucura can apply as they are, and the ID of each other
/// one with the reason. A rule is never kept in part, because it might then delete more.
pub fn parse_lifecycle(
    body: &[u8],
    classes: &[&str],
) -> Result<(LifecycleConfiguration, Vec<(String, S3Error)>), S3Error> {
    let (mut rules, mut left_out) = (Vec::new(), Vec::new());
    for element in document(body, &["LifecycleConfiguration"])?.all("Rule") {
        let one = LifecycleRule::parse(element).map(|rule| LifecycleConfiguration { rules: vec![rule] });
        match one.and_then(|one| one.check_storage_classes(classes).map(|()| one.rules)) {
            Ok(one) => rules.extend(one),
            Err(error) => left_out.push((rule_id(element), error)),
        }
    }
    Ok((LifecycleConfiguration { rules }, left_out))
}

/// The creation time of one bucket in a response to `ListBuckets`.
pub fn parse_creation_time(body: &[u8], bucket: &str) -> Result<Option<Timestamp>, S3Error> {
    let root = document(body, &["ListAllMyBucketsResult"])?;
    let mut buckets = root.all("Buckets").flat_map(|list| list.all("Bucket"));
    buckets
        .find(|listed| listed.text_at(&["Name"]) == Some(bucket))
        .map(|listed| listed.time("CreationDate"))
        .transpose()
}

/// The keys in a response to `ListMultipartUploads`, and whether there are more.
pub fn parse_uploads(body: &[u8]) -> Result<(Vec<String>, bool), S3Error> {
    let root = document(body, &["ListMultipartUploadsResult"])?;
    let keys = root.all("Upload").filter_map(|upload| upload.text_at(&["Key"])).map(str::to_owned);
    Ok((keys.collect(), root.is_truncated()?))
}

/// How many children of this name the root of a document has.
pub fn count_elements(body: &[u8], name: &str) -> usize {
    parse(body, RESPONSE_BYTES_MAX, "").map_or(0, |root| root.all(name).count())
}

/// The number and size of each part in a response to `GetObjectAttributes`.
pub fn parse_parts(body: &[u8]) -> Result<Vec<(u16, u64)>, S3Error> {
    let root = parse(body, RESPONSE_BYTES_MAX, "GetObjectAttributesResponse")?;
    let parts = root.all("ObjectParts").flat_map(|parts| parts.all("Part"));
    parts.map(|part| Ok((part.value("PartNumber")?, part.value("Size")?))).collect()
}

/// The tags in a response to `GetObjectTagging`, in their order.
pub fn parse_tags(body: &[u8]) -> Result<Vec<(String, String)>, S3Error> {
    let root = document(body, &["Tagging"])?;
    let text = |tag: &Element, name| tag.text_at(&[name]).unwrap_or_default().to_owned();
    Ok(root
        .all("TagSet")
        .flat_map(|set| set.all("Tag"))
        .map(|tag| (text(tag, "Key"), text(tag, "Value")))
        .collect())
}

/// The retention in a response to `GetObjectRetention`, which may have ended.
pub fn parse_retention(body: &[u8]) -> Result<Option<Retention>, S3Error> {
    let root = document(body, &["Retention", "ObjectLockRetention"])?;
    let read = |_| Ok(Retention { mode: root.value("Mode")?, until: root.time("RetainUntilDate")? });
    root.text_at(&["Mode"]).map(read).transpose()
}

/// An ACL whose users are those of another store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ForeignAcl {
    pub owner: Option<String>,
    /// Each grantee is an id, an e-mail address or the URI of a group. MinIO names nobody.
    pub grants: Vec<(Option<String>, Permission)>,
}

pub fn parse_acl(body: &[u8]) -> Result<ForeignAcl, S3Error> {
    let root = document(body, &["AccessControlPolicy"])?;
    let grant = |grant: &Element| {
        let grantee =
            ["URI", "ID", "EmailAddress"].into_iter().find_map(|name| grant.text_at(&["Grantee", name]));
        Ok((grantee.map(str::to_owned), grant.value("Permission")?))
    };
    let grants = root.all("AccessControlList").flat_map(|list| list.all("Grant")).map(grant);
    Ok(ForeignAcl {
        owner: root.text_at(&["Owner", "ID"]).map(str::to_owned),
        grants: grants.collect::<Result<_, S3Error>>()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const DATE: &str = "<LastModified>2020-01-01T00:00:00.250Z</LastModified>";

    #[test]
    fn versions_and_markers_keep_the_order_of_the_document() {
        let text = format!(
            "<ListVersionsResult><EncodingType>url</EncodingType><IsTruncated>true</IsTruncated>\
             <NextKeyMarker>a%2Bb+c</NextKeyMarker><NextVersionIdMarker>1</NextVersionIdMarker>\
             <Version><Key>a%2Bb+c</Key><VersionId>3</VersionId>{DATE}<Size>5</Size><ETag>&#34;e-2&#34;</ETag></Version>\
             <DeleteMarker><Key>a%2Bb+c</Key><VersionId>2</VersionId>{DATE}</DeleteMarker>\
             <Version><Key>a%2Bb+c</Key><VersionId>1</VersionId>{DATE}<Size>0</Size><Other/></Version></ListVersionsResult>"
        );
        let listing = parse_listing(text.as_bytes()).unwrap();
        let seen: Vec<_> = listing
            .entries
            .iter()
            .map(|entry| (&*entry.version, entry.is_delete_marker, &*entry.etag))
            .collect();
        assert_eq!(seen, [("3", false, "e-2"), ("2", true, ""), ("1", false, "")]);
        assert_eq!(
            (&*listing.entries[0].key, listing.entries[0].modified),
            ("a+b c", Timestamp(1_577_836_800_250))
        );
        assert_eq!(listing.next, Some(("a+b c".to_owned(), Some("1".to_owned()))));
    }

    #[test]
    fn a_listing_continues_after_its_last_key_whether_or_not_the_marker_is_encoded() {
        for (last, marker, expected) in [
            ("a%2Bb", "a%2Bb", "a+b"),
            ("a%2Bb", "a+b", "a+b"),
            ("a%257A", "a%7A", "a%7A"),
            ("100%25", "100%", "100%"),
            ("a", "a%7A", "a"),
            ("a", "hidden", "hidden"),
            ("a+b", "a+b%5Bminio_cache%3Av2%5D", "a b[minio_cache:v2]"),
        ] {
            let text = format!(
                "<ListVersionsResult><EncodingType>url</EncodingType><IsTruncated>true</IsTruncated>\
                 <NextKeyMarker>{marker}</NextKeyMarker><NextVersionIdMarker>1</NextVersionIdMarker>\
                 <DeleteMarker><Key>{last}</Key><VersionId>1</VersionId>{DATE}</DeleteMarker></ListVersionsResult>"
            );
            let next = parse_listing(text.as_bytes()).unwrap().next;
            assert_eq!(next, Some((expected.to_owned(), Some("1".to_owned()))), "{marker}");
        }
    }

    #[test]
    fn nothing_else_is_taken_for_a_complete_listing() {
        for text in [
            "",
            "<html><body>Maintenance</body></html>",
            "<Error><Code>SlowDown</Code></Error>",
            "<ListBucketResult><Name>b</Name></ListBucketResult>",
            "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>",
            "<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>a</Key></Contents></ListBucketResult>",
            "<ListBucketResult><IsTruncated>false</IsTruncated>",
        ] {
            assert!(parse_listing(text.as_bytes()).is_err(), "{text}");
        }
    }

    #[test]
    fn only_a_rule_that_would_remove_blobs_is_found() {
        let expires = "<Expiration><Days>30</Days></Expiration>";
        let to =
            |class| format!("<Transition><Days>1</Days><StorageClass>{class}</StorageClass></Transition>");
        for (status, filter, action, removes) in [
            ("Enabled", "<Filter/>", expires, true),
            ("Enabled", "<Prefix>mucura</Prefix>", "<Expiration><Date>2030-01-01</Date></Expiration>", true),
            ("Enabled", "<Filter><And><Prefix>mucura-1/a/0</Prefix></And></Filter>", expires, true),
            ("Enabled", "", &to("DEEP_ARCHIVE"), true),
            ("Enabled", "", &to("STANDARD_IA"), false),
            ("Disabled", "<Filter/>", expires, false),
            ("Enabled", "<Filter><Prefix>tmp/</Prefix></Filter>", expires, false),
            ("Enabled", "<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>", expires, false),
            (
                "Enabled",
                "",
                "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>",
                false,
            ),
        ] {
            let text = format!(
                "<LifecycleConfiguration><Rule><ID>r</ID><Status>{status}</Status>{filter}{action}</Rule></LifecycleConfiguration>"
            );
            assert_eq!(rule_that_removes(text.as_bytes(), "mucura-1/a/").is_some(), removes, "{text}");
        }
    }
}
