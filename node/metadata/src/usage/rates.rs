//! The limits on traffic that a site has set. The nodes enforce them, and not the state machine.

use std::collections::BTreeMap;

use mucura_types::{BucketId, SiteId, UserId};
use serde::{Deserialize, Serialize};

use super::history::Consumer;
use super::quota::{Class, finite};
use crate::accounts::{Kind, Value, indexed, site_subject};
use crate::query::Found;
use crate::view::View;

/// Limits on traffic, for all nodes of a site together. Where one is `None`, the default applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rate {
    pub requests_per_s: Option<u64>,
    pub bytes_per_s: Option<u64>,
}

impl Rate {
    fn or(self, default: Self) -> Self {
        Self {
            requests_per_s: self.requests_per_s.or(default.requests_per_s),
            bytes_per_s: self.bytes_per_s.or(default.bytes_per_s),
        }
    }

    /// The limits that take effect, with `None` for those that limit nothing.
    #[must_use]
    pub fn effective(self) -> Self {
        Self { requests_per_s: finite(self.requests_per_s), bytes_per_s: finite(self.bytes_per_s) }
    }
}

/// All limits on traffic at a site.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rates {
    pub site: SiteId,
    pub defaults: BTreeMap<Class, Rate>,
    pub owners: BTreeMap<UserId, Rate>,
    pub buckets: BTreeMap<BucketId, Rate>,
}

impl Rates {
    pub fn read(view: &dyn View, site: SiteId) -> Found<Self> {
        let mut rates = Self { site, ..Self::default() };
        for entry in indexed(view, Kind::Rate, None)? {
            let (Some(Value::Rate(rate)), name) = (entry.record.value, entry.id.name) else { continue };
            if entry.id.subject != site_subject(site) {
                rates.owners.insert(entry.id.subject, rate);
            } else if let Ok(bucket) = name.parse() {
                rates.buckets.insert(BucketId(bucket), rate);
            } else {
                rates
                    .defaults
                    .extend(Class::ALL.into_iter().find(|class| class.name() == name).zip(Some(rate)));
            }
        }
        Ok(rates)
    }

    pub fn is_empty(&self) -> bool {
        self.defaults.is_empty() && self.owners.is_empty() && self.buckets.is_empty()
    }

    pub fn default_of(&self, class: Class) -> Rate {
        self.defaults.get(&class).copied().unwrap_or_default()
    }

    /// The limits that apply to a consumer. The root user has none.
    pub fn of(&self, consumer: Consumer) -> Rate {
        let (id, class) = match consumer {
            Consumer::User(id) if id.site() == SiteId(0) => return Rate::default(),
            Consumer::User(id) => (id, Class::User),
            Consumer::Group(id) => (id, Class::Group),
            Consumer::Bucket(id) => {
                let own = self.buckets.get(&id).copied().unwrap_or_default();
                return own.or(self.default_of(Class::Bucket)).effective();
            }
        };
        let guest = if id.site() == self.site { Rate::default() } else { self.default_of(Class::Guest) };
        self.owners.get(&id).copied().unwrap_or_default().or(guest).or(self.default_of(class)).effective()
    }
}
