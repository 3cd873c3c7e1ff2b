//! Handlers of the calls about users.

use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::accounts::UserDetails;
use mucura_admin_api::calls::users::{
    CreateUser, DeleteUser, ListUsers, RenameUser, SetUserEmail, User, UserCreated, UserRenamed, Users,
};
use mucura_console::describe;
use mucura_identity::AccountError;
use mucura_identity::names::{self, Bearer};
use mucura_identity::users::{self, check_email};
use mucura_s3_wire::time::iso8601;
use mucura_types::UserId;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListUsers>(),
    Route::to::<CreateUser>(),
    Route::to::<RenameUser>(),
    Route::to::<SetUserEmail>(),
    Route::to::<DeleteUser>(),
];

impl Handler for ListUsers {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Users, AdminError> {
        let mut users = node.store.fresh(deadline).await?.users().await?;
        let overview = node.store.read_accounts(users::overview).await??;
        users.retain(|(id, _)| !overview.groups.contains(id));
        let user = |(id, user): (UserId, mucura_metadata::UserRecord)| User {
            id: id.canonical(node.store.site()).to_string(),
            name: user.name,
            email: user.email,
            created: iso8601(user.created.0),
            state: Some(describe::state(overview.denials.get(&id).copied())),
        };
        Ok(Users { users: users.into_iter().map(user).collect() })
    }
}

impl Handler for CreateUser {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<UserCreated, AdminError> {
        check_name(node, &self.name, None).await?;
        let email = self.email.unwrap_or_default();
        check_email(&email)?;
        let created = node.store.create_user(&self.name, &email, deadline).await?;
        Ok(UserCreated {
            id: created.id.to_string(),
            name: self.name,
            email,
            access_key: created.access_key,
            secret_key: created.secret_key,
        })
    }
}

impl Handler for RenameUser {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<UserRenamed, AdminError> {
        names::check_form(&self.name)?;
        let id = find_user(node, &self.user).await?;
        check_name(node, &self.name, Some(id)).await?;
        node.store.rename_user(id, &self.name, deadline).await?;
        Ok(UserRenamed { id: id.canonical(node.store.site()).to_string(), name: self.name })
    }
}

impl Handler for SetUserEmail {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<UserDetails, AdminError> {
        let id = find_user(node, &self.user).await?;
        node.accounts.change(move |plan| users::set_email(plan, id, self.email.trim())).await?;
        Ok(node.accounts.read(move |accounts| describe::user(accounts, id)).await?)
    }
}

impl Handler for DeleteUser {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Deleted, AdminError> {
        let id = find_user(node, &self.user).await?;
        let elsewhere = node.accounts.read(move |accounts| users::buckets_elsewhere(accounts, id)).await?;
        if let Some((bucket, site)) = elsewhere.first() {
            let text = format!(
                "the user owns the bucket {bucket} at the site {site}: hand it over or delete it there first"
            );
            return Err(AdminError::new(mucura_admin_api::ErrorCode::UserOwnsBuckets, text));
        }
        node.store.delete_user(id, deadline).await?;
        Ok(Deleted { deleted: id.canonical(node.store.site()).to_string() })
    }
}

/// Applies the rules for names to a new user, or to the one with this id. The command itself rejects a name that is taken.
pub(super) async fn check_name(node: &Node, name: &str, id: Option<UserId>) -> Result<(), AdminError> {
    let name = name.to_owned();
    let check = node.accounts.read(move |accounts| {
        match names::check(accounts, &name, Bearer::UserWithoutBucket(id)) {
            Err(AccountError::NameTaken(_)) => Ok(()),
            checked => checked,
        }
    });
    Ok(check.await?)
}

/// Finds a user by name or by id.
pub(super) async fn find_user(node: &Node, user: &str) -> Result<UserId, AdminError> {
    let user = user.to_owned();
    Ok(node.accounts.read(move |accounts| users::named(accounts, &user)).await?.id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_no_capitals_and_is_no_id() {
        for name in ["alice", "a.b-c_d@e", "0"] {
            assert!(names::check_form(name).is_ok(), "{name}");
        }
        for name in ["", "Alice", "a/b", "a b", "0123456789abcdef", &"a".repeat(65)] {
            assert!(names::check_form(name).is_err(), "{name}");
        }
    }
}
