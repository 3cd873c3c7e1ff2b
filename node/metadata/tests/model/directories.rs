//! Lets operators of two sites change users, access keys and buckets, while the sites tell each other. At the end each
//! must have what the other decides over.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_metadata::{
    BucketChange, BucketDocument, ChangeBucket, ClosePeer, Command, CreateBucket, CreateKey, CreateUser,
    DeleteBucket, DeleteKey, DeleteUser, LinkEnd, NewBucket, NewKey, Rejection, RenameUser, Replication,
    Scope, SetKeyEnabled, TakeOver, TrimFeed, WritingSites, bucket_document, buckets_from, keys_of_user,
    peers, shared_with, users,
};
use mucura_types::{SiteId, UserId};
use proptest::prelude::*;

use crate::sites::{Site, ask_for_directory};

#[derive(Clone, Debug)]
enum Step {
    /// An operator of a site does something about one of a few users, keys or buckets.
    Change {
        site: usize,
        kind: u8,
        user: u8,
        name: u8,
    },
    Ask {
        site: usize,
        small: bool,
        at_once: bool,
    },
    Deliver {
        which: prop::sample::Index,
        again: bool,
    },
    /// An operator ends the link, of which the other site does not hear.
    Close {
        site: usize,
    },
    /// An operator takes the other site for lost, and makes this one the home of its buckets.
    TakeOver {
        site: usize,
    },
    /// The sites are linked again, or once more.
    Link,
    /// The feed outgrew its bound.
    Trim {
        site: usize,
    },
    Collect {
        site: usize,
    },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (0..2usize, 0..10u8, 0..4u8, 0..4u8)
            .prop_map(|(site, kind, user, name)| Step::Change { site, kind, user, name }),
        4 => (0..2usize, any::<bool>(), any::<bool>())
            .prop_map(|(site, small, at_once)| Step::Ask { site, small, at_once }),
        2 => (any::<prop::sample::Index>(), any::<bool>())
            .prop_map(|(which, again)| Step::Deliver { which, again }),
        1 => (0..2usize).prop_map(|site| Step::Close { site }),
        1 => (0..2usize).prop_map(|site| Step::TakeOver { site }),
        1 => Just(Step::Link),
        1 => (0..2usize).prop_map(|site| Step::Trim { site }),
        1 => (0..2usize).prop_map(|site| Step::Collect { site }),
    ]
}

fn change(site: &mut Site, kind: u8, user: u8, name: u8) {
    let id = UserId::new(site.id, user.into());
    let access_key = |name: u8, of: SiteId| format!("key{name} of {of}");
    let key = NewKey { access_key: access_key(name, site.id), sealed_secret: Bytes::new() };
    let buckets = buckets_from(&site.rows, "", usize::MAX).unwrap();
    let bucket = buckets.get(usize::from(name) % buckets.len().max(1));
    let command = match (kind, bucket) {
        (0 | 1, _) => {
            Command::from(CreateUser { id, name: format!("user{name}"), email: String::new(), key })
        }
        (2, _) => Command::from(DeleteUser { user: id }),
        (3, _) => Command::from(CreateKey { user: id, key }),
        (9, _) => Command::from(RenameUser { user: id, name: format!("user{name}") }),
        (4, _) => Command::from(DeleteKey { access_key: key.access_key }),
        (5, _) => Command::from(SetKeyEnabled { access_key: key.access_key, enabled: user > 1 }),
        (6, _) | (_, None) => Command::from(CreateBucket {
            name: format!("bucket{name}"),
            owner: id,
            limit: 10,
            settings: NewBucket::default(),
        }),
        (7, Some((name, record))) if user == 0 => {
            Command::from(DeleteBucket { name: name.clone(), id: record.id })
        }
        (7, Some((_, record))) => {
            let text = Some(Bytes::copy_from_slice(&[name]));
            let change = BucketChange::Document { document: BucketDocument::Policy, text };
            Command::from(ChangeBucket { bucket: record.id, change })
        }
        (_, Some((_, record))) => {
            // Some buckets are shared, and some no more.
            let sites = if user == 0 { vec![site.id] } else { vec![SiteId(2), SiteId(3)] };
            let writes = WritingSites::Home;
            let replication = Replication { sites, home: site.id, epoch: 0, writes, deletions_max: 100 };
            Command::from(ChangeBucket { bucket: record.id, change: BucketChange::Replication(replication) })
        }
    };
    let before = site.rows.clone();
    if site.one(command).is_err() {
        assert_eq!(site.rows, before, "what is refused changes nothing");
    }
}

