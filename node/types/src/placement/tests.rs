//! New tables are balanced, spread over the nodes, and move few shards.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

/// The drives of nodes 1, 2 and so on. `nodes` has the weights of each node's drives.
fn site(nodes: &[Vec<u64>]) -> Vec<DriveSeat> {
    let nodes = nodes.iter().zip(1..);
    let drives = nodes.flat_map(|(drives, node)| drives.iter().map(move |&weight| (NodeId(node), weight)));
    drives
        .zip(1..)
        .map(|((node, weight), id)| DriveSeat { drive: DriveId(id), node, rack: None, weight })
        .collect()
}

/// The drives of a site, and the same with one more drive.
fn grown(nodes: Vec<Vec<u64>>, node: usize, weight: u64) -> (Vec<DriveSeat>, Vec<DriveSeat>) {
    let small = site(&nodes);
    let node = NodeId((node % (nodes.len() + 1)) as u64 + 1);
    let drive = DriveId(u32::try_from(small.len()).unwrap() + 1);
    let large = small.iter().copied().chain([DriveSeat { drive, node, rack: None, weight }]).collect();
    (small, large)
}

/// Sites of any shape, also with most of the weight on one node.
fn any_site() -> impl Strategy<Value = (Vec<DriveSeat>, Vec<DriveSeat>)> {
    let weight = || prop_oneof![Just(1), 1..5u64, 1..1000u64];
    (vec(vec(weight(), 1..5), 1..7), 0..7usize, weight()).prop_map(|(nodes, node, w)| grown(nodes, node, w))
}

const ROOMY: Profile = Profile::new(2, 1);

/// Sites of many similar nodes. Under `ROOMY` no node has to hold a shard of nearly every chunk, so the
/// spread over nodes does not limit the balance.
fn roomy_site() -> impl Strategy<Value = (Vec<DriveSeat>, Vec<DriveSeat>)> {
    let nodes = (1..3usize).prop_flat_map(|drives| vec(vec(2..5u64, drives), 16..20));
    (nodes, 0..20usize, 2..5u64).prop_map(|(nodes, node, w)| grown(nodes, node, w))
}

fn choose_profile(drives: &[DriveSeat]) -> Option<Profile> {
    crate::profile::choose_profile(drives, |_| true)
}

fn plan(profile: Profile, drives: &[DriveSeat], previous: Option<&PlacementTable>) -> PlacementTable {
    plan_table(TableId(1), profile, drives, previous).unwrap()
}

/// Three tables, each with its drives: planned anew, after a drive was added, and after it was removed.
fn tables(small: &[DriveSeat], large: &[DriveSeat]) -> Vec<(PlacementTable, Vec<DriveSeat>)> {
    let profile = choose_profile(small).unwrap();
    let fresh = plan(profile, small, None);
    let added = plan(profile, large, Some(&fresh));
    let removed = plan(profile, small, Some(&plan(profile, large, None)));
    vec![(fresh, small.to_vec()), (added, large.to_vec()), (removed, small.to_vec())]
}

fn loads(table: &PlacementTable) -> BTreeMap<DriveId, u64> {
    let mut loads = BTreeMap::new();
    table.groups.iter().flatten().for_each(|drive| *loads.entry(*drive).or_default() += 1);
    loads
}

