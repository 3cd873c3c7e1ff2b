//! Shares and links at two sites that exchange their entries now and then.

use std::collections::BTreeSet;

use mucura_identity::link_changes::{self, PasswordChange};
use mucura_identity::links::{self, NewLink};
use mucura_identity::shares::{self, NewShare};
use mucura_identity::{Plan, cleanup, users};
use mucura_metadata::accounts::{EntryId, Kind, Value, entries_after, entries_of};
use mucura_metadata::{
    AccountStep, ChangeAccounts, CreateBucket, DeleteBucket, NoteInStep, PutEntry, Reply, TakePage,
    VacatePath, bucket, page,
};
use mucura_types::BucketId;
use proptest::prelude::*;
use proptest::sample::Index;

use crate::share_sites::upload;
use crate::site::{Site, exchange, linked_sites};

fn whole_bucket(openings_max: Option<u64>) -> NewLink {
    NewLink { bucket: "user-ada".to_owned(), openings_max, lifetime_s: Some(3600), ..NewLink::default() }
}

fn share_with_bo(folder: &str) -> NewShare {
    let (bucket, recipient) = ("user-ada".to_owned(), "bo".to_owned());
    NewShare { bucket, folder: folder.to_owned(), recipient, may_write: false, lifetime_s: None }
}

/// A site shares and deletes no folder before it has copied the bucket.
fn copy_bucket(from: &Site, to: &mut Site) -> BucketId {
    let bucket = bucket(&from.rows, "user-ada").unwrap().unwrap().id;
    let page = page(&from.rows, to.id, bucket, None, None, usize::MAX).unwrap().unwrap();
    to.run(TakePage { bucket, from: from.id, page, deletions_max: 0 }).unwrap();
    bucket
}

#[derive(Clone, Debug)]
enum Step {
    Share,
    Revoke(Index),
    /// Works out an opening of the link from what the site knows now.
    BeginOpening,
    /// Commits one of the openings that were worked out, however long ago.
    CommitOpening(Index),
    Exchange,
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(300) })]

    #[test]
    fn a_link_never_opens_too_often_and_a_revoked_share_never_returns(
        openings_max in 1..4u64,
        steps in prop::collection::vec((0..2usize, prop_oneof![
            2 => Just(Step::Share),
            2 => any::<Index>().prop_map(Step::Revoke),
            4 => Just(Step::BeginOpening),
            3 => any::<Index>().prop_map(Step::CommitOpening),
            1 => Just(Step::Exchange),
        ]), 0..50),
    ) {
        let ([mut lyon, mut beijing], ada) = linked_sites();
        let (bo, eve) = (beijing.add_user("bo").user, beijing.add_user("eve").user);
        let person = lyon.person(&ada);
        let link = whole_bucket(Some(openings_max));
        let (_, secret) = lyon.change(|plan| links::create(plan, &person.clone().into(), &link, None)).unwrap();
        exchange(&mut lyon, &mut beijing);

        copy_bucket(&lyon, &mut beijing);
        let (mut sites, mut begun, mut opened) = ([lyon, beijing], Vec::new(), 0);
        // The shares that each site has heard of, and those of which it has heard that they are revoked.
        let (mut made, mut revoked): ([BTreeSet<String>; 2], [BTreeSet<String>; 2]) = <_>::default();
        for (number, (at, step)) in steps.into_iter().enumerate() {
            let (person, site) = (sites[at].person(&ada), &mut sites[at]);
            match step {
                Step::Share => {
                    let new = share_with_bo(&number.to_string());
                    made[at].insert(site.change(|plan| shares::create(plan, &person.clone().into(), &new)).unwrap());
                }
                Step::Revoke(which) if !made[at].is_empty() => {
                    let id = made[at].iter().nth(which.index(made[at].len())).unwrap();
                    let done = site.change(|plan| shares::revoke(plan, shares::given(plan, &person)?, id));
                    prop_assert_eq!(done.is_ok(), revoked[at].insert(id.clone()));
                }
                Step::BeginOpening => {
                    let mut plan = Plan::new(site.accounts()).unwrap();
                    let is_open = links::open(&mut plan, &secret).is_ok();
                    prop_assert_eq!(is_open, at == 0 && opened < openings_max);
                    begun.extend(plan.finish().filter(|_| is_open));
                }
                Step::CommitOpening(which) if !begun.is_empty() => {
                    opened += u64::from(sites[0].run(begun.swap_remove(which.index(begun.len()))).is_ok());
                }
                Step::Exchange => {
                    let [lyon, beijing] = &mut sites;
                    exchange(lyon, beijing);
                    for known in [&mut made, &mut revoked] {
                        let both = &known[0] | &known[1];
                        *known = [both.clone(), both];
                    }
                }
                Step::Revoke(_) | Step::CommitOpening(_) => {}
            }
            prop_assert!(opened <= openings_max);
            for (at, site) in sites.iter().enumerate() {
                let received = |user| shares::received(&site.accounts(), &[user], None).unwrap();
                let ids = BTreeSet::from_iter(received(bo).iter().map(|known| known.id().to_owned()));
                prop_assert_eq!(ids, &made[at] - &revoked[at]);
                prop_assert_eq!(received(eve), []);
            }
        }
    }
}