/// What a site has of that which `home` decides over, for the sites that share it. Names may differ.
fn decided_at(site: &Site, home: SiteId) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for (user, record) in users(&site.rows).unwrap().into_iter().filter(|(user, _)| user.site() == home) {
        found.insert(format!("user {user}"), record.created.0.to_string());
        for (name, key) in keys_of_user(&site.rows, user).unwrap() {
            found.insert(format!("key {name}"), format!("{key:?}"));
        }
    }
    for (_, mut bucket) in buckets_from(&site.rows, "", usize::MAX).unwrap() {
        let replication = bucket.replication.take();
        if replication.is_some_and(|replication| replication.home == home && replication.has_peers()) {
            let policy = bucket_document(&site.rows, bucket.id, BucketDocument::Policy).unwrap();
            found.insert(format!("bucket {}", bucket.id), format!("{bucket:?} {policy:?}"));
        }
    }
    found
}

fn deliver(site: &mut Site, command: Command) {
    match site.one(command) {
        Ok(_) | Err(Rejection::OutOfTurn | Rejection::BucketLeaves | Rejection::NoSuchPeer) => {}
        Err(other) => panic!("{other}"),
    }
}

fn is_linked(site: &Site) -> bool {
    !peers(&site.rows).unwrap().is_empty()
}

fn link_both(sites: &mut [Site; 2]) {
    let [one, other] = sites;
    one.link(other.id);
    other.link(one.id);
}

fn close(site: &mut Site, other: SiteId) {
    let shared = shared_with(&site.rows, other).unwrap().len();
    let mut close = |end| site.one(Command::from(ClosePeer { site: other, end }));
    match close(LinkEnd::InOrder) {
        Ok(_) => assert_eq!(shared, 0),
        Err(Rejection::SharesBuckets { count }) => {
            assert_eq!(count, shared);
            close(LinkEnd::Forced).unwrap();
        }
        Err(other) => assert_eq!(other, Rejection::NoSuchPeer),
    }
    // They count no more from this moment on.
    assert!(!decided_at(site, other).keys().any(|name| name.starts_with("key")));
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(crate::cases(3000)) })]

    #[test]
    fn each_site_has_what_the_other_decides_over(steps in proptest::collection::vec(step(), 0..60)) {
        let mut sites = [Site::new(2), Site::new(3)];
        link_both(&mut sites);
        let (mut mail, mut has_taken_over) = (Vec::new(), false);
        for step in steps {
            match step {
                // The old home keeps what it does not know to be another's.
                Step::Change { kind: 7 | 8, user: 0, .. } if has_taken_over => {}
                Step::Change { site, kind, user, name } => change(&mut sites[site], kind, user, name),
                // A site answers those alone that it is linked with.
                Step::Ask { site, .. } if !is_linked(&sites[1 - site]) => {}
                Step::Ask { site, small, at_once } => {
                    let max_bytes = if small { 1 } else { 1 << 20 };
                    let answer = ask_for_directory(&sites[site], &sites[1 - site], max_bytes);
                    if at_once { deliver(&mut sites[site], answer) } else { mail.push((site, answer)) }
                }
                Step::Deliver { which, again } if !mail.is_empty() => {
                    let place = which.index(mail.len());
                    let (site, answer) = if again { mail[place].clone() } else { mail.swap_remove(place) };
                    deliver(&mut sites[site], answer);
                }
                Step::Deliver { .. } => {}
                // Each site would take itself for the only home of a bucket that was taken over.
                Step::Close { .. } if has_taken_over => {}
                Step::Close { site } => {
                    let other = sites[1 - site].id;
                    close(&mut sites[site], other);
                    // The tasks that ask other sites end with the link.
                    mail.retain(|(to, _)| *to != site);
                }
                Step::TakeOver { site } => {
                    has_taken_over = true;
                    let other = sites[1 - site].id;
                    deliver(&mut sites[site], Command::from(TakeOver { site: other }));
                }
                Step::Link => link_both(&mut sites),
                Step::Trim { site } => {
                    let trim = Command::from(TrimFeed { scope: Scope::Directory, through: u64::MAX });
                    sites[site].one(trim).unwrap();
                }
                Step::Collect { site } => sites[site].collect(),
            }
        }
        if !sites.iter().all(is_linked) {
            link_both(&mut sites);
        }
        for _ in 0..3 {
            for site in [0, 1] {
                sites[site].collect();
                let answer = ask_for_directory(&sites[site], &sites[1 - site], 1 << 20);
                deliver(&mut sites[site], answer);
            }
        }
        for home in [SiteId(2), SiteId(3)] {
            prop_assert_eq!(decided_at(&sites[0], home), decided_at(&sites[1], home), "at site {}", home);
        }
        // Nothing is left of a site whose link was ended.
        for (site, other) in [(0, SiteId(3)), (1, SiteId(2))] {
            close(&mut sites[site], other);
            sites[site].collect();
            let left = decided_at(&sites[site], other);
            prop_assert!(left.keys().all(|name| name.starts_with("user")), "{:?}", left);
        }
    }
}
