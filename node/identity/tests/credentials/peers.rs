//! What a linked site can and cannot do by sending entries, and what it is never sent.

use bytes::Bytes;
use mucura_identity::keys::{self, KeyRequest, NamedScope};
use mucura_identity::sessions::{self, NewSession};
use mucura_identity::{AccountError, Denial, admin_keys, groups, users};
use mucura_metadata::accounts::{
    AdminKey, AdminRole, Entry, EntryId, EntryPage, EntryRecord, Generations, Key, KeyForm, Kind, Value,
    entries_after, entries_from, followed_entries, site_subject,
};
use mucura_metadata::{ClosePeer, LinkEnd, SentItem, TakeEntries, directory_page};
use mucura_types::{GroupRole, SiteId, Timestamp, UserId};
use proptest::prelude::*;

use crate::site::{ROOT_KEY, Site, exchange, linked_sites};

fn scoped() -> KeyRequest {
    let part =
        NamedScope { bucket: "user-ada".to_owned(), prefix: "a/".to_owned(), read: true, write: false };
    KeyRequest { scope: vec![part], ..KeyRequest::default() }
}

fn forged_value() -> impl Strategy<Value = Value> {
    let (created, generations) = (Timestamp(1), Generations::new());
    let login = Key {
        label: String::new(),
        form: KeyForm::Login { secret_hash: blake3::hash(b"secret").into() },
        created: Timestamp(u64::MAX),
        expires: None,
        scope: Vec::new(),
        generations: generations.clone(),
        enabled: true,
        is_self_made: true,
    };
    prop::sample::select(vec![
        Value::AdminKey(AdminKey { role: AdminRole::Operator, created, generations: generations.clone() }),
        Value::Member(GroupRole::Manager),
        Value::Mapping(GroupRole::Manager),
        Value::Identity { linked: created },
        Value::Invitation { expires: Timestamp(u64::MAX) },
        Value::Device { generations, expires: Timestamp(u64::MAX), is_collected: false },
        Value::Key(login),
        Value::LocalKey,
        Value::TokenKey { site_key: 9, rebuilt: created },
        Value::Group,
    ])
}

proptest! {
    #[test]
    fn nothing_that_a_peer_sends_grants_a_role(
        forged in prop::collection::vec((forged_value(), 0..4usize, 2..5u16, 0..4usize, any::<u64>()), 1..30),
    ) {
        let ([mut lyon, mut beijing], ada) = linked_sites();
        let eve = beijing.add_user("eve").user;
        let juno = lyon.change(|plan| groups::create(plan, "juno", Some(ada.user), false)).unwrap().id;
        exchange(&mut lyon, &mut beijing);
        let own_entries = |site: &Site| {
            let mut entries = entries_from(&site.rows, None, usize::MAX).unwrap();
            entries.retain(|entry| entry.id.author == site.id);
            entries
        };
        let before = own_entries(&lyon);
        let entries = forged.into_iter().map(|(value, subject, author, name, change)| {
            let subject = [ada.user, juno, eve, site_subject(lyon.id)][subject];
            let name = ["", "password", &eve.to_string(), "FORGED"][name].to_owned();
            let id = EntryId { subject, kind: value.kind(), name, author: SiteId(author) };
            let sealed_secret = Bytes::from([id.purpose(), vec![b'k'; 32]].concat());
            Entry { id, record: EntryRecord { version: u64::MAX, change, value: Some(value), sealed_secret, keep_until: None } }
        });
        let after = followed_entries(&lyon.rows, beijing.id).unwrap().unwrap();
        let page = EntryPage { after, through: after + 1, entries: entries.collect() };
        lyon.run(TakeEntries { from: beijing.id, page }).unwrap();

        let accounts = lyon.accounts();
        prop_assert_eq!(own_entries(&lyon), before);
        prop_assert_eq!(admin_keys::holders(&accounts).unwrap(), []);
        let group = groups::describe(&accounts, &groups::named(&accounts, "juno").unwrap()).unwrap();
        prop_assert_eq!((group.members, group.mappings), (vec![("ada".to_owned(), GroupRole::Manager)], Vec::new()));
        // A peer can make a login key for any user, but such a key manages nothing here.
        if let Ok(forged) = mucura_identity::authenticate::login_key(&accounts, "FORGED.secret") {
            prop_assert!(groups::managed_by(&accounts, &forged, "juno").is_err());
        }
    }
}

#[test]
fn admin_keys_bans_and_the_key_of_browser_sessions_are_never_sent() {
    let ([mut lyon, mut beijing], ada) = linked_sites();
    let cookie = lyon.sign_in(&ada).unwrap();
    let key = lyon
        .change(|plan| admin_keys::grant(plan, &users::user(plan, ada.user)?, AdminRole::Operator))
        .unwrap();
    assert!(admin_keys::signer(&lyon.accounts(), &key.access_key).is_ok());
    lyon.change(|plan| users::set_banned(plan, ada.user, Some("abuse"))).unwrap();
    let sent = entries_after(&lyon.rows, beijing.id, 0, usize::MAX).unwrap().entries;
    assert!(sent.iter().all(|entry| {
        ![Kind::AdminKey, Kind::Ban, Kind::LocalKey, Kind::Invitation].contains(&entry.id.kind)
    }));
    exchange(&mut lyon, &mut beijing);
    assert!(sessions::browser_session(&beijing.accounts(), &cookie).is_err());
    assert!(beijing.sign_in(&ada).is_ok());
    assert!(matches!(
        admin_keys::signer(&lyon.accounts(), &key.access_key),
        Err(AccountError::Denied(Denial::Banned))
    ));
}

