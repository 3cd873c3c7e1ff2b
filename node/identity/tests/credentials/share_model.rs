//! Judges histories of one share at three sites by what people meant, which no rule of the product can read.
//!
//! A folder has an identity, which survives a rename and being emptied. A recipient may read only what was put into the
//! shared folder, and nothing that its owner knew to be outside it or that a `Deny` has protected under an earlier name.

use std::collections::{BTreeMap, BTreeSet};

use mucura_identity::shares::KnownShare;
use mucura_metadata::merge::Dot;
use mucura_metadata::shares::CurrentFile;
use mucura_metadata::{Scope, SetMtime, TrimFeed, Versioning};
use mucura_types::Order;

use crate::share_sites::{SITES, Sites, Version, pairs};

type Folders = BTreeSet<u32>;

#[derive(Clone, Default)]
struct Intention {
    folders: Folders,
    /// The contents that were elsewhere, or deleted.
    outside: BTreeSet<u32>,
    /// The shared files, whose histories are shared too.
    files: BTreeSet<Dot>,
}

/// A folder has a path at the sites that have applied one of `given` and none of `taken`.
struct Name {
    path: String,
    folders: Folders,
    given: Vec<Dot>,
    taken: Vec<Dot>,
}

impl Name {
    fn is_known(&self, sites: &Sites, site: usize) -> bool {
        self.given.iter().any(|change| sites.has_applied(site, *change))
    }

    fn holds(&self, sites: &Sites, site: usize) -> bool {
        self.is_known(sites, site) && !self.taken.iter().any(|change| sites.has_applied(site, *change))
    }
}

pub struct World {
    pub sites: Sites,
    pub was_suspended: bool,
    serial: u32,
    /// The content of each version, and the folders into which somebody has put it.
    versions: BTreeMap<Order, (u32, Folders)>,
    names: Vec<Name>,
    /// By the change that brought the share to its path.
    intentions: BTreeMap<Option<Dot>, Intention>,
    /// Whether some site has ended the share since it was last confirmed.
    has_ended: bool,
    /// The versions that a `Deny` has protected at each site.
    denied: [BTreeSet<Order>; SITES],
    renamed_from: BTreeMap<Order, Order>,
}

/// Plays steps such as `0 put a/x; 0 share a/; settle; 1 rename a/ b/`, and lets the sites converge.
pub fn play(versioning: Versioning, history: &str) -> Result<World, String> {
    let mut world = World::new(versioning);
    world.play(history)?;
    world.play("settle")?;
    let states = [0, 1, 2].map(|site| world.active(site).map(|it| (it.share.path, it.is_waiting)));
    match &states[0] {
        Some(_) if world.has_ended => Err("revived: the share is in force after its end".to_owned()),
        Some((_, true)) => Err("stuck: the share still waits".to_owned()),
        first if states.iter().any(|state| state != first) => Err(format!("diverged: {states:?}")),
        _ => Ok(world),
    }
}

impl World {
    pub fn new(versioning: Versioning) -> Self {
        let (versions, names, intentions) = Default::default();
        Self {
            sites: Sites::new(versioning),
            was_suspended: false,
            serial: 0,
            versions,
            names,
            intentions,
            has_ended: false,
            denied: Default::default(),
            renamed_from: BTreeMap::new(),
        }
    }

    pub fn play(&mut self, history: &str) -> Result<(), String> {
        for step in history.split(';') {
            match Vec::from_iter(step.split_whitespace())[..] {
                ["settle"] => {
                    for (to, from) in pairs().chain(pairs()).chain(pairs()) {
                        self.play(&format!("{to} feed {from}"))?;
                    }
                }
                ["withhold"] => self.sites.withholds_data = true,
                [site, ref words @ ..] => {
                    self.step(site.parse().unwrap(), words);
                    self.check(site.parse().unwrap())?;
                }
                [] => {}
            }
        }
        Ok(())
    }

