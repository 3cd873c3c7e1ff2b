//! Finds the bucket and key of a request in its host and path, and checks their names.

use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;
use crate::uri;

const KEY_LEN_MAX: usize = 1_024;

/// The bucket and key that a request names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    pub bucket: Option<String>,
    pub key: Option<String>,
}

impl Address {
    /// As [`Address::of`], but repeated slashes before the bucket count as one, as in many grid URLs.
    pub fn of_webdav(head: &RequestHead<'_>, domains: &[String]) -> Result<Self, S3Error> {
        match with_one_leading_slash(head, domains) {
            Some(uri) => Self::of(&RequestHead { uri: &uri, ..*head }, domains),
            None => Self::of(head, domains),
        }
    }

    pub fn of(head: &RequestHead<'_>, domains: &[String]) -> Result<Self, S3Error> {
        let path = head.uri.path();
        let path =
            path.strip_prefix('/').or_else(|| path.is_empty().then_some("")).ok_or(ErrorCode::InvalidUri)?;
        let (bucket, key) = match bucket_of_host(head.host().unwrap_or(""), domains) {
            Some(bucket) => (bucket, path),
            None => {
                let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
                (uri::decode_utf8(bucket, false)?, key)
            }
        };
        if bucket.is_empty() {
            // `//key` has an empty bucket name. It must not be read as a request for the list of buckets.
            return if key.is_empty() {
                Ok(Self { bucket: None, key: None })
            } else {
                Err(ErrorCode::InvalidBucketName.into())
            };
        }
        check_bucket_name(&bucket)?;
        let key = uri::decode_utf8(key, false)?;
        if key.is_empty() {
            return Ok(Self { bucket: Some(bucket), key: None });
        }
        check_key(&key)?;
        Ok(Self { bucket: Some(bucket), key: Some(key) })
    }
}

/// The URI with a single slash before the bucket; `None` if it has just one, or if the host names the bucket.
pub fn with_one_leading_slash(head: &RequestHead<'_>, domains: &[String]) -> Option<http::Uri> {
    let target = head.uri.path_and_query()?.as_str();
    if !target.starts_with("//") || bucket_of_host(head.host().unwrap_or(""), domains).is_some() {
        return None;
    }
    let mut parts = head.uri.clone().into_parts();
    parts.path_and_query = format!("/{}", target.trim_start_matches('/')).parse().ok();
    http::Uri::from_parts(parts).ok()
}

/// The bucket that a host names in front of one of `domains`. `None` if the host is a domain itself, or in
/// none of them.
pub fn bucket_of_host(host: &str, domains: &[String]) -> Option<String> {
    in_front(&plain_name(host), domains).filter(|bucket| !bucket.is_empty()).map(str::to_owned)
}

/// The name of a host in lower case, without its port and final dot.
pub(super) fn plain_name(host: &str) -> String {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    };
    name.trim_end_matches('.').to_ascii_lowercase()
}

/// The part of a host name in front of its domain: empty for the domain itself, `None` if the name is in none
/// of `domains`. If one domain lies within another, the longer one counts.
pub(super) fn in_front<'n>(name: &'n str, domains: &[String]) -> Option<&'n str> {
    domains
        .iter()
        .filter_map(|domain| {
            let rest = name.strip_suffix(&domain.to_ascii_lowercase())?;
            if rest.is_empty() { Some("") } else { rest.strip_suffix('.') }
        })
        .min_by_key(|rest| rest.len())
}

/// Checks a bucket name by the rules of S3: `InvalidBucketName` if it breaks any.
pub fn check_bucket_name(name: &str) -> Result<(), S3Error> {
    let edge = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let bytes = name.as_bytes();
    let proper = (3..=63).contains(&bytes.len())
        && bytes.iter().all(|byte| edge(*byte) || matches!(byte, b'-' | b'.'))
        && bytes.first().is_some_and(|byte| edge(*byte))
        && bytes.last().is_some_and(|byte| edge(*byte))
        && !["..", ".-", "-."].iter().any(|pair| name.contains(pair))
        && !["xn--", "sthree-"].iter().any(|prefix| name.starts_with(prefix))
        && !["-s3alias", "--ol-s3", ".mrap", "--x-s3", "--table-s3"]
            .iter()
            .any(|suffix| name.ends_with(suffix))
        && name.parse::<std::net::Ipv4Addr>().is_err();
    if proper { Ok(()) } else { Err(S3Error::new(ErrorCode::InvalidBucketName).field("BucketName", name)) }
}

/// Checks the length of a key: `KeyTooLongError` beyond 1,024 bytes.
pub fn check_key(key: &str) -> Result<(), S3Error> {
    if key.len() <= KEY_LEN_MAX {
        return Ok(());
    }
    Err(S3Error::new(ErrorCode::KeyTooLong)
        .field("Size", key.len().to_string())
        .field("MaxSizeAllowed", KEY_LEN_MAX.to_string()))
}

