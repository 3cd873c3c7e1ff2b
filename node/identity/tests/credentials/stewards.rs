//! Accounts follow a takeover, a switchover and a loss, and no removal of access is undone on the way.

use std::collections::BTreeSet;

use mucura_identity::keys::{self, KeyRequest};
use mucura_identity::link_changes::{self, PasswordChange};
use mucura_identity::links::{self, Link, NewLink};
use mucura_identity::{AccountError, Denial, cleanup, groups, users};
use mucura_metadata::stewards::{copy_of, managing_site, moved, statement_for};
use mucura_metadata::usage::{Holder, limits_of};
use mucura_metadata::{
    ClosePeer, CreateKey, EndRecovery, HandOverAccounts, LinkEnd, Loss, MergeAccounts, NewKey, NoteSetBack,
    Recipient, TakeDirectory, TakeOver, TakeStatement, bucket, directory_after, directory_page,
    followed_directory, losses, peers, site_clock, user_by_key,
};
use mucura_types::{GroupRole, SiteId, UserId};
use proptest::prelude::*;

use crate::site::Site;

pub const LYON: usize = 0;
pub const BEIJING: usize = 1;
pub const PARIS: usize = 2;

pub struct Sites(pub Vec<Site>);

impl Sites {
    /// Linked sites that all know the user whom this returns, who belongs to Lyon.
    pub fn new(count: u16) -> (Self, UserId) {
        let mut sites = Self((2..2 + count).map(Site::new).collect());
        for one in 0..sites.0.len() {
            (0..one).for_each(|other| sites.link(one, other));
        }
        let ada = sites.0[LYON].add_user("ada").user;
        sites.settle();
        (sites, ada)
    }

    fn link(&mut self, one: usize, other: usize) {
        let ids = (self.0[one].id, self.0[other].id);
        self.0[one].link(ids.1);
        self.0[other].link(ids.0);
    }

    fn pair(&mut self, to: usize, from: usize) -> Option<[&mut Site; 2]> {
        let [to, from] = self.0.get_disjoint_mut([to, from]).ok()?;
        let is_peer = |one: &Site, other: &Site| peers(&one.rows).unwrap().contains_key(&other.id);
        (is_peer(to, from) && is_peer(from, to)).then_some([to, from])
    }

    /// One round of what the directory's follower does.
    pub fn pull_directory(&mut self, to: usize, from: usize) {
        let Some([to, from]) = self.pair(to, from) else { return };
        let mut awaited = moved(&to.rows).unwrap();
        awaited.retain(|_, it| it.unmerged.contains(&from.id));
        for (origin, due) in awaited {
            let statement = Some(statement_for(&to.rows, from.id).unwrap());
            from.run(TakeStatement { from: to.id, statement }).unwrap();
            let is_steward = managing_site(&from.rows, from.id, origin).unwrap() == to.id;
            let copy = copy_of(&from.rows, origin, due.merged(), None).unwrap().filter(|_| is_steward);
            to.run(MergeAccounts { from: from.id, origin, epoch: due.steward.epoch, copy }).unwrap();
        }
        let (recipient, followed) =
            (Recipient { site: to.id, format_version: 15 }, followed_directory(&to.rows, from.id).unwrap());
        let changes = followed.and_then(|followed| match followed.next {
            None => directory_after(&from.rows, recipient, followed.through, usize::MAX).unwrap(),
            next => directory_page(&from.rows, recipient, next, Some(followed.through), usize::MAX).unwrap(),
        });
        let changes = changes
            .or_else(|| directory_page(&from.rows, recipient, None, None, usize::MAX).unwrap())
            .unwrap();
        let acknowledged = followed_directory(&from.rows, to.id)
            .unwrap()
            .filter(|it| it.next.is_none())
            .map(|it| it.through);
        to.run(TakeStatement { from: from.id, statement: Some(statement_for(&from.rows, to.id).unwrap()) })
            .unwrap();
        // After a new statement the page is out of turn, and the next round asks again.
        to.run(TakeDirectory { from: from.id, changes, acknowledged }).ok();
    }

    pub fn pull_entries(&mut self, to: usize, from: usize) {
        if let Some([to, from]) = self.pair(to, from) {
            to.pull_entries(from);
        }
    }