    fn step(&mut self, site: usize, words: &[&str]) {
        let (bucket, sites) = (self.sites.bucket, &mut self.sites);
        let other =
            |text: &str| text.parse().ok().filter(|other| *other != site).unwrap_or((site + 1) % SITES);
        match *words {
            ["accounts", from] => sites.take_accounts(site, other(from)),
            ["path", from] => drop(sites.take_paths(site, other(from), 1)),
            ["change", from] => sites.take_feed(site, other(from), 1),
            ["feed", from] => sites.take_feed(site, other(from), usize::MAX),
            ["trim"] => {
                drop(sites.run(site, TrimFeed { scope: Scope::Bucket(bucket), through: u64::MAX }).unwrap())
            }
            ["work"] => sites.work_elsewhere(site),
            ["directory", from] => sites.take_directory(site, other(from)),
            ["deny", key] => {
                // A new policy replaces the earlier one.
                if sites.deny(key) {
                    self.denied = Default::default();
                }
            }
            ["empty", path] => sites.empty(site, path),
            ["expire", key] => sites.expire(site, key),
            ["restore", key] => self.restore(site, key, false),
            ["restore", key, "anyway"] => self.restore(site, key, true),
            ["put", key] => self.put(site, key),
            ["touch", key] => {
                for Version { key: name, order, .. } in sites.files(site, key) {
                    sites.run(site, SetMtime { bucket, key: name, version: order, seconds: 7 }).unwrap();
                    self.versions.insert(sites.files(site, key)[0].order, self.versions[&order].clone());
                }
            }
            ["share", path] => self.share(site, path),
            ["delete", path] => {
                self.has_ended |= self.active(site).is_some_and(|it| it.share.path == path);
                self.sites.empty(site, path);
                let departure = self.next_change(site);
                self.sites.vacate(site, path);
                self.take_name(site, path, departure);
            }
            ["rename", from, to] => self.rename(site, from, to),
            _ => panic!("unknown step {words:?}"),
        }
    }

    fn put(&mut self, site: usize, key: &str) {
        let (path, given) = (&key[..2], self.next_change(site));
        let folders = self.folders_or_new(site, path);
        self.sites.run(site, self.sites.upload(key)).unwrap();
        self.versions.insert(self.sites.files(site, key)[0].order, (self.serial, folders.clone()));
        self.names.push(Name { path: path.to_owned(), folders, given: vec![given], taken: Vec::new() });
    }

    /// Without consent, a restore into the share does not mean to share the file.
    fn restore(&mut self, site: usize, key: &str, has_consent: bool) {
        let Some(file) = self.sites.restorable(site, key).filter(|it| has_consent || !it.needs_consent)
        else {
            return;
        };
        let (given, is_confirmed) = (self.next_change(site), file.needs_consent);
        let [a, b, c] = ["a/", "b/", "c/"].map(|path| (path, self.folders_or_new(site, path)));
        let (old, Version { key, order, .. }) = self.sites.restore(site, file);
        let (path, folders) =
            [a, b, c].into_iter().find(|(path, _)| key.starts_with(path.as_bytes())).unwrap();
        let mut meaning = self.versions[&old].clone();
        match self.active(site).filter(|it| it.share.path == path) {
            Some(share) if is_confirmed => {
                self.serial += 1;
                meaning.1.extend(&self.intentions[&share.opening.change].folders);
                meaning.0 = self.serial;
            }
            Some(_) => {}
            None => meaning.1.extend(&folders),
        }
        self.versions.insert(order, meaning);
        self.names.push(Name { path: path.to_owned(), folders, given: vec![given], taken: Vec::new() });
    }

    fn share(&mut self, site: usize, path: &str) {
        let (given, folders) = (self.next_change(site), self.folders_or_new(site, path));
        if self.active(site).is_some() || self.sites.resume(site, path).is_err() {
            return;
        }
        let contents =
            |versions: &[Version]| BTreeSet::from_iter(versions.iter().map(|it| self.versions[&it.order].0));
        let current = self.sites.files(site, path);
        // The loser of a conflict is in the folder too, and becomes a conflict copy there.
        let mut losers = self.sites.versions(site, path);
        losers.retain(|it| it.version.merge.as_ref().is_some_and(|state| state.is_conflict));
        let current = [current, losers].concat();
        let applied =
            self.versions.iter().filter(|(order, _)| self.sites.has_applied(site, Dot::of(**order)));
        let outside = &BTreeSet::from_iter(applied.map(|(_, (content, _))| *content)) - &contents(&current);
        let files = current.iter().map(|it| it.version.file(it.order)).collect();
        self.intentions.insert(
            self.sites.share(site).opening.change,
            Intention { folders: folders.clone(), outside, files },
        );
        // The share tells other sites the folder's name, but does not keep that against a concurrent rename.
        let mut unnamed = folders;
        for name in self.names.iter_mut().filter(|it| it.path == path && it.holds(&self.sites, site)) {
            name.given.push(given);
            unnamed = &unnamed - &name.folders;
        }
        self.names.push(Name {
            path: path.to_owned(),
            folders: unnamed,
            given: vec![given],
            taken: Vec::new(),
        });
        self.has_ended = false;
    }

