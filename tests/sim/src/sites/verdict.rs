//! What must hold of the versions of a bucket that sites share. It is judged by what clients did and saw.

use std::collections::{BTreeMap, BTreeSet};

use mucura_metadata::ListedVersion;
use mucura_types::Order;

use super::ledger::{Change, Look, OnOthers, Records};
use super::lines::Lines;

/// Compares all that clients did and saw with the versions that all sites have at the end. Gives what is wrong.
pub(super) fn verdict(records: &Records, last: &[ListedVersion], lines: &Lines) -> Vec<String> {
    let judge = Judge {
        records,
        lines,
        last: last.iter().map(|listed| listed.order).collect(),
        known: known_since(records),
    };
    let rules = [
        judge.lost(),
        judge.came_back(),
        judge.written_by_nobody(),
        judge.out_of_order(),
        judge.hidden_unseen(),
        judge.decided_twice(),
        judge.decided_elsewhere(),
        judge.held_and_lost(),
    ];
    rules.into_iter().flatten().collect()
}

struct Judge<'a> {
    records: &'a Records,
    lines: &'a Lines,
    /// The versions that all sites have at the end.
    last: BTreeSet<Order>,
    /// From when on a site was seen to have a version in one of its copies of the bucket.
    known: BTreeMap<(usize, usize, Order), u64>,
}

fn known_since(records: &Records) -> BTreeMap<(usize, usize, Order), u64> {
    let mut known = BTreeMap::new();
    let mut note = |site, order, start, end: u64| {
        // It is not known of which copy an answer tells that came when the site got another.
        if records.copy_at(site, start) != records.copy_at(site, end) {
            return;
        }
        let since = known.entry((site, records.copy_at(site, end), order)).or_insert(end);
        *since = end.min(*since);
    };
    for change in &records.changes {
        if let (Some(order), Some(end)) = (change.made, change.time.end) {
            note(change.site, order, change.time.start, end);
        }
    }
    for look in &records.looks {
        look.found.iter().for_each(|order| note(look.site, *order, look.start, look.end));
    }
    known
}

