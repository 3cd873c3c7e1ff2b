//! What one client of a drill sent and was answered: a line of `history.jsonl`.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Bucket {
    /// None: both sites have it, and write to it.
    pub(crate) site: Option<usize>,
    pub(crate) is_versioned: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Verb {
    Put,
    /// The whole upload, from its creation to its completion.
    Multipart,
    Copy,
    PutIf,
    Delete,
    DeleteVersion,
    /// It puts a legal hold on a version, and so neither writes nor reads an object.
    Hold,
    #[default]
    Get,
    GetRange,
    Head,
    GetVersion,
    /// All pages of one listing.
    List,
    ListVersions,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Outcome {
    /// A read that is answered with 404 is done, too.
    #[default]
    Done,
    /// The condition of a write did not hold.
    Refused,
    /// It failed, and surely changed nothing.
    Failed,
    /// A write failed, and may have been done or may yet be.
    Unknown,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Phase {
    /// The drill stores objects before the first fault, or a fault stores those that it needs.
    Fill,
    #[default]
    Load,
    /// A read of what the other site wrote last, while the sites are apart.
    Probe,
    /// Everything is read once the sites have recovered from the last fault.
    AfterFaults,
    /// Everything is read again after a power cut of all machines.
    AfterRestart,
}

/// A key or a version in a listing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) key: String,
    /// None for a delete marker.
    pub(crate) etag: Option<String>,
    pub(crate) version: Option<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) id: u64,
    pub(crate) phase: Phase,
    pub(crate) site: usize,
    pub(crate) node: String,
    /// Whether a fault had hit the node, so that no answer was promised. An answer must be right all the same.
    pub(crate) is_excused: bool,
    pub(crate) verb: Verb,
    pub(crate) bucket: Bucket,
    /// For a listing, the prefix.
    pub(crate) key: String,
    /// The ETag of the version that the request names, or that its condition expects.
    pub(crate) target: Option<String>,
    /// The ETag of what was written or read. No two writes of a key have the same one.
    pub(crate) etag: Option<String>,
    pub(crate) listing: Vec<Entry>,
    /// Whether the answer said that all sites have the object.
    pub(crate) is_replicated: bool,
    pub(crate) began_s: f64,
    pub(crate) ended_s: f64,
    pub(crate) outcome: Outcome,
    pub(crate) status: Option<u16>,
    pub(crate) error: Option<String>,
    /// The id under which the node logs the request.
    pub(crate) request_id: Option<String>,
    /// What was wrong with the answer in itself, such as its bytes.
    pub(crate) flaw: Option<String>,
}

impl Verb {
    pub(crate) fn stores(self) -> bool {
        matches!(self, Self::Put | Self::Multipart | Self::Copy | Self::PutIf)
    }

    pub(crate) fn writes(self) -> bool {
        self.stores() || matches!(self, Self::Delete | Self::DeleteVersion)
    }

    pub(crate) fn reads(self) -> bool {
        !self.writes() && self != Self::Hold
    }

    /// Whether it reads which version of a key is the current one.
    pub(crate) fn reads_current(self) -> bool {
        matches!(self, Self::Get | Self::GetRange | Self::Head | Self::List)
    }

    pub(crate) fn lists(self) -> bool {
        matches!(self, Self::List | Self::ListVersions)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Put => "PUT",
            Self::Multipart => "multipart upload",
            Self::Copy => "copy",
            Self::PutIf => "conditional PUT",
            Self::Delete => "DELETE",
            Self::DeleteVersion => "DELETE of a version",
            Self::Hold => "legal hold on a version",
            Self::Get => "GET",
            Self::GetRange => "ranged GET",
            Self::Head => "HEAD",
            Self::GetVersion => "GET of a version",
            Self::List => "listing",
            Self::ListVersions => "listing of versions",
        }
    }
}

impl Request {
    pub(crate) fn is_done(&self) -> bool {
        self.outcome == Outcome::Done
    }

    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.outcome, Outcome::Failed | Outcome::Unknown)
    }

    pub(crate) fn is_audit(&self) -> bool {
        self.phase >= Phase::AfterFaults
    }

    pub(crate) fn may_have_written(&self) -> bool {
        self.verb.writes() && matches!(self.outcome, Outcome::Done | Outcome::Unknown)
    }

    /// The last moment at which it can have taken effect.
    pub(crate) fn settled_s(&self) -> f64 {
        if self.outcome == Outcome::Unknown { f64::INFINITY } else { self.ended_s }
    }

    /// Whether the site promises to serve it. In a shared bucket, reads and conditions may need the other site.
    pub(crate) fn is_promised(&self) -> bool {
        let needs_no_other_site =
            self.bucket.site.is_some() || matches!(self.verb, Verb::Put | Verb::Multipart | Verb::Delete);
        self.phase == Phase::Load && !self.is_excused && needs_no_other_site
    }

    /// The entries of a listing for one key.
    pub(crate) fn entries(&self, key: &str) -> &[Entry] {
        let rest = &self.listing[self.listing.partition_point(|entry| entry.key.as_str() < key)..];
        &rest[..rest.partition_point(|entry| entry.key == key)]
    }

    /// The ETags that a read has shown for a key.
    pub(crate) fn seen(&self, key: &str) -> Vec<&str> {
        if !self.is_done() || self.verb.writes() {
            return Vec::new();
        }
        self.entries(key)
            .iter()
            .map(|entry| &entry.etag)
            .chain([&self.etag])
            .filter_map(Option::as_deref)
            .collect()
    }

    /// Whether this read has shown what `write` stored.
    pub(crate) fn saw(&self, write: &Self) -> bool {
        write.etag.as_deref().is_some_and(|etag| self.seen(&write.key).contains(&etag))
    }
}

impl std::fmt::Display for Bucket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let versions = if self.is_versioned { "-versioned" } else { "" };
        match self.site {
            Some(site) => write!(f, "site{}{versions}", site + 1),
            None => write!(f, "shared{versions}"),
        }
    }
}