    fn rename(&mut self, site: usize, from: &str, to: &str) {
        let (given, mut folders) = (self.next_change(site), self.folders_or_new(site, from));
        let (files, before) = (self.sites.files(site, from), self.active(site));
        if self.sites.rename(site, [from, to]).is_err() {
            return;
        }
        let intention =
            before.as_ref().map(|it| self.intentions[&it.opening.change].clone()).unwrap_or_default();
        let is_into_share = before.as_ref().is_some_and(|it| it.share.path == to);
        folders.extend(intention.folders.iter().filter(|_| is_into_share));
        for (old, new) in files.iter().zip(self.sites.files(site, to)) {
            self.serial += 1;
            let meaning = if is_into_share {
                (self.serial, folders.clone())
            } else {
                self.versions[&old.order].clone()
            };
            self.versions.insert(new.order, meaning);
            self.renamed_from.insert(new.order, old.order);
        }
        self.intentions.entry(self.sites.share(site).opening.change).or_insert(intention);
        self.take_name(site, from, self.sites.last_change(site));
        self.names.push(Name { path: to.to_owned(), folders, given: vec![given], taken: Vec::new() });
    }

    fn next_change(&self, site: usize) -> Dot {
        let last = self.sites.last_change(site);
        Dot { sequence: last.sequence + 1, ..last }
    }

    fn take_name(&mut self, site: usize, path: &str, change: Dot) {
        let known =
            self.names.iter_mut().filter(|name| name.path == path && name.is_known(&self.sites, site));
        known.for_each(|name| name.taken.push(change));
    }

    /// Folders that two sites have made under one name are the same from then on.
    fn folders_or_new(&mut self, site: usize, path: &str) -> Folders {
        self.serial += 1;
        let names = self.names.iter().filter(|it| it.path == path && it.holds(&self.sites, site));
        let of_files = self.sites.files(site, path).into_iter().flat_map(|it| &self.versions[&it.order].1);
        let folders: Folders = names.flat_map(|name| &name.folders).chain(of_files).copied().collect();
        if folders.is_empty() { [self.serial].into() } else { folders }
    }

    fn active(&self, site: usize) -> Option<KnownShare> {
        Some(self.sites.share(site)).filter(|known| known.ended.is_none())
    }

    fn check(&mut self, site: usize) -> Result<(), String> {
        let known = self.sites.share(site);
        self.was_suspended |= known.suspension().is_some();
        let is_in_force = known.ended.is_none() && !known.is_waiting;
        for Version { key, order, .. } in self.sites.files(site, "") {
            let is_open = is_in_force && key.starts_with(known.share.path.as_bytes());
            let mut earlier = std::iter::successors(Some(&order), |order| self.renamed_from.get(order));
            if !self.sites.is_denied(site, &key) {
                if is_open && earlier.any(|order| self.denied[site].contains(order)) {
                    return Err(format!("lifted: the Deny of {key:?} at site {site}"));
                }
            } else if site == 0 || (is_open && self.denied[0].contains(&order)) {
                // Only the home site knows whether the policy came before a rename that is under way.
                self.denied[site].insert(order);
            }
        }
        if !is_in_force {
            return Ok(());
        }
        let intention = &self.intentions[&known.opening.change];
        for Version { key, order, version, .. } in self.sites.versions(site, &known.share.path) {
            let file = CurrentFile::read(&self.sites.all[site].rows, self.sites.bucket, &key).unwrap();
            let (content, folders) = &self.versions[&order];
            let was_put_there =
                !folders.is_disjoint(&intention.folders) && !intention.outside.contains(content);
            let is_meant = was_put_there || intention.files.contains(&version.file(order));
            if !is_meant && known.opening.opens((order, &version), file) {
                return Err(format!("exposed: {key:?} at site {site}, version {order}"));
            }
        }
        Ok(())
    }
}

/// For each bug of `PlantedBug::FOR_SHARES`, a history that the weaker rule gets wrong.
pub const HARD_HISTORIES: [&str; 9] = [
    "0 put a/x; settle; 0 empty a/; 0 put a/y; 0 share a/; 1 accounts 0",
    "0 put a/x; settle; 1 share a/; 0 rename a/ b/; settle; 0 put a/y",
    "0 put a/x; 0 share a/; settle; 1 put b/y; 0 rename a/ b/",
    "0 put a/x; 0 share a/; settle; 1 rename a/ b/; 0 feed 1; 0 put a/y; 2 feed 0",
    "0 put a/x; 0 share a/; settle; 0 delete a/; 1 rename a/ b/",
    "0 put a/x; 0 empty a/; 0 put a/y; 0 share a/",
    "2 put c/x; 0 feed 2; 1 put a/y; 0 put a/x; 0 share a/; 1 feed 0; 1 touch a/y",
    "0 put a/x; 0 put b/y; settle; 0 share a/; 1 empty a/; 1 rename b/ a/",
    "1 put a/y; 0 put a/x; 0 share a/",
];