    pub fn settle_among(&mut self, sites: &[usize]) {
        for _ in 0..6 {
            for (to, from) in sites.iter().flat_map(|to| sites.iter().map(move |from| (*to, *from))) {
                self.pull_directory(to, from);
                self.pull_entries(to, from);
            }
            self.0.iter_mut().for_each(|site| site.now_ms += 1000);
        }
    }

    pub fn settle(&mut self) {
        self.settle_among(&Vec::from_iter(0..self.0.len()));
    }

    pub fn take_over(&mut self, site: usize, other: usize) {
        let other = self.0[other].id;
        // Each command takes one bucket.
        (0..4).for_each(|_| drop(self.0[site].run(TakeOver { site: other }).unwrap()));
    }

    pub fn declare_lost(&mut self, site: usize, other: usize) {
        self.take_over(site, other);
        let other = self.0[other].id;
        self.0[site].run(ClosePeer { site: other, end: LinkEnd::Lost }).unwrap();
    }

    pub fn hand_over(&mut self, site: usize, to: usize) -> bool {
        let (origin, to) = (self.0[LYON].id, self.0[to].id);
        self.0[site].run(HandOverAccounts { origin, to }).is_ok()
    }

    pub fn stewards(&self) -> Vec<SiteId> {
        self.0.iter().map(|site| managing_site(&site.rows, site.id, self.0[LYON].id).unwrap()).collect()
    }
}

pub fn new_key(site: &mut Site, user: UserId) -> Result<String, AccountError> {
    site.change(|plan| keys::create_for(plan, user, &KeyRequest::default())).map(|key| key.access_key)
}

pub fn works(site: &Site, access_key: &str) -> bool {
    mucura_identity::authenticate::signer(&site.accounts(), access_key, None)
        .is_ok_and(|it| it.verified().is_ok())
}

pub fn suspend(site: &mut Site, user: UserId, reason: Option<&str>) -> Result<(), AccountError> {
    site.change(|plan| users::set_suspended(plan, &users::user(plan, user)?, reason))
}

pub fn denial(site: &Site, user: UserId) -> Option<Denial> {
    users::user(&site.accounts(), user).unwrap().denial(site.accounts().now)
}

#[test]
fn a_takeover_keeps_the_unsent_changes_of_both_sites_and_removals_win() {
    let (mut sites, ada) = Sites::new(3);
    let juno = sites.0[LYON].change(|plan| groups::create(plan, "juno", Some(ada), false)).unwrap().id;
    let [deleted_in_lyon, deleted_in_beijing, kept] =
        [(); 3].map(|()| new_key(&mut sites.0[LYON], ada).unwrap());
    sites.settle();
    sites.take_over(BEIJING, LYON);
    let [lyon, beijing, _] = &mut sites.0[..] else { unreachable!() };
    let bo = lyon.add_user("bo").user;
    let new = [new_key(lyon, bo).unwrap(), new_key(beijing, ada).unwrap(), kept];
    lyon.change(|plan| keys::delete(plan, ada, &deleted_in_lyon)).unwrap();
    lyon.change(|plan| groups::set_member(plan, juno, ada, None)).unwrap();
    beijing.now_ms += 60_000;
    beijing.change(|plan| keys::set_enabled(plan, ada, &deleted_in_lyon, true)).unwrap();
    beijing.change(|plan| keys::delete(plan, ada, &deleted_in_beijing)).unwrap();
    beijing.change(|plan| groups::set_member(plan, juno, ada, Some(GroupRole::Writer))).unwrap();
    sites.settle();

    for site in &sites.0 {
        assert!(new.iter().all(|key| works(site, key)), "at {}", site.id);
        assert!(!works(site, &deleted_in_lyon) && !works(site, &deleted_in_beijing), "at {}", site.id);
        let group = groups::named(&site.accounts(), "juno").unwrap();
        assert!(groups::describe(&site.accounts(), &group).unwrap().members.is_empty(), "at {}", site.id);
    }
    let lost = losses(&sites.0[LYON].rows).unwrap().pop().unwrap();
    assert_eq!(
        (lost.site.as_str(), lost.loss),
        ("site3", Loss::Account { account: "juno".into(), setting: "member ada".into() })
    );
    assert!(
        matches!(suspend(&mut sites.0[LYON], bo, Some("")), Err(AccountError::Elsewhere { home, .. }) if home == "site3")
    );
}

