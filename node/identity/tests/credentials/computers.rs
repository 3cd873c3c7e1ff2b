//! What time and an upgrade do to the entries of a computer.

use std::collections::BTreeSet;

use mucura_identity::computers::deletions::{self, Verdict};
use mucura_identity::computers::{self, Tree, choices, recovery};
use mucura_identity::identities::Link;
use mucura_identity::keys::{self, CreatedKey};
use mucura_identity::{Principal, groups, lapses, users};
use mucura_metadata::accounts::computer::DeletionCount;
use mucura_metadata::accounts::{Kind, entries_from};
use mucura_metadata::{AccountStep, ChangeAccounts, StartHold};
use mucura_s3_wire::dav::sync::ClientKind;
use mucura_types::{GroupRole, Timestamp};

use crate::lifecycle::{clean, enrol, issuer, plain_key, sign_in_through_issuer};
use crate::site::Site;

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

/// A user with a key, whose issuer has just asserted the group juno.
fn member(site: &mut Site) -> (Link, CreatedKey) {
    let (marie, juno) =
        (enrol(site, "1"), site.change(|plan| groups::create(plan, "juno", None, false)).unwrap().id);
    let role = Some(GroupRole::Writer);
    site.change(|plan| groups::set_mapping(plan, juno, &issuer(false).issuer, "/juno", role)).unwrap();
    sign_in_through_issuer(site, &marie);
    let key = plain_key(site, &marie);
    (marie, key)
}

fn holder(site: &Site, key: &CreatedKey) -> Principal {
    site.signer(&key.access_key, &key.secret_key, None).unwrap()
}

/// The tree of a listing, a second after the last request.
fn list(site: &mut Site, key: &CreatedKey) -> Tree {
    site.now_ms += 1000;
    let caller = holder(site, key);
    site.change(|plan| computers::save(plan, &caller, ClientKind::Desktop)).unwrap();
    let tree = computers::tree(&site.accounts(), &caller, ClientKind::Desktop, true).unwrap();
    assert!(tree.is_saved());
    tree
}

fn is_recovering(site: &mut Site, key: &CreatedKey) -> bool {
    let [one, other] = [(); 2].map(|()| list(site, key).fingerprint_at(site.accounts().now));
    one != other
}

#[test]
fn an_upgrade_keeps_the_fingerprint_and_the_ids_even_of_a_membership_that_has_lapsed() {
    let mut site = Site::at_format(2, 14);
    let (marie, key) = member(&mut site);
    site.now_ms += 1000;
    site.run(StartHold).unwrap();
    let before = list(&mut site, &key);
    site.now_ms += 31 * DAY_MS;
    site.upgrade();

    let lapsed = list(&mut site, &key);
    assert_eq!(lapsed.fingerprint_at(site.accounts().now), before.fingerprint);
    assert_eq!((&lapsed.closed[0].id, &*lapsed.closed[0].name), (&before.shared[0].id, "group-juno"));
    let newer = plain_key(&mut site, &marie);
    assert_eq!(list(&mut site, &newer).closed, []);

    sign_in_through_issuer(&mut site, &marie);
    let renewed = list(&mut site, &key);
    assert_eq!((&renewed.shared[0].id, renewed.closed.len()), (&before.shared[0].id, 0));
}

#[test]
fn a_member_with_a_key_is_warned_once_a_week_before_each_lapse() {
    let mut site = Site::new(2);
    let (marie, _) = member(&mut site);
    site.change(|plan| users::set_email(plan, marie.user, "marie@example.org")).unwrap();
    for _ in 0..2 {
        site.now_ms += 22 * DAY_MS;
        assert_eq!(lapses::unwarned(&site.accounts()).unwrap(), []);
        site.now_ms += 2 * DAY_MS;
        let (lapse, address) = lapses::unwarned(&site.accounts()).unwrap().remove(0);
        assert_eq!((&*lapse.groups[0], &*address), ("juno", "marie@example.org"));
        assert_eq!(lapse.at.0, site.now_ms + 6 * DAY_MS);
        site.change(|plan| {
            lapses::note_warned(plan, &lapse);
            Ok(())
        })
        .unwrap();
        assert_eq!(lapses::unwarned(&site.accounts()).unwrap(), []);
        sign_in_through_issuer(&mut site, &marie);
    }
}

