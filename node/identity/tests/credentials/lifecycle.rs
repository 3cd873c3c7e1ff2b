//! What time, limits and concurrent changes do to accounts.

use std::collections::BTreeSet;

use mucura_identity::device::{self, Collected};
use mucura_identity::enrolment::{self, Admission, WAITING_MAX};
use mucura_identity::identities::{self, Link};
use mucura_identity::issuers::KnownIssuer;
use mucura_identity::jwt::Person;
use mucura_identity::keys::{self, CreatedKey, KeyRequest, OWN_KEYS_MAX};
use mucura_identity::sessions::{self, NewSession};
use mucura_identity::{AccountError, Denial, Plan, cleanup, groups, users};
use mucura_metadata::accounts::{Issuer, Kind, NewAccount, Rule, entries_from};
use mucura_metadata::{DeleteUser, Rejection, buckets_of, user_by_key};
use mucura_types::GroupRole;

use crate::site::{Site, exchange, linked_sites};

const DAY_MS: u64 = 86_400_000;

pub fn issuer(needs_approval: bool) -> KnownIssuer {
    let issuer = Issuer {
        url: "https://iam.example".to_owned(),
        former_urls: Vec::new(),
        client_id: "mucura".to_owned(),
        audiences: vec!["https://s3.example".to_owned()],
        scopes: Vec::new(),
        groups_claim: "groups".to_owned(),
        rules: vec![Rule { group: None, needs_approval, approvers: None, account: NewAccount::default() }],
    };
    KnownIssuer { name: "iam".to_owned(), issuer, options: <_>::default(), metadata: None }
}

fn person(subject: &str) -> Person {
    Person {
        subject: subject.to_owned(),
        names: vec!["marie".to_owned()],
        groups: vec!["/juno".to_owned()],
        ..Person::default()
    }
}

pub fn enrol(site: &mut Site, subject: &str) -> Link {
    match site.change(|plan| enrolment::admit(plan, &issuer(false), &person(subject), true)).unwrap() {
        Admission::Enrolled(link, _) | Admission::Known(link) => link,
        other => panic!("{other:?}"),
    }
}

pub fn sign_in_through_issuer(site: &mut Site, link: &Link) {
    let groups = enrolment::asserted(&site.accounts(), &issuer(false), &person("")).unwrap();
    site.change(|plan| identities::note_sign_in(plan, link, groups)).unwrap();
}

pub fn plain_key(site: &mut Site, link: &Link) -> CreatedKey {
    site.change(|plan| keys::create_for(plan, link.user, &KeyRequest::default())).unwrap()
}

fn state(site: &Site, key: &CreatedKey) -> Result<(), Denial> {
    site.signer(&key.access_key, &key.secret_key, None).map(drop)
}

/// Whether a linked site of an older release would accept the key.
fn is_enabled(site: &Site, key: &CreatedKey) -> bool {
    user_by_key(&site.rows, &key.access_key).unwrap().is_some_and(|record| record.enabled)
}

pub fn clean(site: &mut Site, missing_before: &BTreeSet<mucura_types::UserId>) -> cleanup::Page {
    site.change(|plan| cleanup::page(plan, None, missing_before)).unwrap()
}

#[test]
fn keys_stop_400_days_after_the_last_sign_in_and_work_again_after_the_next() {
    let mut site = Site::new(2);
    let marie = enrol(&mut site, "1");
    let key = plain_key(&mut site, &marie);
    site.now_ms += 400 * DAY_MS;
    assert_eq!(state(&site, &key), Ok(()));
    site.now_ms += DAY_MS;
    clean(&mut site, &BTreeSet::new());
    assert_eq!((state(&site, &key), is_enabled(&site, &key)), (Err(Denial::Lapsed), false));
    site.sign_in(&marie).unwrap();
    sign_in_through_issuer(&mut site, &marie);
    clean(&mut site, &BTreeSet::new());
    assert_eq!(state(&site, &key), Ok(()));
}

#[test]
fn asserted_groups_count_for_keys_for_30_days_and_only_while_the_mapping_exists() {
    let mut site = Site::new(2);
    let marie = enrol(&mut site, "1");
    let (key, juno) = (
        plain_key(&mut site, &marie),
        site.change(|plan| groups::create(plan, "juno", None, false)).unwrap().id,
    );
    let map = |site: &mut Site, role| {
        site.change(|plan| groups::set_mapping(plan, juno, &issuer(false).issuer, "/juno", role)).unwrap()
    };
    let role =
        |site: &Site| site.signer(&key.access_key, &key.secret_key, None).unwrap().requester().role_in(juno);
    map(&mut site, Some(GroupRole::Writer));
    sign_in_through_issuer(&mut site, &marie);
    site.now_ms += 30 * DAY_MS;
    assert_eq!(role(&site), Some(GroupRole::Writer));
    site.now_ms += 1;
    assert_eq!(role(&site), None);
    sign_in_through_issuer(&mut site, &marie);
    map(&mut site, None);
    assert_eq!(role(&site), None);
}

