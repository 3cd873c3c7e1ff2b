//! The keys of the records about operations.

use super::query::Index;
use super::record::OperationId;
use crate::keys::{OPERATION, OPERATION_INDEX, OPERATION_PART, RUNNING_OPERATION, key};

pub(super) fn operation(id: OperationId) -> Vec<u8> {
    key(OPERATION, &[&id.0.to_be_bytes()])
}

pub(super) fn grant(id: OperationId) -> Vec<u8> {
    key(OPERATION_PART, &[&id.0.to_be_bytes()])
}

pub(super) fn page(id: OperationId, number: u32) -> Vec<u8> {
    key(OPERATION_PART, &[&id.0.to_be_bytes(), &number.to_be_bytes()])
}

pub(super) fn running(id: OperationId) -> Vec<u8> {
    key(RUNNING_OPERATION, &[&id.0.to_be_bytes()])
}

pub(super) fn index(index: Index) -> Vec<u8> {
    let (kind, id) = match index {
        Index::Bucket(bucket) => (0, bucket.0),
        Index::Author(user) => (1, user.0),
    };
    key(OPERATION_INDEX, &[&[kind], &id.to_be_bytes()])
}

/// The newest operation comes first. The key ends with the number of its pages, which count towards a bucket's limit.
pub(super) fn indexed(of: Index, id: OperationId, pages: u32) -> Vec<u8> {
    [&index(of)[..], &(!id.0).to_be_bytes(), &pages.to_be_bytes()].concat()
}

pub(super) fn parse_indexed(row: &[u8]) -> Option<(OperationId, u32)> {
    let (rest, pages) = row.split_last_chunk()?;
    Some((OperationId(!u64::from_be_bytes(*rest.last_chunk()?)), u32::from_be_bytes(*pages)))
}
