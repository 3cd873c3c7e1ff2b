//! Handlers of the calls about users.

use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::users::{
    CreateUser, DeleteUser, ListUsers, RenameUser, User, UserCreated, UserRenamed, Users,
};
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
    Route::to::<DeleteUser>(),
];

const EMAIL_BYTES_MAX: usize = 128;

impl Handler for ListUsers {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Users, AdminError> {
        let users = node.store.fresh(deadline).await?.users().await?;
        let user = |(id, user): (UserId, mucura_metadata::UserRecord)| User {
            id: id.to_string(),
            name: user.name,
            email: user.email,
            created: iso8601(user.created.0),
        };
        Ok(Users { users: users.into_iter().map(user).collect() })
    }
}

impl Handler for CreateUser {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<UserCreated, AdminError> {
        check_name(&self.name)?;
        let email = self.email.unwrap_or_default();
        if email.len() > EMAIL_BYTES_MAX || email.chars().any(char::is_control) {
            let rule = format!(
                "an email address must have at most {EMAIL_BYTES_MAX} bytes, and no control characters"
            );
            return Err(AdminError::invalid(rule));
        }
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
        check_name(&self.name)?;
        let id = find_user(node, &self.user, deadline).await?;
        node.store.rename_user(id, &self.name, deadline).await?;
        Ok(UserRenamed { id: id.to_string(), name: self.name })
    }
}

impl Handler for DeleteUser {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Deleted, AdminError> {
        let id = find_user(node, &self.user, deadline).await?;
        node.store.delete_user(id, deadline).await?;
        Ok(Deleted { deleted: id.to_string() })
    }
}

/// Finds a user by name or by id.
pub(super) async fn find_user(node: &Node, user: &str, deadline: Instant) -> Result<UserId, AdminError> {
    let users = node.store.fresh(deadline).await?.users().await?;
    let found = users.iter().find(|(id, record)| record.name == user || id.to_string() == user);
    found.map(|(id, _)| *id).ok_or_else(|| {
        AdminError::not_found(format!("there is no user {user}; `mucuractl user list` lists the users"))
    })
}

/// Refuses capitals, so that no two names differ only in them, and names that look like a user id, as such a
/// name could mean two users.
fn check_name(name: &str) -> Result<(), AdminError> {
    let plain =
        |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || matches!(b, b'-' | b'_' | b'.' | b'@');
    let fits = (1..=64).contains(&name.len()) && name.bytes().all(plain);
    if !fits || name.parse::<UserId>().is_ok() {
        let rule = "a user name must have 1 to 64 lower-case letters, digits and - _ . @, and must not look like a user ID";
        return Err(AdminError::invalid(rule));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_no_capitals_and_is_no_id() {
        for name in ["alice", "a.b-c_d@e", "0"] {
            assert_eq!(check_name(name), Ok(()), "{name}");
        }
        for name in ["", "Alice", "a/b", "a b", "0123456789abcdef", &"a".repeat(65)] {
            assert!(check_name(name).is_err(), "{name}");
        }
    }
}