#[test]
fn resuming_an_account_enables_only_the_keys_that_its_suspension_disabled() {
    let mut site = Site::new(2);
    let ada = site.add_user("ada");
    let [working, disabled] = [(); 2].map(|()| plain_key(&mut site, &ada));
    site.change(|plan| keys::set_enabled(plan, ada.user, &disabled.access_key, false)).unwrap();
    site.change(|plan| users::set_suspended(plan, &users::user(plan, ada.user)?, Some(""))).unwrap();
    assert_eq!((state(&site, &working), is_enabled(&site, &working)), (Err(Denial::Suspended), false));
    site.change(|plan| users::set_suspended(plan, &users::user(plan, ada.user)?, None)).unwrap();
    assert_eq!((state(&site, &working), state(&site, &disabled)), (Ok(()), Err(Denial::KeyDisabled)));
}

#[test]
fn a_plain_key_that_another_site_revokes_is_deleted_at_home_and_later_keys_work() {
    let ([mut lyon, mut beijing], ada) = linked_sites();
    let old = plain_key(&mut lyon, &ada);
    exchange(&mut lyon, &mut beijing);
    beijing.change(|plan| users::revoke_credentials(plan, &users::user(plan, ada.user)?)).unwrap();
    assert_eq!((state(&beijing, &old), state(&lyon, &old)), (Err(Denial::UnknownKey), Ok(())));
    exchange(&mut lyon, &mut beijing);
    let new = plain_key(&mut lyon, &ada);
    clean(&mut lyon, &BTreeSet::new());
    exchange(&mut lyon, &mut beijing);
    assert_eq!((is_enabled(&lyon, &old), is_enabled(&beijing, &old)), (false, false));
    assert_eq!((state(&lyon, &new), state(&beijing, &new)), (Ok(()), Ok(())));
}