/// The old and the new drive of each position that differs.
fn moves(old: &PlacementTable, new: &PlacementTable) -> Vec<(DriveId, DriveId)> {
    let places = old.groups.iter().flatten().copied().zip(new.groups.iter().flatten().copied());
    places.filter(|(from, to)| from != to).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, cases: 16, ..ProptestConfig::default() })]

    #[test]
    fn groups_are_spread_over_drives_and_nodes((small, large) in any_site()) {
        for (table, drives) in tables(&small, &large) {
            let node_of: BTreeMap<_, _> = drives.iter().map(|s| (s.drive, s.node)).collect();
            prop_assert_eq!(table.groups.len(), usize::from(PLACEMENT_GROUPS));
            for group in &table.groups {
                prop_assert_eq!(group.len(), table.profile.shards());
                prop_assert_eq!(group.iter().collect::<BTreeSet<_>>().len(), group.len());
                let on = |node| group.iter().filter(|d| node_of[d] == node).count();
                let most = drives.iter().map(|s| on(s.node)).max().unwrap();
                for node in drives.iter().map(|s| s.node) {
                    // No node holds two shards more than another node that has a free drive.
                    let room = drives.iter().filter(|s| s.node == node).count() > on(node);
                    prop_assert!(on(node) + 1 >= most || !room, "{:?}", group);
                }
            }
        }
    }

    #[test]
    fn any_rack_may_fail_if_there_are_enough_and_else_racks_change_nothing(
        (plain, _) in roomy_site(),
        racks in 1..7u64,
        profile in prop::sample::select(vec![ROOMY, Profile::new(4, 2), Profile::new(8, 3)]),
    ) {
        let labelled: Vec<_> = plain.iter().map(|s| DriveSeat { rack: Some(s.node.0 % racks), ..*s }).collect();
        let before = plan(profile, &plain, None);
        for table in [plan(profile, &labelled, None), plan(profile, &labelled, Some(&before))] {
            prop_assert_eq!(&plan(profile, &labelled, Some(&table)), &table);
            if racks * u64::from(profile.parity) < profile.shards() as u64 {
                prop_assert_eq!(&table, &before);
                continue;
            }
            for (group, rack) in table.groups.iter().flat_map(|group| (0..racks).map(move |rack| (group, rack))) {
                let held = labelled.iter().filter(|s| s.rack == Some(rack) && group.contains(&s.drive));
                prop_assert!(held.count() <= profile.parity(), "rack {} in {:?}", rack, group);
            }
        }
    }

    #[test]
    fn no_drive_could_relieve_a_fuller_one((small, large) in any_site()) {
        for (table, drives) in tables(&small, &large) {
            let loads = loads(&table);
            for group in &table.groups {
                let (held, free): (Vec<DriveSeat>, Vec<DriveSeat>) = drives.iter().partition(|s| group.contains(&s.drive));
                for (a, b) in held.iter().flat_map(|a| free.iter().map(move |b| (a, b))) {
                    let beside = |node| held.iter().filter(|s| s.node == node && s.drive != a.drive).count();
                    if beside(a.node) == beside(b.node) {
                        let load = loads.get(&b.drive).copied().unwrap_or(0);
                        prop_assert!((loads[&a.drive] - 1) * b.weight <= load * a.weight, "{:?} to {:?}", a, b);
                    }
                }
            }
        }
    }

    #[test]
    fn drives_are_filled_by_weight_within_two_shards((small, large) in roomy_site()) {
        let fresh = plan(ROOMY, &small, None);
        let added = plan(ROOMY, &large, Some(&fresh));
        let removed = plan(ROOMY, &small, Some(&added));
        for (table, drives) in [(fresh, &small), (added, &large), (removed, &small)] {
            let loads = loads(&table);
            let all: u64 = drives.iter().map(|s| s.weight).sum();
            for seat in drives {
                let share = loads.values().sum::<u64>() * seat.weight;
                let load = loads.get(&seat.drive).copied().unwrap_or(0);
                prop_assert!((load * all).abs_diff(share) <= 2 * all, "{} of {}/{}", load, share, all);
            }
        }
    }

    #[test]
    fn a_new_drive_takes_its_share_and_nothing_else_moves((small, large) in roomy_site()) {
        let old = plan(ROOMY, &small, None);
        let new = plan(ROOMY, &large, Some(&old));
        let added = large.last().unwrap().drive;
        let between = moves(&old, &new).into_iter().filter(|(_, to)| *to != added).count();
        prop_assert!(between <= 2, "{}", between);
    }

    #[test]
    fn of_a_drive_that_went_only_its_places_move((small, large) in roomy_site()) {
        let old = plan(ROOMY, &large, None);
        let new = plan(ROOMY, &small, Some(&old));
        let removed = large.last().unwrap().drive;
        let between = moves(&old, &new).into_iter().filter(|(from, _)| *from != removed).count();
        prop_assert!(between <= 8, "{}", between);
    }

    /// If the spread over nodes limits the balance, some places must also move between the other drives.
    #[test]
    fn little_moves_on_any_site((small, large) in any_site()) {
        let profile = choose_profile(&small).unwrap();
        for (before, after) in [(&small, &large), (&large, &small)] {
            let old = plan(profile, before, None);
            let new = plan(profile, after, Some(&old));
            let held = loads(&new);
            let surplus = |(drive, load): (DriveId, u64)| load.saturating_sub(held.get(&drive).copied().unwrap_or(0));
            let needed: u64 = loads(&old).into_iter().map(surplus).sum();
            let moved = moves(&old, &new).len() as u64;
            prop_assert!(moved <= needed + u64::from(PLACEMENT_GROUPS) / 2, "{} for {}", moved, needed);
        }
    }

    #[test]
    fn drives_that_stay_the_same_keep_their_places((small, large) in any_site()) {
        for (table, drives) in tables(&small, &large) {
            prop_assert_eq!(plan(table.profile, &drives, Some(&table)), table);
        }
    }

    #[test]
    fn the_order_of_drives_does_not_matter((small, mut large) in any_site()) {
        let profile = choose_profile(&small).unwrap();
        let previous = plan(profile, &small, None);
        let planned = [plan(profile, &large, None), plan(profile, &large, Some(&previous))];
        large.reverse();
        prop_assert_eq!(planned, [plan(profile, &large, None), plan(profile, &large, Some(&previous))]);
    }
}