#[test]
fn a_visit_ends_with_its_link_and_with_the_suspension_of_the_maker() {
    let ([mut lyon, _], ada) = linked_sites();
    let person = lyon.person(&ada);
    let mut visit = || {
        let (id, secret) = lyon
            .change(|plan| links::create(plan, &person.clone().into(), &whole_bucket(None), None))
            .unwrap();
        (id, lyon.change(|plan| links::open(plan, &secret)).unwrap())
    };
    let ((first, revoked), (_, other)) = (visit(), visit());
    lyon.change(|plan| shares::revoke(plan, shares::given(plan, &person)?, &first)).unwrap();
    assert!(links::visit(&lyon.accounts(), &revoked).is_err());

    for (reason, works) in [(Some("left"), false), (None, true)] {
        lyon.change(|plan| users::set_suspended(plan, &users::named(plan, "ada")?, reason)).unwrap();
        assert_eq!(links::visit(&lyon.accounts(), &other).is_ok(), works);
    }
    lyon.now_ms += 3_600_000;
    assert!(links::visit(&lyon.accounts(), &other).is_err());
}

#[test]
fn only_the_owner_shares_and_a_share_ends_at_its_time() {
    let ([mut lyon, _], ada) = linked_sites();
    let (bo, new) = (lyon.add_user("bo"), NewShare { lifetime_s: Some(60), ..share_with_bo("runs") });
    let (owner, recipient) = (lyon.person(&ada), lyon.person(&bo));
    lyon.change(|plan| shares::create(plan, &owner.clone().into(), &new)).unwrap();
    assert!(lyon.change(|plan| shares::create(plan, &recipient.clone().into(), &new)).is_err());
    assert!(
        lyon.change(|plan| links::create(plan, &recipient.clone().into(), &whole_bucket(None), None))
            .is_err()
    );

    let id = bucket(&lyon.rows, "user-ada").unwrap().unwrap().id;
    assert_eq!(shares::folders(&lyon.accounts(), &[bo.user], id).unwrap()[0].0.prefix, "runs/");
    lyon.now_ms += 60_000;
    assert_eq!(shares::folders(&lyon.accounts(), &[bo.user], id).unwrap(), []);
}

#[test]
fn a_peer_of_format_version_4_is_sent_no_shares_and_no_bucket_settings() {
    let ([mut lyon, beijing], ada) = linked_sites();
    let person = lyon.person(&ada);
    lyon.change(|plan| links::create(plan, &person.clone().into(), &whole_bucket(None), None)).unwrap();
    let mut page = entries_after(&lyon.rows, beijing.id, 0, usize::MAX).unwrap();
    let has = |entries: &[mucura_metadata::accounts::Entry]| {
        [Kind::Identity, Kind::Share, Kind::BucketSettings]
            .map(|kind| entries.iter().any(|it| it.id.kind == kind))
    };
    assert_eq!(has(&page.entries), [true; 3]);
    page.restrict_to(4);
    assert_eq!(has(&page.entries), [true, false, false]);
}

