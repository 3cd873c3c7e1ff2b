//! Calls about the state and the identities of accounts.

use crate::call::{Declaration, call};
use crate::calls::groups::GroupRole;
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<GetUser>(),
    Declaration::of::<InviteUser>(),
    Declaration::of::<ResetPassword>(),
    Declaration::of::<SuspendUser>(),
    Declaration::of::<SetUserLifetime>(),
    Declaration::of::<BanUser>(),
    Declaration::of::<RevokeCredentials>(),
    Declaration::of::<LinkIdentity>(),
    Declaration::of::<UnlinkIdentity>(),
    Declaration::of::<HandOverUser>(),
];

choice! {
    /// Whether the credentials of a user are accepted.
    pub enum AccountState {
        /// The credentials are accepted.
        Active = "active",
        /// An operator of the home site has suspended the account.
        Suspended = "suspended",
        /// The account has reached its expiry.
        Expired = "expired",
        /// An operator has banned the user at this site.
        Banned = "banned",
        /// The user has not signed in through an issuer for 400 days. The next sign-in ends this state.
        Lapsed = "lapsed",
    }
}

object! {
    /// The role of a user in one group.
    pub struct UserGroup {
        /// The name of the group.
        pub group: String,
        /// The ID of the group, by which an ACL names it.
        pub id: String,
        /// The highest role that the user has in it.
        pub role: GroupRole,
    }
}

object! {
    /// An account with its identities, groups and buckets.
    pub struct UserDetails {
        /// The ID of the user, 16 hexadecimal digits.
        pub id: String,
        /// The name of the user.
        pub name: String,
        /// The email address of the user; empty if none is known.
        pub email: String,
        /// The name of the site that manages the account.
        pub home: String,
        /// Whether the credentials of the user are accepted at this site.
        pub state: AccountState,
        /// Why the user is suspended or banned; otherwise `null`.
        pub reason: Option<String>,
        /// When the account expires; `null` if it never does.
        pub expires: Option<String>,
        /// When the user last signed in with a browser, at any site; `null` if never.
        pub last_sign_in: Option<String>,
        /// Each is `password`, or `oidc` followed by the URL of an issuer and the subject.
        pub identities: Vec<String>,
        /// The groups of the user, including those that an issuer has asserted.
        pub groups: Vec<UserGroup>,
        /// The buckets that the user owns at this site.
        pub buckets: Vec<String>,
    }
}

impl UserDetails {
    pub(crate) fn example() -> Self {
        Self {
            id: "5f0c2a9be1774d36".to_owned(),
            name: "alice".to_owned(),
            email: "alice@example.org".to_owned(),
            home: "lyon".to_owned(),
            state: AccountState::Active,
            reason: None,
            expires: Some("2028-03-01T12:00:00.000Z".to_owned()),
            last_sign_in: Some("2027-03-01T12:00:00.000Z".to_owned()),
            identities: vec!["oidc https://iam.example.org/ 73f16d93".to_owned()],
            groups: vec![UserGroup {
                group: "juno".to_owned(),
                id: "5f5f00000000002b".to_owned(),
                role: GroupRole::Writer,
            }],
            buckets: vec!["user-alice".to_owned()],
        }
    }
}

object! {
    /// Returns the state, identities, groups and buckets of a user.
    #[serde(deny_unknown_fields)]
    pub struct GetUser {
        /// The name or the ID of the user.
        pub user: String,
    }
}

call!(GetUser => UserDetails, POST, Auditor, {
    (Self { user: "alice".to_owned() }, UserDetails::example())
});

object! {
    /// An invitation to choose a password.
    pub struct UserInvited {
        /// The ID of the user, 16 hexadecimal digits.
        pub id: String,
        /// The name of the user.
        pub name: String,
        /// The personal bucket that was created; `null` for an existing user.
        pub bucket: Option<String>,
        /// The link for the user. It works once, and no later response contains it.
        pub url: String,
        /// When the link expires.
        pub expires: String,
        /// Whether the mail server has accepted a mail with the link.
        pub mailed: bool,
        /// Why the mail server has not accepted the mail; `null` if it has, or if there was none to send.
        #[serde(default)]
        pub mail_failure: Option<String>,
    }
}

fn invited(bucket: Option<&str>) -> UserInvited {
    UserInvited {
        id: "5f0c2a9be1774d36".to_owned(),
        name: "alice".to_owned(),
        bucket: bucket.map(str::to_owned),
        url: "https://console.example.org/invitation/the-secret".to_owned(),
        expires: "2027-03-08T12:00:00.000Z".to_owned(),
        mailed: true,
        mail_failure: None,
    }
}

object! {
    /// Creates a user with a personal bucket, and a link with which the user chooses a password.
    #[serde(deny_unknown_fields)]
    pub struct InviteUser {
        /// The name of the user, as for `CreateUser`.
        pub name: String,
        /// The address to which the link is sent, if the site sends mail.
        pub email: Option<String>,
        /// Seconds after which the account expires. By default it never does.
        pub lifetime_s: Option<u64>,
        /// Whether the bucket is replicated to all linked sites; `false` by default.
        #[serde(default)]
        pub replicate: bool,
    }
}

