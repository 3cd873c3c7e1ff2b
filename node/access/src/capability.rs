//! Limits a credential to operations on paths, as the scopes of WLCG tokens and the caveats of macaroons do.

use mucura_types::BucketId;
use serde::{Deserialize, Serialize};

use crate::member::{Use, use_of};
use crate::policy::Action;
use crate::question::Question;

/// Begins the text form. Releases without capabilities cannot read it as a policy, and so deny the credential.
const TEXT_PREFIX: &str = "paths:";

/// Something that a capability allows besides reading the metadata of its paths, which each one allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ability {
    #[serde(rename = "r")]
    Read,
    #[serde(rename = "l")]
    List,
    /// Allows new objects and folders, but no overwriting.
    #[serde(rename = "c")]
    Create,
    /// Allows deleting and changing objects. Together with `Create` it allows overwriting.
    #[serde(rename = "d")]
    Delete,
    /// Allows moving objects to another name under the same path.
    #[serde(rename = "m")]
    Move,
}

/// What a request is for, where its action does not tell.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Intent<'a> {
    #[default]
    Plain,
    /// The caller learns only whether an object or a folder exists, and its metadata.
    Stat,
    /// The caller creates an empty folder.
    MakeFolder,
    /// The request is a step of moving an object to the key `to`.
    Move { to: &'a str },
    /// The caller has deleted a file or folder, and ends its shares.
    Vacate,
}

/// A key with everything below it, and what may be done there. A path that ends with a slash is only a folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capability(pub String, pub Vec<Ability>);

/// Capabilities by bucket. A request is covered if one of them covers it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capabilities {
    bucket: BucketId,
    paths: Vec<Capability>,
    /// Releases that know only one bucket ignore these, and so allow less.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    others: Vec<(BucketId, Capability)>,
}

impl Capabilities {
    /// A list of buckets shows `bucket` even if no capability lies in it.
    pub fn new(bucket: BucketId, all: impl IntoIterator<Item = (BucketId, Capability)>) -> Self {
        let (inside, others): (Vec<_>, _) = all.into_iter().partition(|(id, _)| *id == bucket);
        Self { bucket, paths: inside.into_iter().map(|(_, path)| path).collect(), others }
    }

    pub(crate) fn in_bucket(&self, bucket: BucketId) -> impl Iterator<Item = &Capability> {
        let others = self.others.iter().filter(move |(id, _)| *id == bucket).map(|(_, path)| path);
        self.paths.iter().filter(move |_| self.bucket == bucket).chain(others)
    }

    pub(crate) fn reaches(&self, bucket: BucketId) -> bool {
        self.bucket == bucket || self.in_bucket(bucket).next().is_some()
    }

    /// The form in which a session token carries the capabilities among its policies.
    pub fn to_text(&self) -> String {
        format!("{TEXT_PREFIX}{}", serde_json::to_string(self).unwrap_or_default())
    }

    pub fn from_text(text: &str) -> Option<Self> {
        serde_json::from_str(text.strip_prefix(TEXT_PREFIX)?).ok()
    }

    pub(crate) fn covers(&self, question: &Question<'_>) -> bool {
        let name = question.resource.key.unwrap_or_else(|| question.for_policy().listed_prefix());
        // Keys are not resolved like paths, but a client that stores the object under its key would do that.
        let is_plain = !name.split('/').any(|segment| segment == "." || segment == "..");
        is_plain && self.in_bucket(question.bucket.id).any(|one| one.covers(question, name))
    }

    pub(crate) fn allows_overwriting(&self, bucket: BucketId, key: &str) -> bool {
        self.in_bucket(bucket).any(|one| one.contains(key) && one.allows(Ability::Delete))
    }
}

impl Capability {
    fn allows(&self, ability: Ability) -> bool {
        self.1.contains(&ability)
    }

    fn contains(&self, key: &str) -> bool {
        key == self.0 || self.contains_all_with(key)
    }

    /// Whether every key with this prefix is below the path.
    fn contains_all_with(&self, prefix: &str) -> bool {
        prefix.strip_prefix(&self.0).is_some_and(|rest| is_folder(&self.0) || rest.starts_with('/'))
    }

    /// Whether the name is that of a folder which leads to the path.
    fn is_below(&self, name: &str) -> bool {
        is_folder(name) && self.0.starts_with(name)
    }

    /// `name` is the key of the request, or the prefix of a listing.
    fn covers(&self, question: &Question<'_>, name: &str) -> bool {
        let (is_listing, action) = (question.resource.key.is_none(), question.action);
        let is_inside = if is_listing { self.contains_all_with(name) } else { self.contains(name) };
        let needed = match use_of(action) {
            Use::Locate => return true,
            Use::Manage => return false,
            Use::Read if is_listing => Ability::List,
            Use::Read => Ability::Read,
            Use::Write => match action {
                Action::PutObject | Action::AbortMultipartUpload | Action::ListMultipartUploadParts => {
                    Ability::Create
                }
                _ => Ability::Delete,
            },
        };
        (is_inside && self.allows(needed))
            || match (question.intent, needed) {
                (Intent::Stat, Ability::Read) => is_inside,
                (Intent::Stat, Ability::List) => self.contains(name) || self.is_below(name),
                (Intent::MakeFolder, Ability::Create) => self.allows(needed) && self.is_below(name),
                (Intent::Move { to }, Ability::Read | Ability::List | Ability::Delete) => {
                    is_inside
                        && self.allows(Ability::Move)
                        && (self.contains(to) || self.allows(Ability::Delete))
                }
                _ => false,
            }
    }
}

fn is_folder(name: &str) -> bool {
    name.is_empty() || name.ends_with('/')
}
