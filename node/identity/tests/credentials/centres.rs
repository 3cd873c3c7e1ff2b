//! Accounts, names and the settings of buckets mean the same at all linked sites.

use mucura_identity::quotas::{self, Target};
use mucura_identity::{AccountError, Denial, groups, identities, names, users};
use mucura_metadata::accounts::NewAccount;
use mucura_metadata::{
    BucketChange, BucketRecord, ChangeBucket, CreateBucket, DeleteBucket, DeleteUser, NewBucket, Replication,
    SentItem, WritingSites, bucket, directory_of, user,
};
use mucura_types::{SiteId, UserId};

use crate::site::{Site, exchange, linked_sites};

fn record(site: &Site, name: &str) -> BucketRecord {
    bucket(&site.rows, name).unwrap().unwrap()
}

fn delete_bucket(site: &mut Site, name: &str) {
    site.run(DeleteBucket { name: name.to_owned(), id: record(site, name).id }).unwrap();
}

fn replicate(site: &mut Site, name: &str, sites: &[SiteId], home: SiteId) {
    let new =
        Replication { sites: sites.to_vec(), home, epoch: 0, writes: WritingSites::Any, deletions_max: 100 };
    site.run(ChangeBucket { bucket: record(site, name).id, change: BucketChange::Replication(new) }).unwrap();
}

/// Creates a user whose personal bucket is only at this site.
fn add_local_user(site: &mut Site, name: &str) -> identities::Link {
    let account = NewAccount { lifetime_s: None, replicate: false };
    let (_, invitation) = site.change(|plan| identities::invite(plan, name, "", &account)).unwrap();
    site.change(|plan| identities::accept_invitation(plan, &invitation.secret, "a hash")).unwrap()
}

#[test]
fn a_deleted_user_who_owns_a_bucket_at_another_site_has_no_access_there() {
    let ([mut lyon, mut beijing], _) = linked_sites();
    let bo = add_local_user(&mut lyon, "bo");
    exchange(&mut lyon, &mut beijing);
    let scratch =
        CreateBucket { name: "scratch".into(), owner: bo.user, limit: 10, settings: NewBucket::default() };
    beijing.run(scratch).unwrap();
    assert!(beijing.sign_in(&bo).is_ok());
    delete_bucket(&mut lyon, "user-bo");
    lyon.run(DeleteUser { user: bo.user }).unwrap();
    exchange(&mut lyon, &mut beijing);

    assert!(matches!(beijing.sign_in(&bo), Err(AccountError::Denied(Denial::Banned))));
    assert!(matches!(
        beijing.change(|plan| users::set_banned(plan, bo.user, None)),
        Err(AccountError::Conflict(_))
    ));
    let (after_a_rollback, _) = directory_of(&beijing.rows, lyon.id, None, usize::MAX).unwrap();
    assert!(!after_a_rollback.iter().any(|it| matches!(it, SentItem::User { user, .. } if *user == bo.user)));
    delete_bucket(&mut beijing, "scratch");
    assert_eq!(user(&beijing.rows, bo.user).unwrap(), None);
}

#[test]
fn the_name_of_a_first_bucket_is_reserved_at_every_site() {
    let ([mut lyon, mut beijing], ada) = linked_sites();
    let bo = add_local_user(&mut lyon, "bo.li");
    let juno = lyon.change(|plan| groups::create(plan, "juno", None, false)).unwrap().id;
    exchange(&mut lyon, &mut beijing);
    for (name, owner, is_reserved) in [
        ("user-bo-li", ada.user, true),
        ("user-bo-li", bo.user, false),
        ("user-bo-li", UserId::ROOT, false),
        ("group-juno", ada.user, true),
        ("group-juno", juno, false),
        ("user-juno", ada.user, false),
        ("user-bo", ada.user, false),
    ] {
        assert_eq!(names::is_reserved_for_other(&beijing.rows, name, owner).unwrap(), is_reserved, "{name}");
    }
    let lhaaso = beijing.change(|plan| groups::create(plan, "lhaaso", None, false)).unwrap().id;
    let taken = beijing.change(|plan| groups::add_bucket(plan, lhaaso, "user-bo-li"));
    assert!(matches!(taken, Err(AccountError::Conflict(why)) if why.text.contains("reserved")));
}

#[test]
fn a_managers_new_bucket_goes_only_where_the_groups_other_buckets_are() {
    let [own, paris, beijing] = [2, 3, 4].map(SiteId);
    let mut lyon = Site::new(own.0);
    [paris, beijing].into_iter().for_each(|other| lyon.link(other));
    let juno = lyon.change(|plan| groups::create(plan, "juno", None, false)).unwrap().id;
    let add = |site: &mut Site, name: &str| {
        site.change(|plan| groups::add_bucket(plan, juno, name)).unwrap();
        record(site, name).replication.map(|replication| replication.sites)
    };
    assert_eq!(add(&mut lyon, "first"), None);
    replicate(&mut lyon, "group-juno", &[own, paris], own);
    assert_eq!(add(&mut lyon, "second"), Some(vec![own, paris]));
    replicate(&mut lyon, "second", &[own, paris, beijing], own);
    assert_eq!(add(&mut lyon, "third"), Some(vec![own, paris]));
}

#[test]
fn the_last_trash_period_survives_every_move_of_the_home_whatever_the_clocks_say() {
    let (mut sites, _) = linked_sites();
    let (ids, target) =
        (sites.each_ref().map(|site| site.id), Target::Bucket(record(&sites[0], "user-ada").id));
    sites[0].now_ms += 3_600_000;
    for days in [30, 90, 14] {
        let [home, other] = &mut sites;
        home.change(|plan| quotas::change(plan, target, |settings| settings.trash_days = days)).unwrap();
        replicate(home, "user-ada", &ids, other.id);
        exchange(home, other);
        let periods =
            sites.each_ref().map(|site| quotas::settings(&site.accounts(), target).unwrap().trash_days);
        assert_eq!(periods, [days; 2]);
        sites.reverse();
    }
}

#[test]
fn an_upgrade_keeps_the_trash_period_that_is_in_force_after_a_failback() {
    let [mut lyon, mut beijing] = [2, 3].map(|number| Site::at_format(number, 14));
    let ids = [lyon.id, beijing.id];
    lyon.link(beijing.id);
    beijing.link(lyon.id);
    lyon.add_user("ada");
    let target = Target::Bucket(record(&lyon, "user-ada").id);
    let days = |site: &Site| quotas::settings(&site.accounts(), target).unwrap().trash_days;
    lyon.change(|plan| quotas::change(plan, target, |settings| settings.trash_days = 90)).unwrap();
    exchange(&mut lyon, &mut beijing);
    replicate(&mut lyon, "user-ada", &ids, beijing.id);
    exchange(&mut lyon, &mut beijing);
    beijing.now_ms += 60_000;
    beijing.change(|plan| quotas::change(plan, target, |settings| settings.trash_days = 1)).unwrap();
    replicate(&mut beijing, "user-ada", &ids, lyon.id);
    exchange(&mut beijing, &mut lyon);
    assert_eq!([days(&lyon), days(&beijing)], [90, 90]);

    beijing.upgrade();
    assert_eq!(days(&beijing), 90);
    lyon.upgrade();
    exchange(&mut lyon, &mut beijing);
    assert_eq!([days(&lyon), days(&beijing)], [90, 90]);
    lyon.change(|plan| quotas::change(plan, target, |settings| settings.trash_days = 3)).unwrap();
    exchange(&mut lyon, &mut beijing);
    assert_eq!([days(&lyon), days(&beijing)], [3, 3]);
}
