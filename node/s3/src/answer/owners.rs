//! Users as answers show them: by id and display name.

use std::collections::{BTreeMap, BTreeSet};

use mucura_identity::ANONYMOUS_NAME;
use mucura_s3_wire::acl::access_control_policy;
use mucura_s3_wire::xml::Owner;
use mucura_store::{ANONYMOUS_USER, Fresh, ROOT_NAME, ROOT_USER, StoreError};
use mucura_types::{Acl, Grantee, UserId};

use crate::errors::Failure;
use crate::request::call::Call;

/// The display names of the users of a page.
pub(crate) struct Owners(BTreeMap<UserId, Owner>);

impl Owners {
    pub(crate) fn of(&self, user: UserId) -> Owner {
        let without_name = || Owner { id: user.to_string(), display_name: String::new() };
        self.0.get(&user).cloned().unwrap_or_else(without_name)
    }
}

/// A user by id and name, for operators.
pub(crate) async fn owner_by_name(fresh: &Fresh, user: UserId) -> Result<Owner, StoreError> {
    let display_name = match user {
        ROOT_USER => ROOT_NAME.to_owned(),
        ANONYMOUS_USER => ANONYMOUS_NAME.to_owned(),
        user => fresh.user(user).await?.map(|record| record.name).unwrap_or_default(),
    };
    Ok(Owner { id: user.to_string(), display_name })
}

impl Call<'_> {
    /// Whether the caller may learn who the users of the site are.
    pub(crate) fn may_know_users(&self) -> bool {
        self.user != ANONYMOUS_USER && (self.user == ROOT_USER || self.shared.config.user_directory)
    }

    /// A user as the caller may see them: if the caller may not know the name, it is empty. The visitor of a link sees
    /// everybody as anonymous.
    pub(crate) async fn owner(&self, user: UserId) -> Result<Owner, Failure> {
        let user = if self.is_link_visitor() { ANONYMOUS_USER } else { user };
        let is_no_person = matches!(user, ROOT_USER | ANONYMOUS_USER);
        if user == self.user
            || self.requester().role_in(user).is_some()
            || is_no_person
            || self.may_know_users()
        {
            return self.named_owner(user).await;
        }
        Ok(Owner { id: self.canonical(user).to_string(), display_name: String::new() })
    }

    /// The owner with the name, whoever asks.
    pub async fn named_owner(&self, user: UserId) -> Result<Owner, Failure> {
        Ok(Owner { id: self.canonical(user).to_string(), ..owner_by_name(&self.fresh, user).await? })
    }

    /// The id by which S3 clients know a user.
    pub(crate) fn canonical(&self, user: UserId) -> UserId {
        user.canonical(self.store().site())
    }

    /// Looks up each of the users once.
    pub(crate) async fn owners(&self, users: impl Iterator<Item = UserId>) -> Result<Owners, Failure> {
        let mut owners = BTreeMap::new();
        for user in users.collect::<BTreeSet<_>>() {
            owners.insert(user, self.owner(user).await?);
        }
        Ok(Owners(owners))
    }

    /// The document of an access control list, with the names of its grantees.
    pub(crate) async fn acl_document(&self, owner: UserId, acl: &Acl) -> Result<String, Failure> {
        let users = acl.grants.iter().filter_map(|grant| match grant.grantee {
            Grantee::User(user) => Some(user),
            _ => None,
        });
        let users = self.owners(users).await?;
        let site = self.store().site();
        let name_of =
            |user: UserId| Some(users.of(user.internal(site)).display_name).filter(|name| !name.is_empty());
        let shown = acl.clone().with_users(|user| user.canonical(site));
        Ok(access_control_policy(&self.owner(owner).await?, &shown, name_of))
    }
}
