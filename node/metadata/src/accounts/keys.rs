//! The keys of account entries and their indexes. Names contain no zero byte, so one ends them.

use mucura_types::{SiteId, UserId};

use super::entry::{EntryId, Kind};
use crate::keys::{ACCOUNT_CURSOR, ACCOUNT_ENTRY, ACCOUNT_INDEX, ACCOUNT_POSITION, key};

pub(super) const ALL_ENTRIES: &[u8] = &[ACCOUNT_ENTRY];
pub(super) const ALL_POSITIONS: &[u8] = &[ACCOUNT_POSITION];

pub(super) fn of_kind(subject: UserId, kind: Kind) -> Vec<u8> {
    key(ACCOUNT_ENTRY, &[&subject.0.to_be_bytes(), &[kind as u8]])
}

/// The prefix of the entries that all authors have written under one name.
pub(super) fn named(subject: UserId, kind: Kind, name: &str) -> Vec<u8> {
    key(ACCOUNT_ENTRY, &[&subject.0.to_be_bytes(), &[kind as u8], name.as_bytes(), &[0]])
}

pub(super) fn entry(id: &EntryId) -> Vec<u8> {
    [&named(id.subject, id.kind, &id.name)[..], &id.author.0.to_be_bytes()].concat()
}

pub(super) fn parse_entry(row: &[u8]) -> Option<EntryId> {
    let (subject, rest) = row.get(1..)?.split_first_chunk()?;
    let (kind, rest) = rest.split_first()?;
    let (name, author) = rest.split_last_chunk()?;
    id(*subject, *kind, name, *author)
}

/// The prefix of the index records of a kind, or of one name in it.
pub(super) fn index_prefix(kind: Kind, name: Option<&str>) -> Vec<u8> {
    match name {
        Some(name) => key(ACCOUNT_INDEX, &[&[kind as u8], name.as_bytes(), &[0]]),
        None => key(ACCOUNT_INDEX, &[&[kind as u8]]),
    }
}

pub(super) fn index(id: &EntryId) -> Vec<u8> {
    let prefix = index_prefix(id.kind, Some(&id.name));
    [&prefix[..], &id.subject.0.to_be_bytes(), &id.author.0.to_be_bytes()].concat()
}

pub(super) fn parse_index(row: &[u8]) -> Option<EntryId> {
    let (kind, rest) = row.get(1..)?.split_first()?;
    let (rest, author) = rest.split_last_chunk()?;
    let (name, subject) = rest.split_last_chunk()?;
    id(*subject, *kind, name, *author)
}

fn id(subject: [u8; 8], kind: u8, name: &[u8], author: [u8; 2]) -> Option<EntryId> {
    Some(EntryId {
        subject: UserId(u64::from_be_bytes(subject)),
        kind: Kind::from_byte(kind)?,
        name: std::str::from_utf8(name.strip_suffix(&[0])?).ok()?.to_owned(),
        author: SiteId(u16::from_be_bytes(author)),
    })
}

pub(super) fn position_prefix(position: u64) -> Vec<u8> {
    key(ACCOUNT_POSITION, &[&position.to_be_bytes()])
}

/// The record by which other sites find an entry that has changed.
pub(super) fn position(position: u64, id: &EntryId) -> Vec<u8> {
    [position_prefix(position), entry(id)].concat()
}

pub(super) fn parse_position(row: &[u8]) -> Option<(u64, EntryId)> {
    let (position, entry) = row.get(1..)?.split_first_chunk()?;
    Some((u64::from_be_bytes(*position), parse_entry(entry)?))
}

/// The cursor of a site at this format version. A peer leaves out the kinds that the site cannot read, so the site
/// begins anew when it can read more.
pub(super) fn cursor(peer: SiteId, format_version: u32) -> Vec<u8> {
    let suffix: &[u8] = match format_version {
        crate::shares::FORMAT_VERSION.. => &[15],
        crate::rename::FORMAT_VERSION.. => &[11],
        crate::usage::CEILINGS_FORMAT_VERSION.. => &[9],
        crate::usage::FORMAT_VERSION.. => &[5],
        _ => &[],
    };
    key(ACCOUNT_CURSOR, &[&peer.0.to_be_bytes(), suffix])
}