#[test]
fn a_recovery_lasts_a_day_from_the_first_listing_and_a_refused_upload_restarts_it_for_a_month() {
    let mut site = Site::new(2);
    let (marie, key) = member(&mut site);
    let without_entry = plain_key(&mut site, &marie);
    assert!(!is_recovering(&mut site, &key));
    site.run(StartHold).unwrap();
    site.now_ms += 100 * DAY_MS;
    let (newer, caller) = (plain_key(&mut site, &marie), holder(&site, &key));
    assert_eq!([&key, &without_entry, &newer].map(|key| is_recovering(&mut site, key)), [true, true, false]);

    for (days, is_upload, expected) in
        [(1, false, false), (28, true, true), (1, false, false), (1, true, false)]
    {
        site.now_ms += days * DAY_MS;
        site.change(|plan| recovery::note_refusal(plan, &caller, ["a", "full"], is_upload)).unwrap();
        assert_eq!(is_recovering(&mut site, &key), expected, "{days} {is_upload}");
    }
}

#[test]
fn a_count_of_deletions_ends_after_an_hour_unless_it_is_held_and_a_permission_ends_too() {
    let mut site = Site::new(2);
    let (marie, key) = member(&mut site);
    let caller = holder(&site, &key);
    let delete = |site: &mut Site, hours: u64, mount: &str, files: u64| {
        site.now_ms += hours * HOUR_MS + 1;
        let stored = computers::tree(&site.accounts(), &caller, ClientKind::Drive, true).unwrap().deletions;
        let files = stored.allowed_at(mount, "", Timestamp(site.now_ms)).map_or(files, |_| 0);
        let count = DeletionCount { files, out_of: 1000 };
        site.change(|plan| deletions::count(plan, &caller, (mount, ""), count)).unwrap();
        deletions::verdict(&site.accounts(), &caller, mount, files).unwrap()
    };
    assert_eq!([delete(&mut site, 0, "a", 100), delete(&mut site, 1, "a", 60)], [Verdict::Proceed; 2]);
    assert_eq!([delete(&mut site, 0, "b", 41), delete(&mut site, 100, "a", 1)], [Verdict::Held; 2]);

    let (user, allow) =
        (site.person(&marie), choices::Choices { allow_deletions: Some(true), ..<_>::default() });
    assert!(site.change(|plan| choices::change(plan, &caller, &key.access_key, &allow)).is_err());
    site.change(|plan| choices::change(plan, &user, &key.access_key, &allow)).unwrap();
    assert_eq!([delete(&mut site, 20, "a", 900), delete(&mut site, 1, "b", 900)], [Verdict::Proceed; 2]);
    assert_eq!(delete(&mut site, 1, "b", 900), Verdict::Held);
}

#[test]
fn deletions_that_were_counted_without_a_folder_stand_for_the_whole_mount() {
    let mut site = Site::new(2);
    let (marie, key) = member(&mut site);
    let (caller, count) = (holder(&site, &key), DeletionCount { files: 101, out_of: 1000 });
    let (user, access_key) = (caller.user, key.access_key.clone());
    let step = AccountStep::CountDeletions { user, access_key, mount: "a".to_owned(), count };
    site.run(ChangeAccounts { read_at: u64::MAX, unchanged: Vec::new(), steps: vec![step] }).unwrap();
    site.change(|plan| deletions::count(plan, &caller, ("a", "runs/"), count)).unwrap();
    assert_eq!(deletions::verdict(&site.accounts(), &caller, "a", 1).unwrap(), Verdict::Held);

    let (user, allow) =
        (site.person(&marie), choices::Choices { allow_deletions: Some(true), ..<_>::default() });
    site.change(|plan| choices::change(plan, &user, &key.access_key, &allow)).unwrap();
    let stored = computers::tree(&site.accounts(), &caller, ClientKind::Drive, true).unwrap().deletions;
    assert_eq!(stored.allowed_folder("a", Timestamp(site.now_ms)), Some(""));
}

#[test]
fn the_entries_of_a_computer_go_with_its_key() {
    let mut site = Site::new(2);
    let (marie, key) = member(&mut site);
    list(&mut site, &key);
    let count = |site: &mut Site| {
        clean(site, &BTreeSet::new());
        entries_from(&site.rows, None, 1000)
            .unwrap()
            .iter()
            .filter(|entry| entry.id.kind >= Kind::Computer)
            .count()
    };
    assert_eq!(count(&mut site), 2);
    site.change(|plan| keys::delete(plan, marie.user, &key.access_key)).unwrap();
    assert_eq!(count(&mut site), 0);
}