impl Judge<'_> {
    /// Whether a site is known to have got a version before a time.
    fn had_before(&self, site: usize, version: Order, time: u64) -> bool {
        let copy = self.records.copy_at(site, time);
        self.known.get(&(site, copy, version)).is_some_and(|since| *since < time)
    }

    fn is_of_detached_copy(&self, look: &Look) -> bool {
        self.records.detachments.iter().any(|(site, time)| *site == look.site && time.contains(&look.start))
    }

    /// The acknowledged changes that made a version, with that version.
    fn makers(&self) -> impl Iterator<Item = (&Change, Order)> {
        let acknowledged = self.records.changes.iter().filter(|change| change.is_acknowledged());
        acknowledged.filter_map(|change| Some((change, change.made?)))
    }

    fn of_key<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a Change> {
        self.records.changes.iter().filter(move |change| change.key == key)
    }

    /// All changes of a key, for reports.
    fn story(&self, key: &str) -> String {
        let lines: Vec<&str> = self.of_key(key).map(|change| change.description.as_str()).collect();
        lines.join("\n  ")
    }

    /// Whether a version may have been at the site of a change when that was carried out.
    fn may_have_had(&self, change: &Change, maker: &Change, version: Order) -> bool {
        if change.site == maker.site {
            return match change.made {
                Some(made) => made.sequence > version.sequence,
                None => change.time.end.is_none_or(|end| end > maker.time.start),
            };
        }
        let heard = |until| self.lines.can_have_heard(maker.site, maker.time.from, change.site, until);
        change.time.until.is_none_or(heard)
    }

    fn may_remove(&self, change: &Change, maker: &Change, version: Order) -> bool {
        match change.on_others {
            OnOthers::Nothing | OnOthers::Holds(_) => false,
            OnOthers::Removes(removed) => removed == version,
            OnOthers::RemovesNull => {
                maker.is_null && change.made != Some(version) && self.may_have_had(change, maker, version)
            }
        }
    }

    /// A version that was acknowledged is there, unless somebody removed it who had it.
    fn lost(&self) -> Option<String> {
        for (maker, version) in self.makers() {
            let removals = self.of_key(&maker.key).filter(|change| self.may_remove(change, maker, version));
            let removed_from = removals.map(|change| change.time.start).min().unwrap_or(u64::MAX);
            let (key, description) = (&maker.key, &maker.description);
            if removed_from == u64::MAX && !self.last.contains(&version) {
                let story = self.story(key);
                return Some(format!(
                    "{key}: a version is lost that nobody removed who could have seen it: {description}\n  {story}"
                ));
            }
            let whole = self.records.looks.iter().filter(|look| look.is_whole && look.end < removed_from);
            let gap = whole
                .filter(|look| !look.found.contains(&version) && !self.is_of_detached_copy(look))
                .find(|look| self.had_before(look.site, version, look.start));
            if let Some(look) = gap {
                let (site, start, story) = (look.site + 1, look.start, self.story(key));
                return Some(format!(
                    "{key}: site {site} had a version and did not list it at #{start}: {description}\n  {story}"
                ));
            }
        }
        None
    }

    /// What was removed by somebody who had it does not come back.
    fn came_back(&self) -> Option<String> {
        let nulls = self.makers().filter(|(maker, _)| maker.is_null);
        let nulls: BTreeSet<Order> = nulls.map(|(_, version)| version).collect();
        for removal in &self.records.changes {
            let Some(end) = removal.time.end else { continue };
            let had = |version: &Order| match removal.on_others {
                OnOthers::Nothing | OnOthers::Holds(_) => false,
                OnOthers::Removes(removed) => removed == *version,
                OnOthers::RemovesNull => {
                    nulls.contains(version) && self.had_before(removal.site, *version, removal.time.start)
                }
            };
            // Who holds a version at another site, or deletes the one above it, meant to have it, and it stays.
            let may_renew =
                |other: &Change| matches!(other.on_others, OnOthers::Removes(_) | OnOthers::Holds(_));
            let is_renewed =
                self.of_key(&removal.key).any(|other| other.site != removal.site && may_renew(other));
            if removal.on_others == OnOthers::Nothing || is_renewed {
                continue;
            }
            let of_key = self.records.versions.iter().filter(|(_, found)| found.key == removal.key);
            for (version, _) in of_key.filter(|(version, _)| had(version)) {
                let looks = self.records.looks.iter().filter(|look| look.found.contains(version));
                let after = looks.filter(|look| look.site == removal.site && look.start > end);
                // A site that was set back lists it until it has heard from the others.
                let is_old = |look: &&Look| {
                    let of_site = self.records.set_backs.iter().filter(|(site, _)| *site == look.site);
                    of_site.into_iter().any(|(_, at)| (end..look.end).contains(at))
                };
                let mut after = after.filter(|look| !is_old(look));
                let back = match after.next() {
                    Some(look) => Some(format!("at #{}", look.start)),
                    None => self.last.contains(version).then(|| "at the end".to_owned()),
                };
                if let Some(when) = back {
                    let (key, description, story) =
                        (&removal.key, &removal.description, self.story(&removal.key));
                    return Some(format!(
                        "{key}: version {version} is back {when} after it was removed: {description}\n  {story}"
                    ));
                }
            }
        }
        None
    }

    /// Each version was written by a client, and by none whose request was refused.
    fn written_by_nobody(&self) -> Option<String> {
        for (order, found) in &self.records.versions {
            let wrote = |change: &Change| match change.made {
                Some(made) => made == *order,
                None => change.value == found.value,
            };
            if !self.of_key(&found.key).any(wrote) {
                let (key, story) = (&found.key, self.story(&found.key));
                return Some(format!("{key}: nobody wrote version {order}, {found:?}\n  {story}"));
            }
        }
        None
    }

    /// What was written in sight of a version is newer, whatever the clocks say.
    fn out_of_order(&self) -> Option<String> {
        for (maker, version) in self.makers() {
            let seen = self.records.versions.iter().filter(|(seen, found)| {
                // Two deletions of the same version are equal, whoever made them.
                let is_comparable = maker.value.is_some() || found.value.is_some();
                let had = || self.had_before(maker.site, **seen, maker.time.start);
                is_comparable && found.key == maker.key && had()
            });
            let newer =
                seen.into_iter().find(|(seen, _)| **seen > version && !self.may_be_gone(**seen, maker));
            if let Some((older, _)) = newer {
                let (key, description, story) = (&maker.key, &maker.description, self.story(&maker.key));
                return Some(format!(
                    "{key}: version {version} is older than {older}, which its writer had before him: \
                     {description}\n  {story}"
                ));
            }
        }
        None
    }

    /// Whether somebody else may have removed a version of the same key before a change ended.
    fn may_be_gone(&self, version: Order, change: &Change) -> bool {
        let others = self.of_key(&change.key).filter(|other| other.time.start != change.time.start);
        let before = others.filter(|other| change.time.end.is_none_or(|end| other.time.start < end));
        before.into_iter().any(|other| match other.on_others {
            OnOthers::Nothing | OnOthers::Holds(_) => false,
            OnOthers::RemovesNull => true,
            OnOthers::Removes(removed) => removed == version,
        })
    }

    /// A delete marker does not hide a version that its maker cannot have seen, if that is newer than all he had.
    fn hidden_unseen(&self) -> Option<String> {
        for (deletion, marker) in self.makers().filter(|(maker, _)| maker.value.is_none()) {
            let is_simple =
                |change: &Change| change.is_acknowledged() && change.on_others == OnOthers::Nothing;
            let of_key = || self.makers().filter(|(maker, _)| maker.key == deletion.key);
            let had = |(maker, version): &(&Change, Order)| self.may_have_had(deletion, maker, *version);
            let is_known = |(_, version): &(&Change, Order)| {
                self.had_before(deletion.site, *version, deletion.time.start)
            };
            // Where nothing was to be deleted, the marker has its own time.
            if !self.of_key(&deletion.key).all(is_simple) || !of_key().any(|maker| is_known(&maker)) {
                continue;
            }
            let others = of_key().filter(|(_, version)| *version != marker);
            let newest = others.filter(had).map(|(_, version)| version.time).max();
            let unseen = of_key().filter(|maker| maker.0.value.is_some() && !had(maker));
            let mut hidden = unseen.filter(|(_, version)| Some(version.time) > newest && *version < marker);
            if let Some((maker, _)) = hidden.next() {
                let (key, description, story) =
                    (&deletion.key, &deletion.description, self.story(&deletion.key));
                return Some(format!(
                    "{key}: a deletion hides a newer version that its maker cannot have seen: {description} hides \
                     {}\n  {story}",
                    maker.description
                ));
            }
        }
        None
    }

    /// Of two writes on the condition that the same version is the current one, a site carries out one.
    fn decided_twice(&self) -> Option<String> {
        let mut first = BTreeMap::new();
        for decision in &self.records.decisions {
            // A copy may have brought the same value back.
            let writes = self.of_key(&decision.key).filter(|change| change.value == Some(decision.expected));
            if writes.count() != 1 {
                continue;
            }
            let what = (decision.site, decision.copy, &decision.key, decision.expected);
            if let Some(before) = first.insert(what, &decision.description) {
                return Some(format!(
                    "{}: two writes replaced the same version: {before} and {}",
                    decision.key, decision.description
                ));
            }
        }
        None
    }

    /// Only the home of the bucket carries out writes with conditions, or a site that an operator made the home.
    fn decided_elsewhere(&self) -> Option<String> {
        let at_home = |site| self.records.homes.contains(&site);
        let wrong = self.records.decisions.iter().find(|decision| !at_home(decision.site))?;
        Some(format!("a site decided that is not the home of the bucket: {}", wrong.description))
    }

    /// A version that is held stays, whoever deletes it elsewhere at the same time.
    fn held_and_lost(&self) -> Option<String> {
        let holds = self.records.changes.iter().filter(|change| change.is_acknowledged());
        let lost = |change: &&Change| match change.on_others {
            OnOthers::Holds(version) => !self.last.contains(&version),
            _ => false,
        };
        let Change { key, description, .. } = holds.into_iter().find(lost)?;
        Some(format!("{key}: a version that is held is lost: {description}\n  {}", self.story(key)))
    }
}