#[test]
fn the_next_steward_resumes_a_user_with_the_keys_that_the_suspension_disabled() {
    let (mut sites, ada) = Sites::new(2);
    let [key, disabled] = [(); 2].map(|()| new_key(&mut sites.0[LYON], ada).unwrap());
    sites.0[LYON].change(|plan| keys::set_enabled(plan, ada, &disabled, false)).unwrap();
    suspend(&mut sites.0[LYON], ada, Some("left")).unwrap();
    sites.settle();
    sites.take_over(BEIJING, LYON);
    suspend(&mut sites.0[BEIJING], ada, None).unwrap();
    sites.settle();
    assert!(sites.hand_over(BEIJING, LYON));
    sites.settle();
    assert_eq!(sites.stewards(), [sites.0[LYON].id; 2]);
    assert!(sites.0.iter().all(|site| works(site, &key) && !works(site, &disabled)));
}

#[test]
fn the_survivors_pool_what_a_lost_site_sent_and_a_replacement_gets_it() {
    let (mut sites, ada) = Sites::new(3);
    let [deleted, kept] = [(); 2].map(|()| new_key(&mut sites.0[LYON], ada).unwrap());
    sites.settle();
    sites.0[LYON].change(|plan| keys::delete(plan, ada, &deleted)).unwrap();
    let bo = sites.0[LYON].add_user("bo");
    sites.settle_among(&[LYON, PARIS]);
    sites.declare_lost(BEIJING, LYON);
    sites.0.push(Site::new(9));
    sites.link(BEIJING, 3);
    let survivors = [BEIJING, PARIS, 3];
    sites.settle_among(&survivors);
    let lyon = sites.0[LYON].id;
    sites.0[PARIS].run(ClosePeer { site: lyon, end: LinkEnd::Forced }).unwrap();

    for site in survivors.map(|site| &sites.0[site]) {
        assert!(works(site, &kept) && !works(site, &deleted) && site.sign_in(&bo).is_ok(), "at {}", site.id);
        assert_eq!(site.accounts().site_name(lyon).unwrap(), "site2");
    }
    suspend(&mut sites.0[BEIJING], ada, Some("left")).unwrap();
    sites.settle_among(&survivors);
    assert_eq!(survivors.map(|site| denial(&sites.0[site], ada)), [Some(Denial::Suspended); 3]);
}

#[test]
fn a_site_that_is_linked_only_with_the_origin_follows_the_steward_and_one_only_with_the_steward_gets_nothing()
{
    let (mut sites, ada) = Sites::new(2);
    sites.0.extend([8, 9].map(Site::new));
    sites.link(LYON, 2);
    sites.link(BEIJING, 3);
    let old = new_key(&mut sites.0[LYON], ada).unwrap();
    sites.settle();
    assert!(sites.hand_over(LYON, BEIJING));
    sites.settle();
    let new = new_key(&mut sites.0[BEIJING], ada).unwrap();
    sites.0[BEIJING].change(|plan| keys::delete(plan, ada, &old)).unwrap();
    sites.settle();
    assert!(works(&sites.0[2], &new) && !works(&sites.0[2], &old));
    assert_eq!(user_by_key(&sites.0[3].rows, &new).unwrap(), None);
    assert!(!sites.0[3].rows.values().any(|row| row.windows(6).any(|it| it == b"a hash")));
}

#[test]
fn a_steward_that_was_rolled_back_gets_its_changes_again() {
    let (mut sites, ada) = Sites::new(2);
    let deleted = new_key(&mut sites.0[LYON], ada).unwrap();
    sites.settle();
    assert!(sites.hand_over(LYON, BEIJING));
    sites.settle();
    let backup = sites.0[BEIJING].rows.clone();
    let new = new_key(&mut sites.0[BEIJING], ada).unwrap();
    sites.0[BEIJING].change(|plan| keys::delete(plan, ada, &deleted)).unwrap();
    sites.settle();
    let seen = site_clock(&sites.0[BEIJING].rows).unwrap().sequence;
    sites.0[BEIJING].rows = backup;
    sites.0[BEIJING].run(NoteSetBack { seen }).unwrap();
    sites.0[BEIJING].run(EndRecovery).unwrap();
    sites.pull_directory(LYON, BEIJING);
    sites.settle();
    assert!(sites.0.iter().all(|site| works(site, &new) && !works(site, &deleted)));
}

#[test]
fn a_key_from_one_site_reaches_the_third_while_its_users_site_is_down() {
    let (mut sites, ada) = Sites::new(3);
    let request = KeyRequest { lifetime_s: Some(3600), ..KeyRequest::default() };
    let key = sites.0[BEIJING].change(|plan| keys::create_for(plan, ada, &request)).unwrap();
    sites.settle_among(&[BEIJING, PARIS]);
    assert!(works(&sites.0[PARIS], &key.access_key));
}

