//! Reads the responses of other S3 stores, for back ends and imports. Unknown elements are ignored, because every
//! store adds its own.

use mucura_types::{Permission, Retention, Timestamp};

use super::reader::{Element, malformed, parse};
use crate::config::date::parse_iso8601;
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
        (key == sent || entries.last().is_none_or(|last| is_marker_of(&key, &last.key))).then_some(key)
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

/// Whether a response to `GetBucketVersioning` says that the bucket has or had versioning.
pub fn parse_has_versioning(body: &[u8]) -> Result<bool, S3Error> {
    Ok(document(body, &["VersioningConfiguration"])?.text_at(&["Status"]).is_some())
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
}
