//! A steward that grants access overrides only the removals that it has received.

use std::collections::BTreeSet;

use mucura_identity::{cleanup, groups, keys};
use mucura_metadata::accounts::{Kind, entries_after, entries_of, followed_entries};
use mucura_metadata::{Loss, TakeEntries, losses, user_by_key};
use mucura_types::{GroupRole, UserId};
use proptest::prelude::*;

use crate::site::Site;
use crate::stewards::{BEIJING, LYON, PARIS, Sites, denial, new_key, suspend, works};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Access {
    Key,
    Account,
    Membership,
}

const ALL: [Access; 3] = [Access::Key, Access::Account, Access::Membership];

/// Three sites that know a user with a plain key, who is a member of a group.
struct World {
    sites: Sites,
    ada: UserId,
    key: String,
    group: UserId,
    /// A fourth site. Like an earlier release, it follows only the origin and reads only the key's record.
    old_peer: Site,
}

impl World {
    fn new() -> Self {
        let (mut sites, ada) = Sites::new(3);
        let mut old_peer = Site::new(9);
        old_peer.link(sites.0[LYON].id);
        sites.0[LYON].link(old_peer.id);
        let key = new_key(&mut sites.0[LYON], ada).unwrap();
        let group = sites.0[LYON].change(|plan| groups::create(plan, "juno", Some(ada), false)).unwrap().id;
        sites.settle();
        Self { sites, ada, key, group, old_peer }
    }

    /// Grants or removes access a second after the last change. Returns whether the site has accepted that.
    fn set(&mut self, site: usize, access: Access, is_granted: bool) -> bool {
        self.sites.0.iter_mut().for_each(|site| site.now_ms += 1000);
        let (site, ada, role) = (&mut self.sites.0[site], self.ada, is_granted.then_some(GroupRole::Writer));
        let result = match access {
            Access::Key => site.change(|plan| keys::set_enabled(plan, ada, &self.key, is_granted)),
            Access::Account => suspend(site, ada, (!is_granted).then_some("left")),
            Access::Membership => site.change(|plan| groups::set_member(plan, self.group, ada, role)),
        };
        result.is_ok()
    }

    fn remove_and_grant(&mut self, site: usize, access: Access) {
        assert!(self.set(site, access, false) && self.set(site, access, true));
    }

    fn has(&self, site: &Site, access: Access) -> bool {
        match access {
            Access::Key => works(site, &self.key),
            Access::Account => denial(site, self.ada).is_none(),
            Access::Membership => !entries_of(&site.rows, self.group, Kind::Member).unwrap().is_empty(),
        }
    }

    fn at_all_sites(&self, access: Access) -> Vec<bool> {
        self.sites.0.iter().map(|site| self.has(site, access)).collect()
    }

    fn old_peer_accepts_key(&mut self) -> bool {
        self.old_peer.pull_directory(&self.sites.0[LYON]);
        user_by_key(&self.old_peer.rows, &self.key).unwrap().unwrap().enabled
    }

    fn steward(&self) -> usize {
        self.sites.0.iter().position(|site| site.id == self.sites.stewards()[LYON]).unwrap()
    }

    /// Lets the sites exchange everything, before and after their cleanup job.
    fn settle(&mut self) {
        self.sites.settle();
        for site in &mut self.sites.0 {
            site.change(|plan| cleanup::page(plan, None, &BTreeSet::new())).unwrap();
        }
        self.sites.settle();
    }
}

#[test]
fn a_key_that_one_steward_has_disabled_stays_so_whatever_the_other_has_disabled_and_enabled() {
    for (first, second) in [(LYON, BEIJING), (BEIJING, LYON)] {
        for access in [Access::Key, Access::Account] {
            let mut world = World::new();
            world.sites.take_over(BEIJING, LYON);
            assert!(world.set(first, Access::Key, false));
            world.remove_and_grant(second, access);

            world.sites.settle();
            assert_eq!(world.at_all_sites(Access::Key), [false; 3], "{access:?} at {second}");
            let listed = losses(&world.sites.0[LYON].rows).unwrap().pop().unwrap();
            let loss = Loss::Account { account: "ada".into(), setting: format!("access key {}", world.key) };
            assert_eq!((listed.site, listed.loss), (format!("site{}", world.sites.0[second].id), loss));

            assert!(!world.old_peer_accepts_key(), "{access:?} at {second}");

            world.settle();
            assert!(!user_by_key(&world.sites.0[PARIS].rows, &world.key).unwrap().unwrap().enabled);
            assert!(world.set(BEIJING, Access::Key, true));
            world.settle();
            assert_eq!(world.at_all_sites(Access::Key), [true; 3]);
        }
    }
}

#[test]
fn an_older_peer_accepts_a_key_again_once_its_record_and_its_entry_have_reached_the_origin() {
    for steps in [[Sites::pull_directory, Sites::pull_entries], [Sites::pull_entries, Sites::pull_directory]]
    {
        let mut world = World::new();
        assert!(world.set(LYON, Access::Key, false) && world.sites.hand_over(LYON, BEIJING));
        world.settle();
        assert!(world.set(BEIJING, Access::Key, true));

        let accepts = steps.map(|pull| {
            pull(&mut world.sites, LYON, BEIJING);
            world.old_peer_accepts_key()
        });

        assert_eq!(accepts, [false, true]);
    }
}