#[test]
fn an_owners_quota_stays_in_force_after_a_takeover_or_a_loss_until_the_steward_sets_one() {
    [Sites::take_over, Sites::declare_lost].into_iter().for_each(check_quota_after);
}

fn check_quota_after(failover: fn(&mut Sites, usize, usize)) {
    use mucura_identity::home_quotas::publish;
    use mucura_identity::quotas::{self, Target};
    let (mut sites, ada) = Sites::new(3);
    let set = |site: &mut Site, bytes| {
        site.change(|plan| quotas::change(plan, Target::Owner(ada), |it| it.quota.bytes = Some(bytes)))
            .unwrap()
    };
    let limit = |site: &Site| {
        let limits =
            limits_of(&site.rows, site.id, bucket(&site.rows, "user-ada").unwrap().unwrap().id, ada).unwrap();
        limits
            .iter()
            .filter(|it| !matches!(it.holder, Holder::Bucket(_)))
            .filter_map(|it| it.quota.bytes)
            .min()
    };
    set(&mut sites.0[LYON], 1000);
    sites.0[LYON].change(publish).unwrap();
    sites.settle();
    failover(&mut sites, BEIJING, LYON);
    sites.settle_among(&[BEIJING, PARIS]);
    assert_eq!([BEIJING, PARIS].map(|site| limit(&sites.0[site])), [Some(1000); 2]);
    set(&mut sites.0[BEIJING], 5000);
    sites.0[BEIJING].change(publish).unwrap();
    sites.settle_among(&[BEIJING, PARIS]);
    // After a takeover, a third site keeps the quota of the site that will return.
    let at_third_site = if peers(&sites.0[BEIJING].rows).unwrap().len() == 1 { 5000 } else { 1000 };
    assert_eq!([BEIJING, PARIS].map(|site| limit(&sites.0[site])), [Some(5000), Some(at_third_site)]);
}

#[test]
fn a_takeover_that_overlaps_two_other_moves_loses_no_change() {
    let (mut sites, ada) = Sites::new(3);
    let [deleted, disabled] = [(); 2].map(|()| new_key(&mut sites.0[LYON], ada).unwrap());
    sites.settle();
    let lyon = &mut sites.0[LYON];
    let (bo, new) = (lyon.add_user("bo"), new_key(lyon, ada).unwrap());
    lyon.change(|plan| keys::delete(plan, ada, &deleted)).unwrap();
    lyon.change(|plan| keys::set_enabled(plan, ada, &disabled, false)).unwrap();
    assert!(sites.hand_over(LYON, PARIS));
    sites.take_over(LYON, PARIS);
    sites.take_over(PARIS, LYON);
    sites.settle();
    for site in &sites.0 {
        assert!(site.sign_in(&bo).is_ok() && works(site, &new), "at {}", site.id);
        assert!(!works(site, &deleted) && !works(site, &disabled), "at {}", site.id);
    }
}

