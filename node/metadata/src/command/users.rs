//! Commands about users and access keys.

use bytes::Bytes;
use mucura_types::UserId;
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::decide::users;

commands! {
    pub enum UserCommand {
        CreateUser {
            number: 8, since: 1, reply: UserId,
            stores_data: true,
            decide: |c, cx| users::create(c, cx.stamps, cx.rows),
        }
        DeleteUser {
            number: 9, since: 1, reply: (),
            decide: |c, cx| users::delete(c.user, cx.stamps, cx.rows),
        }
        CreateKey {
            number: 10, since: 1, reply: (),
            stores_data: true,
            decide: |c, cx| users::create_key(c.user, &c.key, cx.stamps, cx.rows),
        }
        DeleteKey {
            number: 11, since: 1, reply: (),
            decide: |c, cx| users::delete_key(&c.access_key, cx.stamps, cx.rows),
        }
        SetKeyEnabled {
            number: 12, since: 1, reply: (),
            decide: |c, cx| users::set_key_enabled(&c.access_key, c.enabled, cx.stamps, cx.rows),
        }
        RenameUser {
            number: 60, since: 1, reply: (),
            decide: |c, cx| users::rename(c.user, &c.name, cx.stamps, cx.rows),
        }
    }
}

/// Makes a user with a first access key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CreateUser {
    /// Drawn at random by the sender; contains the number of the site.
    pub id: UserId,
    pub name: String,
    pub email: String,
    /// The first access key.
    pub key: NewKey,
}

/// Removes a user who owns no buckets, and the user's keys.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeleteUser {
    pub user: UserId,
}

/// Gives a user another access key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CreateKey {
    pub user: UserId,
    pub key: NewKey,
}

/// Removes an access key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeleteKey {
    pub access_key: String,
}

/// Allows or stops the use of an access key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetKeyEnabled {
    pub access_key: String,
    pub enabled: bool,
}

/// Gives a user another name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RenameUser {
    pub user: UserId,
    pub name: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewKey {
    /// The public text of the key, drawn at random by the sender.
    pub access_key: String,
    /// The secret key, sealed by the site key.
    pub sealed_secret: Bytes,
}
