//! The form in which a bucket stores its lifecycle rules (`docs/formats/metadata.md`).

use std::borrow::Cow;

use miniz_oxide::deflate::compress_to_vec;
use miniz_oxide::inflate::decompress_to_vec_with_limit;

use super::LifecycleConfiguration;
use crate::config::field::{GROWTH_MAX, invalid_request};
use crate::error::S3Error;
use crate::xml::reader::malformed;

/// Terraform sends this header with the rules, and waits until it reads the same value back.
pub const MINIMUM_SIZE_HEADER: &str = "x-amz-transition-default-minimum-object-size";
/// The most bytes that the metadata stores for one setting of a bucket.
const STORED_LEN_MAX: usize = 240 << 10;
/// Longer XML is stored as this byte and a raw DEFLATE stream. No XML begins with it.
const COMPRESSED: u8 = 0;
const COMPRESSION_LEVEL: u8 = 6;

/// The value of [`MINIMUM_SIZE_HEADER`]. It has no effect: transitions relabel objects of every size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MinimumSize(&'static str);

impl MinimumSize {
    const ALL: [Self; 2] = [Self("all_storage_classes_128K"), Self("varies_by_storage_class")];

    /// Reads the value of the header.
    pub fn parse(text: &str) -> Result<Self, S3Error> {
        Self::ALL.into_iter().find(|size| size.0 == text).ok_or_else(|| {
            let message = "The value must be all_storage_classes_128K or varies_by_storage_class.";
            S3Error::invalid_argument(message, MINIMUM_SIZE_HEADER, text)
        })
    }

    pub fn as_str(self) -> &'static str {
        self.0
    }

    /// The value is stored in a comment after the XML, which version 0.1.0 skips.
    fn comment(self) -> String {
        format!("<!--{}-->", self.0)
    }
}

/// Lifecycle rules as they are read from a bucket.
#[derive(Debug, PartialEq, Eq)]
pub struct StoredLifecycle<'a> {
    pub xml: Cow<'a, [u8]>,
    pub minimum_size: Option<MinimumSize>,
}

impl<'a> StoredLifecycle<'a> {
    /// Fails with `InvalidRequest` if the rules do not fit even when they are compressed.
    pub fn encode(
        rules: &LifecycleConfiguration,
        minimum_size: Option<MinimumSize>,
    ) -> Result<Vec<u8>, S3Error> {
        let mut stored =
            (rules.to_xml() + &minimum_size.map(MinimumSize::comment).unwrap_or_default()).into_bytes();
        if stored.len() > STORED_LEN_MAX {
            stored = [vec![COMPRESSED], compress_to_vec(&stored, COMPRESSION_LEVEL)].concat();
        }
        match stored.len() {
            ..=STORED_LEN_MAX => Ok(stored),
            len => Err(invalid_request(format!(
                "The lifecycle rules take {len} bytes when compressed, and the limit is {STORED_LEN_MAX} bytes."
            ))),
        }
    }

    pub fn decode(stored: &'a [u8]) -> Result<Self, S3Error> {
        let mut xml = match stored {
            [COMPRESSED, stream @ ..] => {
                let limit = LifecycleConfiguration::LEN_MAX * GROWTH_MAX;
                Cow::Owned(decompress_to_vec_with_limit(stream, limit).map_err(|_| malformed())?)
            }
            xml => Cow::Borrowed(xml),
        };
        let minimum_size = MinimumSize::ALL.into_iter().find(|size| xml.ends_with(size.comment().as_bytes()));
        if let Some(size) = minimum_size {
            let len = xml.len() - size.comment().len();
            xml.to_mut().truncate(len);
        }
        Ok(Self { xml, minimum_size })
    }
}

impl LifecycleConfiguration {
    /// Reads the rules that a bucket stores.
    pub fn from_stored(stored: &[u8]) -> Result<Self, S3Error> {
        Self::parse(&StoredLifecycle::decode(stored)?.xml)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(count: usize) -> LifecycleConfiguration {
        let rule = |number| {
            format!(
                "<Rule><ID>{number:0255}</ID><Prefix>{number:01024}</Prefix><Status>Enabled</Status>\
                 <Expiration><Days>{number}</Days></Expiration></Rule>"
            )
        };
        let rules: String = (1..=count).map(rule).collect();
        LifecycleConfiguration::parse(
            format!("<LifecycleConfiguration>{rules}</LifecycleConfiguration>").as_bytes(),
        )
        .unwrap()
    }

    #[test]
    fn rules_and_minimum_size_read_back() {
        for (rules, size) in [(rules(1), None), (rules(1000), None), (rules(1000), Some(MinimumSize::ALL[1]))]
        {
            let stored = StoredLifecycle::encode(&rules, size).unwrap();
            let expected = StoredLifecycle { xml: rules.to_xml().into_bytes().into(), minimum_size: size };
            assert_eq!(StoredLifecycle::decode(&stored).unwrap(), expected);
        }
    }

    #[test]
    fn short_rules_are_stored_as_xml_that_older_nodes_read() {
        let stored = StoredLifecycle::encode(&rules(1), Some(MinimumSize::ALL[0])).unwrap();
        assert_eq!(LifecycleConfiguration::parse(&stored).unwrap(), rules(1));
    }
}