#[test]
fn a_stale_copy_neither_disables_a_key_again_nor_deletes_a_new_one_of_the_same_name() {
    let (mut sites, ada) = Sites::new(3);
    let [enabled, reused] = [(); 2].map(|()| new_key(&mut sites.0[LYON], ada).unwrap());
    sites.0[LYON].change(|plan| keys::set_enabled(plan, ada, &enabled, false)).unwrap();
    sites.0[LYON].change(|plan| keys::delete(plan, ada, &reused)).unwrap();
    sites.settle();
    sites.0[LYON].change(|plan| keys::set_enabled(plan, ada, &enabled, true)).unwrap();
    let key = NewKey { access_key: reused.clone(), sealed_secret: reused.clone().into() };
    sites.0[LYON].run(CreateKey { user: ada, key }).unwrap();
    sites.settle_among(&[LYON, BEIJING]);
    sites.take_over(BEIJING, LYON);
    sites.settle_among(&[BEIJING, PARIS]);
    for key in [enabled, reused] {
        assert!(user_by_key(&sites.0[PARIS].rows, &key).unwrap().unwrap().enabled, "{key}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    /// Each step is an action, a site, and another site or a key.
    #[test]
    fn three_sites_agree_on_the_steward_lose_no_account_and_undo_no_removal(
        steps in prop::collection::vec((0..16, 0..3usize, 0..6usize), 0..40),
    ) {
        let (mut sites, ada) = Sites::new(3);
        let (mut made, mut removed, mut people) = (Vec::new(), BTreeSet::new(), Vec::new());
        made.extend([(); 2].map(|()| new_key(&mut sites.0[LYON], ada).unwrap()));
        sites.settle();
        for (action, site, other) in steps.iter().copied() {
            let key = made[other % made.len()].clone();
            let other = (site + 1 + other % 2) % 3;
            match action {
                0 | 1 => made.extend(new_key(&mut sites.0[site], ada)),
                2 if sites.0[site].change(|plan| keys::delete(plan, ada, &key)).is_ok() => drop(removed.insert(key)),
                3 if sites.0[site].change(|plan| keys::set_enabled(plan, ada, &key, false)).is_ok() => {
                    removed.insert(key);
                }
                4 | 5 if sites.stewards()[site] == sites.0[other].id => sites.take_over(site, other),
                6 if sites.stewards()[site] == sites.0[site].id => drop(sites.hand_over(site, other)),
                7 if sites.stewards()[LYON] == sites.0[LYON].id => {
                    people.push(sites.0[LYON].add_user(&format!("user{}", people.len())));
                }
                8 | 9 => sites.pull_entries(site, other),
                _ => sites.pull_directory(site, other),
            }
            sites.0.iter_mut().for_each(|site| site.now_ms += 1000);
        }
        sites.settle();
        prop_assert_eq!(BTreeSet::from_iter(sites.stewards()).len(), 1);
        for site in &sites.0 {
            for key in &made {
                prop_assert_eq!(works(site, key), !removed.contains(key), "{} at {}", key, site.id);
            }
            prop_assert!(people.iter().all(|person| site.sign_in(person).is_ok()), "a user is lost at {}", site.id);
        }
    }
}

#[test]
fn the_adopting_site_changes_the_links_of_a_lost_one() {
    let (mut sites, _) = Sites::new(3);
    let bo = sites.0[LYON].add_user("bo");
    sites.0[LYON].change(|plan| groups::create(plan, "juno", Some(bo.user), true)).unwrap();
    let (here, link) =
        (sites.0[LYON].person(&bo).into(), NewLink { bucket: "group-juno".into(), ..NewLink::default() });
    let (id, secret) = sites.0[LYON].change(|plan| links::create(plan, &here, &link, Some("old"))).unwrap();
    sites.settle();
    sites.declare_lost(BEIJING, LYON);
    sites.settle_among(&[BEIJING, PARIS]);
    let change = |site: &mut Site| {
        let (caller, password) = (site.person(&bo).into(), PasswordChange::Set("new".to_owned()));
        site.change(|plan| link_changes::change(plan, &caller, &id, Some(90 * 86_400), &password))
    };

    change(&mut sites.0[BEIJING]).unwrap();

    sites.settle_among(&[BEIJING, PARIS]);
    for site in &mut sites.0[BEIJING..] {
        for _ in 0..2 {
            let link = Link::find(&site.accounts(), &secret).unwrap();
            assert_eq!(link.password_hash(&site.accounts()).unwrap().as_deref(), Some("new"));
            site.now_ms += 40 * 86_400_000;
        }
    }
}

#[test]
fn a_hand_over_that_a_takeover_has_undone_is_completed_unless_the_account_was_reopened() {
    for is_reopened in [false, true] {
        let (mut sites, ada) = Sites::new(2);
        let bo = sites.0[LYON].add_user("bo").user;
        sites.settle();
        sites.take_over(BEIJING, LYON);
        let hand_over = |plan: &mut mucura_identity::Plan<'_>| {
            users::hand_over(plan, &users::user(plan, ada)?, &users::user(plan, bo)?)
        };
        assert_eq!(sites.0[LYON].change(hand_over).unwrap().buckets, ["user-ada"]);
        sites.settle();
        if is_reopened {
            suspend(&mut sites.0[BEIJING], ada, None).unwrap();
        }

        for site in &mut sites.0 {
            site.change(|plan| cleanup::page(plan, None, &BTreeSet::new())).unwrap();
        }
        sites.settle();

        for site in &sites.0 {
            assert_eq!(
                bucket(&site.rows, "user-ada").unwrap().unwrap().owner,
                if is_reopened { ada } else { bo }
            );
        }
    }
}