#[test]
fn another_profile_is_planned_afresh() {
    let drives = site(&vec![vec![1; 2]; 4]);
    let previous = plan(Profile::new(2, 1), &drives[1..], None);
    let profile = Profile::new(1, 2);
    assert_eq!(plan(profile, &drives, Some(&previous)), plan(profile, &drives, None));
}

#[test]
fn a_drive_with_most_of_the_weight_is_in_every_group_and_others_share_the_rest() {
    let table = plan(Profile::new(1, 1), &site(&[vec![1], vec![100], vec![1], vec![2]]), None);
    let loads: Vec<u64> = loads(&table).into_values().collect();
    assert_eq!(loads, [64, 256, 64, 128]);
}

#[test]
fn old_chunks_fit_on_fewer_drives_than_they_have_shards_and_spread_again_when_there_are_more() {
    let (small, large) = (site(&vec![vec![1; 3]; 3]), site(&vec![vec![1; 3]; 4]));
    let profile = Profile::new(8, 3);
    let old = plan(profile, &large, None);
    let squeezed = plan(profile, &small, Some(&old));
    for (before, group) in old.groups.iter().zip(&squeezed.groups) {
        let drives: BTreeSet<_> = group.iter().collect();
        assert_eq!((group.len(), drives.len()), (11, 9), "every drive holds one or two shards: {group:?}");
        let moved = before.iter().zip(group).filter(|(a, b)| a != b && small.iter().any(|s| s.drive == **a));
        assert_eq!(moved.count(), 0, "only shards of the lost node move");
    }
    let widened = plan(profile, &large, Some(&squeezed));
    assert!(widened.groups.iter().all(|group| group.iter().collect::<BTreeSet<_>>().len() == 11));
}

const WIDE: Profile = Profile::new(8, 3);

fn split(drives: &[DriveSeat], previous: Option<&PlacementTable>) -> PlacementTable {
    plan_split_table(TableId(1), WIDE, drives, previous).unwrap()
}

fn percent_above_the_mean(table: &PlacementTable) -> u64 {
    let loads = loads(table);
    loads.values().max().unwrap() * 100 * table.made_for.len() as u64 / loads.values().sum::<u64>() - 100
}

#[test]
fn twelve_hundred_drives_fill_evenly_and_many_share_the_rebuild_of_one() {
    let drives = site(&vec![vec![1; 12]; 100]);
    let table = split(&drives, None);
    assert_eq!(table.groups.len(), 8192);
    assert!(percent_above_the_mean(&table) < 3);
    let moved = moves(&table, &split(&drives[1..], Some(&table)));
    assert!(moved.iter().map(|(_, to)| to).collect::<BTreeSet<_>>().len() >= 50);
    assert!(moved.iter().filter(|(from, _)| *from != drives[0].drive).count() <= 8);
}