#[test]
fn shares_do_not_return_with_a_bucket_that_was_handed_over_and_back() {
    let ([mut lyon, _], ada) = linked_sites();
    let (bo, person) = (lyon.add_user("bo").user, lyon.person(&ada));
    lyon.add_user("heir");
    lyon.change(|plan| shares::create(plan, &person.clone().into(), &share_with_bo(""))).unwrap();
    for (from, to) in [("ada", "heir"), ("heir", "ada")] {
        lyon.change(|plan| users::hand_over(plan, &users::named(plan, from)?, &users::named(plan, to)?))
            .unwrap();
        assert_eq!(shares::received(&lyon.accounts(), &[bo], None).unwrap(), []);
    }
}

#[test]
fn the_deletion_of_a_bucket_revokes_its_shares_at_the_other_site_too() {
    let ([mut lyon, mut beijing], ada) = linked_sites();
    let (person, name) = (lyon.person(&ada), "runs".to_owned());
    lyon.add_user("bo");
    let create =
        CreateBucket { name: name.clone(), owner: ada.user, limit: 10, settings: Default::default() };
    let Ok(Reply::Bucket(id)) = lyon.run(create) else { panic!() };
    for new in [share_with_bo(""), NewShare { bucket: name.clone(), ..share_with_bo("") }] {
        lyon.change(|plan| shares::create(plan, &person.clone().into(), &new)).unwrap();
    }
    exchange(&mut lyon, &mut beijing);

    lyon.run(DeleteBucket { name, id }).unwrap();

    exchange(&mut lyon, &mut beijing);
    let entries = entries_of(&beijing.rows, ada.user, Kind::Share).unwrap();
    assert_eq!(
        Vec::from_iter(entries.iter().map(|entry| entry.value() == Some(&Value::ShareRevoked))),
        [false, true]
    );
}

#[test]
fn a_revocation_is_dropped_only_long_after_every_site_has_it_and_the_share_never_returns() {
    const DAY_MS: u64 = 86_400_000;
    let ([mut lyon, mut beijing], ada) = linked_sites();
    let (bo, person) = (lyon.add_user("bo").user, lyon.person(&ada));
    let id = lyon.change(|plan| shares::create(plan, &person.clone().into(), &share_with_bo(""))).unwrap();
    exchange(&mut lyon, &mut beijing);
    beijing.change(|plan| shares::revoke(plan, shares::of_owner(plan, ada.user)?, &id)).unwrap();
    let records_after = |site: &mut Site, peer, days: u64| {
        site.now_ms += days * DAY_MS;
        if let Some(peer) = peer {
            site.run(NoteInStep { site: peer, given: Default::default(), was_away: false }).unwrap();
        }
        site.change(|plan| cleanup::page(plan, None, &BTreeSet::new())).unwrap();
        assert_eq!(shares::received(&site.accounts(), &[bo], None).unwrap(), []);
        entries_of(&site.rows, ada.user, Kind::Share).unwrap().len()
    };

    assert_eq!(
        records_after(&mut beijing, Some(lyon.id), 200),
        2,
        "the author has not confirmed the revocation"
    );
    exchange(&mut lyon, &mut beijing);
    assert_eq!(records_after(&mut lyon, Some(beijing.id), 200), 2);
    exchange(&mut lyon, &mut beijing);
    assert_eq!(records_after(&mut lyon, Some(beijing.id), 170), 2);
    assert_eq!(records_after(&mut lyon, None, 20), 2, "the other site is unreachable");
    assert_eq!(records_after(&mut lyon, Some(beijing.id), 0), 0);
    assert_eq!(records_after(&mut beijing, Some(lyon.id), 190), 0);
}

#[test]
fn revoked_shares_count_towards_a_limit_until_a_site_without_links_drops_them_after_a_day() {
    let mut site = Site::new(2);
    let (ada, _) = (site.add_user("ada"), site.add_user("bo"));
    let person = site.person(&ada).into();
    let revoked = |number| {
        let id = EntryId::new(site.id, ada.user, Kind::Share, format!("{number}"));
        AccountStep::Put(PutEntry {
            id,
            value: Some(Value::ShareRevoked),
            sealed_secret: Default::default(),
            keep_until: None,
        })
    };
    let steps = (0..shares::RECORDS_MAX).map(revoked).collect();
    site.run(ChangeAccounts { read_at: u64::MAX, unchanged: Vec::new(), steps }).unwrap();

    for (wait_ms, is_accepted) in [(0, false), (86_500_000, true)] {
        site.now_ms += wait_ms;
        site.change(|plan| cleanup::page(plan, None, &BTreeSet::new())).unwrap();
        let made = site.change(|plan| shares::create(plan, &person, &share_with_bo("")));
        assert_eq!(made.is_ok(), is_accepted, "{made:?}");
    }
}

