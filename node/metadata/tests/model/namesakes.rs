//! Users who got the same name at two sites.

use bytes::Bytes;
use mucura_metadata::{Command, CreateUser, NewKey, Rejection, RenameUser, user_by_key, users};
use mucura_types::{SiteId, UserId};

use crate::sites::{Site, ask_for_directory};

/// Three linked sites, of which each but the first makes a user `anna`, the later ones younger ones.
fn three() -> [Site; 3] {
    let mut sites = [Site::new(2), Site::new(3), Site::new(4)];
    let ids = sites.each_ref().map(|site| site.id);
    for site in &mut sites {
        let own = site.id;
        for other in ids.into_iter().filter(|other| *other != own) {
            site.link(other);
        }
    }
    for (place, site) in sites.iter_mut().enumerate() {
        site.wall += 1000 * place as u64;
        let key = NewKey { access_key: format!("key of {}", site.id), sealed_secret: Bytes::new() };
        let (id, name, email) = (anna(site.id), "anna".to_owned(), String::new());
        site.one(Command::from(CreateUser { id, name, email, key })).unwrap();
    }
    sites
}

fn anna(site: SiteId) -> UserId {
    UserId::new(site, 7)
}

/// `to` hears of the users of `of`.
fn tell(sites: &mut [Site; 3], to: usize, of: usize) {
    for _ in 0..3 {
        let answer = ask_for_directory(&sites[to], &sites[of], 1 << 20);
        sites[to].one(answer).unwrap();
    }
}

fn names(site: &Site) -> Vec<String> {
    users(&site.rows).unwrap().into_values().map(|user| user.name).collect()
}

#[test]
fn the_oldest_of_several_users_keeps_the_name_at_all_sites() {
    for order in [[0, 1, 2], [2, 1, 0], [1, 0, 2], [1, 2, 0]] {
        let mut sites = three();
        for _ in 0..3 {
            for to in order {
                for of in order.into_iter().rev().filter(|of| *of != to) {
                    tell(&mut sites, to, of);
                }
            }
        }
        for site in &sites {
            assert_eq!(names(site), ["anna", "anna--3", "anna--4"], "at {} in order {order:?}", site.id);
            for home in [2, 3, 4].map(SiteId) {
                let key = user_by_key(&site.rows, &format!("key of {home}")).unwrap().unwrap();
                assert_eq!(key.user, anna(home), "access keys go on to mean the same user");
            }
        }
    }
}

#[test]
fn a_user_is_renamed_at_home_and_other_sites_hear_of_it() {
    let mut sites = three();
    tell(&mut sites, 1, 0);
    let rename = |name: &str| Command::from(RenameUser { user: anna(SiteId(3)), name: name.to_owned() });
    assert_eq!(sites[1].one(rename("anna")), Err(Rejection::UserExists));
    sites[1].one(rename("anna.lyon")).unwrap();
    tell(&mut sites, 0, 1);
    assert_eq!(names(&sites[0]), ["anna", "anna.lyon"]);
    assert!(matches!(sites[0].one(rename("other")), Err(Rejection::ManagedElsewhere { .. })));
}