#[test]
fn an_existing_table_is_split_when_its_drives_change_and_few_other_shards_move() {
    let drives = site(&vec![vec![1; 12]; 12]);
    let old = plan(WIDE, &drives, None);
    assert_eq!(split(&drives, Some(&old)), old);
    let new = split(&drives[1..], Some(&old));
    assert_eq!(new.groups.len(), 2048);
    assert!(percent_above_the_mean(&new) < 1);
    let chunks = (0..20_000).map(|number| ChunkId { number, ..ChunkId::default() });
    let places = chunks.flat_map(|chunk| old.drives(chunk).iter().zip(new.drives(chunk)));
    let needless = places.filter(|(from, to)| from != to && **from != drives[0].drive).count();
    assert!(needless < 20_000 * 11 / 100, "{needless}");
    assert_eq!(split(&drives[1..], Some(&new)), new);
    assert_eq!(split(&drives[100..], Some(&new)).groups.len(), 2048, "groups are never merged");
}

#[test]
fn an_uneven_table_is_split_although_its_drives_are_the_same() {
    let drives = site(&vec![vec![1; 12]; 20]);
    let drives = &drives[..230];
    let old = plan(WIDE, drives, None);
    assert!(percent_above_the_mean(&old) > 3);
    assert!(percent_above_the_mean(&split(drives, Some(&old))) < 3);
}

#[test]
fn a_table_of_256_groups_uses_the_first_byte_of_the_hash() {
    let table = plan(ROOMY, &site(&vec![vec![1]; 3]), None);
    for chunk in (0..100).map(|number| ChunkId { number, ..ChunkId::default() }) {
        assert_eq!(table.group_of(chunk).0, u16::from(blake3::hash(&chunk.to_bytes()).as_bytes()[0]));
    }
}

#[test]
fn a_site_that_grows_by_many_nodes_moves_little_more_than_their_share() {
    for (before, after, each) in [(1, 24, 12), (5, 6, 24), (12, 24, 12)] {
        let drives = site(&vec![vec![1; each]; after]);
        let old = split(&drives[..before * each], None);
        let new = split(&drives, Some(&old));
        assert!(percent_above_the_mean(&new) < 3);
        let places = old.groups.iter().cycle().zip(&new.groups).flat_map(|(old, new)| old.iter().zip(new));
        let moved = places.filter(|(from, to)| from != to).count();
        let share = new.groups.len() * WIDE.shards() * (after - before) / after;
        assert!(moved * 100 <= share * 105, "{moved} places have moved, for a share of {share}");
    }
}

/// A move of the last step searches the whole table, so their number decides how long planning takes.
#[test]
fn doubling_a_site_leaves_fewer_moves_than_drives_to_the_full_search() {
    let drives = site(&vec![vec![1; 12]; 24]);
    let old = split(&drives[..144], None);
    let mut draft = Draft::keep(drives.clone(), 4096, WIDE.shards(), Some(&old));
    draft.level_roughly();
    let (rough, planned) = (draft.in_order(), split(&drives, Some(&old)).groups);
    assert_eq!(rough.len(), planned.len());
    let added = |(rough, planned): (&Vec<DriveId>, &Vec<DriveId>)| {
        planned.iter().filter(|drive| !rough.contains(drive)).count()
    };
    let moved: usize = rough.iter().zip(&planned).map(added).sum();
    assert!(moved < drives.len(), "{moved} moves");
}

#[test]
fn shards_move_only_to_new_drives_when_racks_grow_unevenly() {
    let mut drives = site(&vec![vec![1; 12]; 6]);
    for (node, rack) in drives.chunks_mut(12).zip((0..4).cycle()) {
        node.iter_mut().for_each(|seat| seat.rack = Some(rack));
    }
    let old = split(&drives[..48], None);
    let new = split(&drives, Some(&old));
    let places = old.groups.iter().cycle().zip(&new.groups).flat_map(|(old, new)| old.iter().zip(new));
    assert_eq!(places.filter(|(from, to)| from != to && old.made_for.contains(to)).count(), 0);
}