#[test]
fn an_extended_link_keeps_its_count_and_does_not_outlast_a_revocation_by_another_site() {
    let ([mut lyon, mut beijing], ada) = linked_sites();
    let (here, there) = (lyon.person(&ada).into(), beijing.person(&ada).into());
    let (id, secret) = lyon.change(|plan| links::create(plan, &here, &whole_bucket(Some(2)), None)).unwrap();
    lyon.change(|plan| links::open(plan, &secret)).unwrap();
    exchange(&mut lyon, &mut beijing);
    let extend = |site: &mut Site, caller| {
        site.change(|plan| link_changes::change(plan, caller, &id, Some(86_400), &PasswordChange::Keep))
    };
    assert!(extend(&mut beijing, &there).unwrap_err().to_string().contains("which made this link"));
    beijing.change(|plan| shares::revoke(plan, shares::of_owner(plan, ada.user)?, &id)).unwrap();
    extend(&mut lyon, &here).unwrap();

    for site in [&mut lyon, &mut beijing] {
        site.now_ms += 7_200_000;
        site.change(|plan| cleanup::page(plan, None, &BTreeSet::new())).unwrap();
    }
    let visit = lyon.change(|plan| links::open(plan, &secret)).unwrap();
    assert!(lyon.change(|plan| links::open(plan, &secret)).is_err());
    exchange(&mut lyon, &mut beijing);
    assert!(links::visit(&lyon.accounts(), &visit).is_err());
}

#[test]
fn the_secret_of_a_link_stays_at_its_site_until_any_site_revokes_the_link() {
    let ([mut lyon, mut beijing], ada) = linked_sites();
    let (here, there) = (lyon.person(&ada).into(), beijing.person(&ada).into());
    let (id, secret) = lyon.change(|plan| links::create(plan, &here, &whole_bucket(None), None)).unwrap();
    let secrets_after_cleanup = |site: &mut Site| {
        site.change(|plan| cleanup::page(plan, None, &BTreeSet::new())).unwrap();
        mucura_metadata::accounts::entries_of(site.accounts().view, ada.user, Kind::LinkSecret).unwrap().len()
    };
    exchange(&mut lyon, &mut beijing);
    assert_eq!([&mut lyon, &mut beijing].map(secrets_after_cleanup), [1, 0]);
    assert_eq!(links::secret(&lyon.accounts(), &here, &id).unwrap(), secret);
    assert!(
        links::secret(&beijing.accounts(), &there, &id).unwrap_err().to_string().contains("another site")
    );

    beijing.change(|plan| shares::revoke(plan, shares::of_owner(plan, ada.user)?, &id)).unwrap();
    exchange(&mut lyon, &mut beijing);
    assert_eq!(secrets_after_cleanup(&mut lyon), 0);
}

#[test]
fn a_link_whose_folder_was_deleted_elsewhere_does_not_return_through_an_extension() {
    let ([mut lyon, mut beijing], ada) = linked_sites();
    let person = lyon.person(&ada).into();
    let bucket = copy_bucket(&lyon, &mut beijing);
    lyon.run(upload(bucket, ada.user, "runs/1")).unwrap();
    let link = NewLink { path: "runs/".to_owned(), ..whole_bucket(None) };
    let (id, secret) = lyon.change(|plan| links::create(plan, &person, &link, None)).unwrap();
    exchange(&mut lyon, &mut beijing);
    beijing.run(VacatePath { bucket, path: "runs/".into(), moved_to: None }).unwrap();
    lyon.change(|plan| link_changes::change(plan, &person, &id, Some(86_400), &PasswordChange::Keep))
        .unwrap();
    lyon.change(|plan| links::open(plan, &secret)).unwrap();
    exchange(&mut lyon, &mut beijing);

    lyon.now_ms += 7_200_000;
    lyon.change(|plan| cleanup::page(plan, None, &BTreeSet::new())).unwrap();
    assert!(lyon.change(|plan| links::open(plan, &secret)).is_err());
}