#[test]
fn a_change_that_rests_on_outdated_reads_is_rejected() {
    let mut site = Site::new(2);
    let ada = site.add_user("ada");
    let person = site.person(&ada);
    let create = |plan: &mut Plan<'_>| keys::create_own(plan, &person, &KeyRequest::default()).map(drop);
    (1..OWN_KEYS_MAX).for_each(|_| site.change(create).unwrap());
    let secret = site.change(|plan| identities::invite_again(plan, ada.user)).unwrap().secret;
    let accept = |plan: &mut Plan<'_>| identities::accept_invitation(plan, &secret, "hash").map(drop);
    let admit = |plan: &mut Plan<'_>| {
        enrolment::admit(
            plan,
            &issuer(false),
            &Person { names: vec![plan.random_text()?], ..self::person("1") },
            true,
        )
        .map(drop)
    };
    let changes: [&dyn Fn(&mut Plan<'_>) -> Result<(), AccountError>; 3] = [&create, &accept, &admit];
    for change in changes {
        // Two nodes work out the same change at the same moment.
        let [first, second] = [(); 2].map(|()| {
            let mut plan = Plan::new(site.accounts()).unwrap();
            change(&mut plan).unwrap();
            plan.finish().unwrap()
        });
        site.run(first).unwrap();
        assert_eq!(site.run(second), Err(Rejection::OutOfTurn));
    }
    assert!(matches!(site.change(create), Err(AccountError::Conflict(_))));
}

#[test]
fn at_most_1000_enrolments_wait_and_each_for_30_days() {
    let mut site = Site::new(2);
    let ask = |site: &mut Site, number: usize| {
        site.change(|plan| enrolment::admit(plan, &issuer(true), &person(&number.to_string()), true))
    };
    assert!((0..WAITING_MAX).all(|number| matches!(ask(&mut site, number), Ok(Admission::Requested(_)))));
    assert!(matches!(ask(&mut site, 0), Ok(Admission::Waiting)));
    assert!(matches!(ask(&mut site, WAITING_MAX), Err(AccountError::Conflict(_))));
    site.now_ms += 30 * DAY_MS;
    assert!(matches!(ask(&mut site, WAITING_MAX), Ok(Admission::Requested(_))));
}

#[test]
fn people_with_one_name_get_different_accounts_and_one_person_at_two_sites_is_reported() {
    let ([mut lyon, mut beijing], _) = linked_sites();
    let (first, second, twin) = (enrol(&mut lyon, "1"), enrol(&mut lyon, "2"), enrol(&mut beijing, "1"));
    let bucket = |link: &Link| buckets_of(&lyon.rows, link.user, 9).unwrap().remove(0).0;
    assert_eq!([bucket(&first), bucket(&second)], ["user-marie", "user-marie-2"]);
    exchange(&mut lyon, &mut beijing);
    assert_eq!(
        (enrol(&mut lyon, "1"), enrol(&mut beijing, "1"), enrol(&mut beijing, "2")),
        (first, twin, second)
    );
    assert_eq!(identities::duplicates(&lyon.accounts()).unwrap().len(), 1);
}

#[test]
fn an_issuer_that_moves_keeps_its_users() {
    let mut site = Site::new(2);
    let marie = enrol(&mut site, "1");
    let mut moved = Issuer { url: "https://login.example".to_owned(), ..issuer(false).issuer };
    assert_eq!(identities::find(&site.accounts(), &moved, "1").unwrap(), None);
    moved.former_urls.push(issuer(false).issuer.url);
    assert_eq!(identities::find(&site.accounts(), &moved, "1").unwrap(), Some(marie));
}

#[test]
fn a_handed_over_bucket_changes_its_owner_at_both_sites() {
    let ([mut lyon, mut beijing], ada) = linked_sites();
    let bob = lyon.add_user("bob");
    lyon.change(|plan| users::hand_over(plan, &users::user(plan, ada.user)?, &users::user(plan, bob.user)?))
        .unwrap();
    exchange(&mut lyon, &mut beijing);
    for site in [&lyon, &beijing] {
        let names = |link: &Link| {
            Vec::from_iter(buckets_of(&site.rows, link.user, 9).unwrap().into_iter().map(|(name, _)| name))
        };
        assert_eq!(
            (names(&ada), names(&bob)),
            (Vec::new(), vec!["user-ada".to_owned(), "user-bob".to_owned()])
        );
        assert!(site.sign_in(&ada).is_err());
    }
}

#[test]
fn new_keys_need_a_recent_sign_in_and_device_codes_expire() {
    let mut site = Site::new(2);
    let ada = site.add_user("ada");
    let (person, (device_code, user_code)) =
        (site.person(&ada), device::begin(&site.accounts(), "laptop").unwrap());
    assert!(matches!(site.change(|plan| device::collect(plan, &device_code)), Ok(Collected::Pending)));
    site.now_ms += device::LIFETIME_MS + 1;
    let create = site.change(|plan| keys::create_own(plan, &person, &KeyRequest::default()));
    assert!(matches!(create, Err(AccountError::Forbidden(_))));
    assert!(matches!(
        site.change(|plan| device::approve(plan, &person, &user_code)),
        Err(AccountError::Forbidden(_))
    ));
    assert!(matches!(
        site.change(|plan| device::collect(plan, &device_code)),
        Err(AccountError::Denied(Denial::TokenExpired))
    ));
}

#[test]
fn a_new_site_key_ends_all_sessions() {
    let mut site = Site::new(2);
    let ada = site.add_user("ada");
    let (key, cookie) = (plain_key(&mut site, &ada), site.sign_in(&ada).unwrap());
    let caller = site.signer(&key.access_key, &key.secret_key, None).unwrap();
    let issued = sessions::issue(&site.accounts(), &caller, &NewSession::plain(900)).unwrap();
    let are_valid = |site: &mut Site| {
        site.change(sessions::keep_keys).unwrap();
        let token = site.signer(&issued.access_key, &issued.secret_key, Some(&issued.token));
        (token.is_ok(), sessions::browser_session(&site.accounts(), &cookie).is_ok())
    };
    assert_eq!(are_valid(&mut site), (true, true));
    site.vault.site_key += 1;
    assert_eq!(are_valid(&mut site), (false, false));
}

#[test]
fn expired_entries_and_those_of_deleted_users_are_dropped() {
    let mut site = Site::new(2);
    let ada = site.add_user("ada");
    let bob = site.add_user("bob");
    site.change(|plan| {
        keys::create_for(plan, bob.user, &KeyRequest { lifetime_s: Some(60), ..KeyRequest::default() })
    })
    .unwrap();
    site.change(|plan| users::hand_over(plan, &users::user(plan, ada.user)?, &users::user(plan, bob.user)?))
        .unwrap();
    site.run(DeleteUser { user: ada.user }).unwrap();
    site.now_ms += 31 * DAY_MS;
    let kinds = |site: &Site, link: &Link| {
        let entries = entries_from(&site.rows, None, usize::MAX).unwrap().into_iter();
        Vec::from_iter(entries.filter(|entry| entry.id.subject == link.user).map(|entry| entry.id.kind))
    };
    let missing = clean(&mut site, &BTreeSet::new()).missing;
    assert!(!kinds(&site, &ada).is_empty(), "a user must be missing in two passes");
    clean(&mut site, &missing);
    assert_eq!(
        (kinds(&site, &ada), kinds(&site, &bob)),
        (Vec::new(), vec![Kind::Account, Kind::Identity, Kind::PersonalBucket])
    );
}

#[test]
fn an_enrolment_picks_another_name_if_the_bucket_of_the_first_belongs_to_somebody_else() {
    let mut site = Site::new(2);
    let (name, owner) = ("user-marie".to_owned(), site.add_user("eve").user);
    site.run(mucura_metadata::CreateBucket { name, owner, limit: 10, settings: Default::default() }).unwrap();

    let admission = site.change(|plan| enrolment::admit(plan, &issuer(false), &person("1"), true)).unwrap();

    let Admission::Enrolled(_, created) = admission else { panic!("{admission:?}") };
    assert_eq!([created.name, created.bucket], ["marie-2", "user-marie-2"]);
}
