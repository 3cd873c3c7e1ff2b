//! Carries the lineage of versions in commands and in messages between sites, whose released layouts lack it.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{SentPage, SiteChanges, TakeChanges, TakePage};
use crate::record::{Body, Lineage, SentVersion};

/// A smaller inline body costs less to send again than to risk fetching it.
const RESENT_BYTES_MAX: u64 = 256;

/// A value that holds versions of another site.
pub trait HoldsVersions {
    fn lists(&self) -> Vec<&Vec<SentVersion>>;

    /// The same lists in the same order.
    fn lists_mut(&mut self) -> Vec<&mut Vec<SentVersion>>;
}

/// Encodes a value in its released layout, followed by the lineage of each version that exists.
#[derive(Clone, Debug, PartialEq)]
pub struct WithLineages<T>(pub T);

impl<T: HoldsVersions + Serialize> Serialize for WithLineages<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let versions = self.0.lists().into_iter().flatten().filter_map(|sent| sent.version.as_ref());
        (&self.0, versions.map(|version| &version.lineage).collect::<Vec<_>>()).serialize(serializer)
    }
}

impl<'de, T: HoldsVersions + Deserialize<'de>> Deserialize<'de> for WithLineages<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (mut value, lineages) = <(T, Vec<Lineage>)>::deserialize(deserializer)?;
        let mut lineages = lineages.into_iter();
        for version in value.lists_mut().into_iter().flatten().filter_map(|sent| sent.version.as_mut()) {
            version.lineage = lineages.next().ok_or_else(|| D::Error::custom("a version has no lineage"))?;
        }
        match lineages.next() {
            Some(_) => Err(D::Error::custom("a lineage has no version")),
            None => Ok(Self(value)),
        }
    }
}

/// Implements [`HoldsVersions`] for types that have lists at the given paths of fields.
macro_rules! holds_versions {
    ($($type:ty: $($($field:ident).+),+;)+) => {$(
        impl HoldsVersions for $type {
            fn lists(&self) -> Vec<&Vec<SentVersion>> {
                vec![$(&self.$($field).+),+]
            }

            fn lists_mut(&mut self) -> Vec<&mut Vec<SentVersion>> {
                vec![$(&mut self.$($field).+),+]
            }
        }
    )+};
}

holds_versions! {
    SiteChanges: versions;
    SentPage: changes.versions, versions;
    TakeChanges: changes.versions;
    TakePage: page.changes.versions, page.versions;
}

impl SiteChanges {
    /// Leaves out the inline data of renamed versions that the receiver should have already. If it has not, it fetches
    /// the data as it would a larger body. `own` is the site that sends the changes.
    pub fn omit_renamed_data(&mut self, own: mucura_types::SiteId) {
        for version in self.versions.iter_mut().filter_map(|sent| sent.version.as_mut()) {
            let Some(body_of) = version.lineage.renamed.as_ref().map(|renamed| renamed.body_of) else {
                continue;
            };
            let was_sent = body_of.site != own || body_of.sequence <= self.after;
            if was_sent && version.summary.size > RESENT_BYTES_MAX {
                version.body = Body::Elsewhere;
            }
        }
    }
}