#[test]
fn a_token_of_root_is_valid_only_at_its_own_site() {
    let ([lyon, beijing], _) = linked_sites();
    let root = beijing.signer(ROOT_KEY, "root secret", None).unwrap();
    let issued = sessions::issue(&beijing.accounts(), &root, &NewSession::plain(900)).unwrap();
    let signer = |site: &Site| {
        site.signer(&issued.access_key, &issued.secret_key, Some(&issued.token)).map(|root| root.user)
    };
    assert_eq!((signer(&beijing), signer(&lyon)), (Ok(UserId(1)), Err(Denial::InvalidToken)));
}

#[test]
fn a_peer_of_an_older_release_gets_only_keys_without_a_scope_or_an_expiry() {
    let ([mut lyon, beijing], ada) = linked_sites();
    let named = KeyRequest { label: "backup".to_owned(), ..KeyRequest::default() };
    let plain = lyon.change(|plan| keys::create_for(plan, ada.user, &named)).unwrap().access_key;
    for request in [scoped(), KeyRequest { lifetime_s: Some(60), ..KeyRequest::default() }] {
        lyon.change(|plan| keys::create_for(plan, ada.user, &request)).unwrap();
    }
    let person = lyon.person(&ada);
    lyon.change(|plan| keys::create_own(plan, &person, &KeyRequest::default())).unwrap();
    let sent = directory_page(&lyon.rows, beijing.id, None, None, usize::MAX).unwrap().unwrap().items;
    let key = |item: SentItem| {
        if let SentItem::AccessKey { access_key, .. } = item { Some(access_key) } else { None }
    };
    assert_eq!(Vec::from_iter(sent.into_iter().filter_map(key)), [plain]);
}

#[test]
fn ending_a_link_ends_the_keys_and_tokens_of_that_site_at_once() {
    let ([mut lyon, mut beijing], ada) = linked_sites();
    let key = lyon.change(|plan| keys::create_for(plan, ada.user, &scoped())).unwrap();
    exchange(&mut lyon, &mut beijing);
    let caller = beijing.signer(&key.access_key, &key.secret_key, None).unwrap();
    let issued = sessions::issue(&beijing.accounts(), &caller, &NewSession::plain(900)).unwrap();
    let token_at =
        |site: &Site| site.signer(&issued.access_key, &issued.secret_key, Some(&issued.token)).map(drop);
    assert_eq!(token_at(&lyon), Ok(()));
    lyon.run(ClosePeer { site: beijing.id, end: LinkEnd::Forced }).unwrap();
    beijing.run(ClosePeer { site: lyon.id, end: LinkEnd::Forced }).unwrap();
    assert_eq!(token_at(&lyon), Err(Denial::InvalidToken));
    assert_eq!(beijing.signer(&key.access_key, &key.secret_key, None).map(drop), Err(Denial::UnknownKey));
}

#[test]
fn a_third_site_gets_revocations_directly_and_no_secrets_of_users_that_it_does_not_know() {
    let ([mut lyon, mut beijing], ada) = linked_sites();
    let mut geneva = Site::new(4);
    geneva.link(beijing.id);
    beijing.link(geneva.id);
    let key = beijing.change(|plan| keys::create_for(plan, ada.user, &scoped())).unwrap();
    geneva.pull_entries(&mut beijing);
    let entries = entries_from(&geneva.rows, None, usize::MAX).unwrap();
    assert!(entries.iter().all(|entry| entry.id.subject != ada.user));

    geneva.link(lyon.id);
    lyon.link(geneva.id);
    exchange(&mut lyon, &mut beijing);
    exchange(&mut lyon, &mut geneva);
    assert!(geneva.signer(&key.access_key, &key.secret_key, None).is_ok());
    // The home site is unreachable from now on.
    beijing.change(|plan| keys::delete(plan, ada.user, &key.access_key)).unwrap();
    geneva.pull_entries(&mut beijing);
    assert_eq!(geneva.signer(&key.access_key, &key.secret_key, None).map(drop), Err(Denial::UnknownKey));
}

#[test]
fn a_site_manages_the_accounts_of_a_lost_site_and_of_no_other() {
    let ([mut lyon, mut beijing], _) = linked_sites();
    let suspend = |site: &mut Site| {
        site.change(|plan| users::set_suspended(plan, &users::named(plan, "bo")?, Some("left")))
    };
    let (_, invitation) = beijing
        .change(|plan| mucura_identity::identities::invite(plan, "bo", "", &Default::default()))
        .unwrap();
    let bo = beijing
        .change(|plan| mucura_identity::identities::accept_invitation(plan, &invitation.secret, "hash"))
        .unwrap();
    beijing.change(|plan| sessions::publish_console_url(plan, "https://beijing.example")).unwrap();
    exchange(&mut lyon, &mut beijing);
    let refused = suspend(&mut lyon).unwrap_err().to_string();
    assert_eq!(refused, "only the home site site3 accepts this change; sign in at https://beijing.example");
    lyon.run(ClosePeer { site: beijing.id, end: LinkEnd::Lost }).unwrap();
    assert!(lyon.sign_in(&bo).is_ok());
    suspend(&mut lyon).unwrap();
    assert!(matches!(lyon.sign_in(&bo), Err(AccountError::Denied(Denial::Suspended))));
}
