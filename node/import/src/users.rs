//! Finds the users of this site that the ACLs and policies of a source name.

use std::collections::BTreeMap;

use mucura_metadata::imports::former_user;
use mucura_metadata::{View, user};
use mucura_s3_wire::xml::foreign::ForeignAcl;
use mucura_store::{Fresh, ROOT_USER, StoreError};
use mucura_types::{Acl, Grant, Grantee, UserId};

/// The operator's map comes first, then the imported users. A user who merely has the same name is not the same person.
pub(crate) async fn find_user(
    fresh: &Fresh,
    map: &BTreeMap<String, UserId>,
    id: &str,
) -> Result<Option<UserId>, StoreError> {
    if let Some(user) = map.get(id) {
        return Ok(Some(*user));
    }
    if id.parse() == Ok(ROOT_USER) {
        return Ok(Some(ROOT_USER));
    }
    let id = id.to_owned();
    let read = move |view: &dyn View| match former_user(view, &id)? {
        Some(former) => Ok(user(view, former.user)?.map(|_| former.user)),
        None => Ok(None),
    };
    fresh.scan(read).await
}

/// The ACL as it is stored for something that `owner` owns here, and the grantees that had to be left out.
pub(crate) async fn map_acl(
    fresh: &Fresh,
    map: &BTreeMap<String, UserId>,
    acl: &ForeignAcl,
    owner: UserId,
) -> Result<(Option<Acl>, Vec<String>), StoreError> {
    let (mut grants, mut unknown) = (Vec::new(), Vec::new());
    for (name, permission) in &acl.grants {
        let grantee = match name {
            Some(name) if Some(name) != acl.owner.as_ref() => match Grantee::from_uri(name) {
                Some(group) => Some(group),
                None => find_user(fresh, map, name).await?.map(Grantee::User),
            },
            _ => Some(Grantee::User(owner)),
        };
        match grantee {
            Some(grantee) => grants.push(Grant { grantee, permission: *permission }),
            None => unknown.extend(name.clone()),
        }
    }
    Ok((Some(Acl { grants }).filter(|acl| *acl != Acl::private(owner)), unknown))
}