#[test]
fn resuming_a_user_does_not_enable_a_key_that_the_former_steward_has_disabled() {
    let mut world = World::new();
    assert!(world.set(LYON, Access::Key, false));
    world.sites.take_over(BEIJING, LYON);
    assert!(world.set(BEIJING, Access::Account, false));
    world.settle();

    assert!(world.set(BEIJING, Access::Account, true));

    world.settle();
    assert_eq!(world.at_all_sites(Access::Key), [false; 3]);
}

#[test]
fn a_removal_that_a_lost_site_sent_only_to_the_third_one_holds() {
    for access in ALL {
        let mut world = World::new();
        assert!(world.set(LYON, access, false));
        world.sites.settle_among(&[LYON, PARIS]);
        world.sites.declare_lost(BEIJING, LYON);
        world.remove_and_grant(BEIJING, access);

        world.sites.settle_among(&[BEIJING, PARIS]);

        assert_eq!(world.at_all_sites(access)[BEIJING..], [false; 2], "{access:?}");
    }
}

#[test]
fn an_unsent_removal_holds_after_a_second_takeover() {
    for access in ALL {
        let mut world = World::new();
        assert!(world.set(LYON, access, false));
        world.sites.take_over(BEIJING, LYON);
        world.sites.settle_among(&[BEIJING, PARIS]);
        world.sites.take_over(PARIS, BEIJING);
        world.remove_and_grant(PARIS, access);

        world.settle();

        assert_eq!(world.at_all_sites(access), [false; 3], "{access:?}");
    }
}

#[test]
fn a_site_that_got_a_removal_before_its_upgrade_takes_the_grant_that_follows() {
    let mut world = World::new();
    assert!(world.sites.hand_over(LYON, BEIJING));
    world.settle();
    assert!(world.set(BEIJING, Access::Membership, false));
    let [_, beijing, paris] = &mut world.sites.0[..] else { unreachable!() };
    let after = followed_entries(&paris.rows, beijing.id).unwrap().unwrap();
    let mut page = entries_after(&beijing.rows, paris.id, after, usize::MAX).unwrap();
    page.restrict_to(14);
    paris.run(TakeEntries { from: beijing.id, page }).unwrap();
    assert_eq!(world.at_all_sites(Access::Membership), [true, false, false]);

    assert!(world.set(BEIJING, Access::Membership, true));

    world.settle();
    assert_eq!(world.at_all_sites(Access::Membership), [true; 3]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    /// Each step is an action, a site, another site, and a kind of access.
    #[test]
    fn a_grant_overrides_only_the_removals_that_its_site_has_received(
        steps in prop::collection::vec((0..14, 0..3usize, 1..3usize, 0..3usize), 0..50),
    ) {
        let mut world = World::new();
        // The removals are numbered by their steps. A site may have received those that are in its set.
        let (mut in_force, mut received) = (Vec::new(), [(); 3].map(|()| BTreeSet::new()));
        let mut was_key_disabled = false;
        for (step, (action, site, distance, access)) in steps.into_iter().enumerate() {
            let (other, access, stewards) = ((site + distance) % 3, ALL[access], world.sites.stewards());
            match action {
                0..=2 if world.set(site, access, false) => {
                    in_force.push((step, access));
                    received[site].insert(step);
                    was_key_disabled |= access == Access::Key;
                }
                3..=5 if world.set(site, access, true) => {
                    in_force.retain(|(step, removed)| *removed != access || !received[site].contains(step));
                }
                6 | 7 if stewards[site] == world.sites.0[other].id => world.sites.take_over(site, other),
                8 if stewards[site] == world.sites.0[site].id => drop(world.sites.hand_over(site, other)),
                9..=11 => {
                    world.sites.pull_entries(site, other);
                    received[site] = &received[site] | &received[other];
                }
                _ => world.sites.pull_directory(site, other),
            }
            let accepts = world.old_peer_accepts_key();
            let is_marked = !entries_of(&world.sites.0[LYON].rows, world.ada, Kind::BlockedKey).unwrap().is_empty();
            prop_assert!(!(accepts && is_marked), "the older peer after step {}", step);
        }
        world.sites.settle();
        for (step, access) in &in_force {
            prop_assert_eq!(world.at_all_sites(*access), [false; 3], "the removal of step {}", step);
            prop_assert!(*access != Access::Key || !world.old_peer_accepts_key(), "the older peer, step {}", step);
        }
        for access in ALL {
            prop_assert_eq!(BTreeSet::from_iter(world.at_all_sites(access)).len(), 1, "{:?}", access);
        }

        let steward = world.steward();
        prop_assert!(world.set(steward, Access::Account, true));
        world.settle();
        if !was_key_disabled || in_force.iter().any(|(_, access)| *access == Access::Key) {
            prop_assert_eq!(world.at_all_sites(Access::Key), [!was_key_disabled; 3], "after resuming the user");
        }

        prop_assert!(world.set(steward, Access::Key, true) && world.set(steward, Access::Membership, true));
        world.settle();
        for access in ALL {
            prop_assert_eq!(world.at_all_sites(access), [true; 3], "{:?} after granting everything", access);
        }
        prop_assert!(world.old_peer_accepts_key());
    }
}