/// Checks the key of a new object: `BadRequest` if it has the form of a path that leads out of its bucket, such
/// as `a/../../b`, or to the bucket itself, such as `.`. Some clients store each object that they download at
/// the path of its key, and would write outside the folder that they were told.
pub fn check_new_key(key: &str) -> Result<(), S3Error> {
    check_key(key)?;
    let (mut depth, mut dots, mut names) = (0_u32, false, false);
    for segment in key.split('/') {
        match segment {
            "" => {}
            "." => dots = true,
            ".." => {
                dots = true;
                depth = depth.checked_sub(1).ok_or_else(|| leads_out(key))?;
            }
            _ => {
                names = true;
                depth += 1;
            }
        }
    }
    if dots && !names { Err(leads_out(key)) } else { Ok(()) }
}

fn leads_out(key: &str) -> S3Error {
    S3Error::with_message(
        ErrorCode::BadRequest,
        "The key has relative path segments that lead out of the bucket",
    )
    .field("Key", key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::Request;
    use proptest::prelude::*;

    fn address(host: &str, path: &str) -> Result<(Option<String>, Option<String>), ErrorCode> {
        let request = Request::builder().uri(path).header("host", host).body(()).unwrap();
        let domains = ["s3.example".to_owned(), "eu.s3.example".to_owned()];
        Address::of(&RequestHead::from(&request), &domains)
            .map(|address| (address.bucket, address.key))
            .map_err(|error| error.code)
    }

    fn found(bucket: &str, key: &str) -> Result<(Option<String>, Option<String>), ErrorCode> {
        let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        Ok((some(bucket), some(key)))
    }

    #[test]
    fn bucket_and_key_come_from_host_or_path() {
        for (host, path, bucket, key) in [
            ("s3.example", "/", "", ""),
            ("s3.example:9000", "/photos", "photos", ""),
            ("s3.example", "/photos/", "photos", ""),
            ("s3.example", "/photos/a/b%20c+d", "photos", "a/b c+d"),
            ("s3.example", "/photos//a", "photos", "/a"),
            ("photos.s3.example:9000", "/a", "photos", "a"),
            ("Photos.S3.Example.", "/a%2Fb", "photos", "a/b"),
            ("photos.eu.s3.example", "/", "photos", ""),
            ("my.photos.s3.example", "/a", "my.photos", "a"),
            ("eu.s3.example", "/photos/a", "photos", "a"),
            ("xs3.example", "/photos/a", "photos", "a"),
            ("127.0.0.1:9000", "/photos/a", "photos", "a"),
            ("[::1]:9000", "/photos/a", "photos", "a"),
        ] {
            assert_eq!(address(host, path), found(bucket, key), "{host}{path}");
        }
    }

    #[test]
    fn bad_names_and_escapes_are_refused() {
        for (path, code) in [
            ("/photos/%zz", ErrorCode::InvalidUri),
            ("/photos/%ff", ErrorCode::InvalidUri),
            ("//key", ErrorCode::InvalidBucketName),
            ("/Photos/a", ErrorCode::InvalidBucketName),
            ("/ph%2Fotos/a", ErrorCode::InvalidBucketName),
        ] {
            assert_eq!(address("s3.example", path), Err(code), "{path}");
        }
        let long = |len| address("s3.example", &format!("/photos/{}", "k".repeat(len)));
        assert!(long(1_024).is_ok());
        assert_eq!(long(1_025), Err(ErrorCode::KeyTooLong));
        let wide = format!("/photos/{}", "%C3%A9".repeat(513));
        assert_eq!(address("s3.example", &wide), Err(ErrorCode::KeyTooLong));
    }

    #[test]
    fn keys_of_new_objects_do_not_lead_out_of_the_bucket() {
        for key in [
            ".",
            "..",
            "./",
            "/.",
            "../",
            "/..",
            "../.",
            "../x",
            "../../../etc/passwd",
            "for/../../bar/",
            "a/a/a/../../../../../etc/passwd",
            "/a/../../b/../../c/../../../etc/passwd",
        ] {
            assert_eq!(check_new_key(key).map_err(|error| error.code), Err(ErrorCode::BadRequest), "{key}");
        }
        for key in ["a", "/", "//", "a/../b", "a/b/../../c", "./a", "...", "a..b/..c", "..%2f..", "a/.hidden"]
        {
            assert_eq!(check_new_key(key), Ok(()), "{key}");
        }
    }

    #[test]
    fn bucket_names_follow_the_rules() {
        for name in ["abc", "a.b.c", "1bucket", "a-b", &"a".repeat(63)] {
            assert_eq!(check_bucket_name(name), Ok(()), "{name}");
        }
        for name in [
            "",
            "ab",
            &"a".repeat(64),
            "Abc",
            "a_b",
            "-abc",
            "abc-",
            ".abc",
            "abc.",
            "a..b",
            "a.-b",
            "a-.b",
            "192.168.5.4",
            "xn--abc",
            "sthree-abc",
            "abc-s3alias",
            "é--",
            "a b c",
        ] {
            assert!(check_bucket_name(name).is_err(), "{name}");
        }
    }

    proptest! {
        #[test]
        fn any_key_survives_the_path(key in "\\PC{1,50}") {
            let path = format!("/photos/{}", uri::encode(key.as_bytes(), true));
            prop_assert_eq!(address("s3.example", &path), found("photos", &key));
        }

        #[test]
        fn arbitrary_hosts_and_paths_never_panic(host in "[ -~]{0,40}", path in "/[!-~]{0,60}") {
            if path.parse::<http::Uri>().is_ok() {
                address(&host, &path).ok();
            }
        }
    }
}