call!(InviteUser => UserInvited, POST, Operator, {
    let (name, email) = ("alice".to_owned(), Some("alice@example.org".to_owned()));
    (Self { name, email, lifetime_s: Some(31_536_000), replicate: false }, invited(Some("user-alice")))
});

object! {
    /// Creates a link with which an existing user chooses a first or a new password.
    #[serde(deny_unknown_fields)]
    pub struct ResetPassword {
        /// The name or the ID of the user.
        pub user: String,
    }
}

call!(ResetPassword => UserInvited, POST, Root, {
    (Self { user: "alice".to_owned() }, invited(None))
});

object! {
    /// Suspends an account at all sites, or resumes it. Only the home site of the user accepts this call.
    #[serde(deny_unknown_fields)]
    pub struct SuspendUser {
        /// The name or the ID of the user.
        pub user: String,
        /// `true` suspends the account, and `false` resumes it.
        pub suspended: bool,
        /// A note for other operators.
        pub reason: Option<String>,
    }
}

call!(SuspendUser => UserDetails, POST, Operator, {
    (Self { user: "alice".to_owned(), suspended: false, reason: None }, UserDetails::example())
});

object! {
    /// Sets when an account expires. Only the home site of the user accepts this call.
    #[serde(deny_unknown_fields)]
    pub struct SetUserLifetime {
        /// The name or the ID of the user.
        pub user: String,
        /// Seconds from now; `null` if the account is never to expire.
        pub lifetime_s: Option<u64>,
    }
}

call!(SetUserLifetime => UserDetails, POST, Operator, {
    (Self { user: "alice".to_owned(), lifetime_s: Some(31_536_000) }, UserDetails::example())
});

object! {
    /// Bans a user of any site at this site alone, or lifts the ban.
    #[serde(deny_unknown_fields)]
    pub struct BanUser {
        /// The name or the ID of the user.
        pub user: String,
        /// `true` bans the user, and `false` lifts the ban.
        pub banned: bool,
        /// A note for other operators.
        pub reason: Option<String>,
    }
}

call!(BanUser => UserDetails, POST, Operator, {
    (Self { user: "alice".to_owned(), banned: false, reason: None }, UserDetails::example())
});

object! {
    /// Revokes all keys, tokens and sessions of a user, at all sites. The user can still sign in.
    #[serde(deny_unknown_fields)]
    pub struct RevokeCredentials {
        /// The name or the ID of the user.
        pub user: String,
    }
}

call!(RevokeCredentials => UserDetails, POST, Operator, {
    (Self { user: "alice".to_owned() }, UserDetails::example())
});

object! {
    /// Lets the subject of an issuer sign in as an existing user.
    #[serde(deny_unknown_fields)]
    pub struct LinkIdentity {
        /// The name or the ID of the user.
        pub user: String,
        /// The name of the issuer, or `x509` for a certificate.
        pub issuer: String,
        /// The claim `sub` of the person at the issuer, or the subject of the certificate.
        pub subject: String,
    }
}

call!(LinkIdentity => UserDetails, POST, Root, {
    (Self { user: "alice".to_owned(), issuer: "iam".to_owned(), subject: "73f16d93".to_owned() }, UserDetails::example())
});

object! {
    /// Removes an identity of a user. The sessions and tokens that came from it end.
    #[serde(deny_unknown_fields)]
    pub struct UnlinkIdentity {
        /// The name or the ID of the user.
        pub user: String,
        /// The identity, as `GetUser` returns it.
        pub identity: String,
    }
}

call!(UnlinkIdentity => UserDetails, POST, Root, {
    (Self { user: "alice".to_owned(), identity: "password".to_owned() }, UserDetails::example())
});

object! {
    /// What the departure of a user changes.
    pub struct HandedOver {
        /// The buckets that get the new owner. Their ACLs are disabled.
        pub buckets: Vec<String>,
        /// The buckets that stay with the user until the operator of their site hands them over, each as `BUCKET at SITE`.
        #[serde(default)]
        pub elsewhere: Vec<String>,
        /// How many identities are removed.
        pub identities: usize,
        /// How many keys are revoked.
        pub keys: usize,
        /// How many shares and links end.
        #[serde(default)]
        pub shares: usize,
        /// The bytes that count towards the quota of the new owner afterwards.
        #[serde(default)]
        pub bytes: u64,
        /// The percentage of its quota that the new owner then uses at this site; `null` without a quota. From 100 on,
        /// its uploads fail.
        #[serde(default)]
        pub quota_percent: Option<u64>,
    }
}

object! {
    /// Gives the buckets of a user who leaves to another user or a group. The account loses its identities,
    /// keys and memberships, and stays suspended.
    #[serde(deny_unknown_fields)]
    pub struct HandOverUser {
        /// The name or the ID of the user.
        pub user: String,
        /// The name or the ID of the new owner.
        pub to: String,
        /// Whether only to return what would change; `false` by default.
        #[serde(default)]
        pub dry_run: bool,
    }
}

call!(HandOverUser => HandedOver, POST, Root, {
    let handed = HandedOver {
        buckets: vec!["user-alice".to_owned()],
        elsewhere: Vec::new(),
        identities: 1,
        keys: 2,
        shares: 3,
        bytes: 40_000_000_000,
        quota_percent: Some(62),
    };
    (Self { user: "alice".to_owned(), to: "juno".to_owned(), dry_run: true }, handed)
});
