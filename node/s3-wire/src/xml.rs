//! The XML of S3: reads the bodies of requests and writes those of responses.
//!
//! Reading is bounded in size, depth and number of elements, and refuses document types and all entities but
//! the five that XML defines. Responses have the elements of AWS, in the same order.

mod bucket;
mod complete;
mod delete;
mod escape;
pub mod foreign;
mod listing;
mod multipart;
pub(crate) mod reader;

pub use bucket::{
    BucketConfiguration, ListedBucket, list_buckets, location_constraint, parse_bucket_configuration,
};
pub use complete::{CompletedPart, parse_complete};
pub use delete::{DeleteKey, DeleteRequest, DeletedKey, delete_result, parse_delete};
pub(crate) use escape::XmlWriter;
pub use listing::{ListPage, ListedObject, Owner, list_objects, list_objects_v2};
pub use multipart::{
    CopyResult, ListedPart, ListedUpload, UploadPage, complete_multipart_upload, copy_object_result,
    copy_part_result, create_multipart_upload, list_multipart_uploads, list_parts,
};

/// The longest body of a `CreateBucket`, in bytes.
pub const BUCKET_CONFIGURATION_LEN_MAX: usize = 64 << 10;
/// The longest body of a `DeleteObjects`, in bytes: 1,000 keys, with room for escaped characters.
pub const DELETE_LEN_MAX: usize = 8 << 20;
/// The longest body of a `CompleteMultipartUpload`, in bytes: 10,000 parts with checksums.
pub const COMPLETE_LEN_MAX: usize = 4 << 20;

/// What stands before the root element of a response. While a response takes long, the server may send the
/// prolog and then spaces, which keep the connection alive; the rest of the document follows when it is
/// finished.
pub const PROLOG: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

/// A document with an empty root element: a setting that a bucket does not have.
pub fn empty_document(root: &'static str) -> String {
    let mut xml = XmlWriter::document();
    xml.open_root(root);
    xml.close(root);
    xml.finish()
}

/// The response to a request for all configurations of a kind of which a bucket has none.
pub fn empty_list(root: &'static str) -> String {
    let mut xml = XmlWriter::document();
    xml.open_root(root);
    xml.flag("IsTruncated", false);
    xml.close(root);
    xml.finish()
}

#[cfg(test)]
mod tests;
