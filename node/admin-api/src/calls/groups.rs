//! Calls about groups, which own buckets and have members.

use crate::call::{Declaration, call};
use crate::calls::Deleted;
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListGroups>(),
    Declaration::of::<CreateGroup>(),
    Declaration::of::<SetGroupMember>(),
    Declaration::of::<SetGroupMapping>(),
    Declaration::of::<CreateGroupBucket>(),
    Declaration::of::<DeleteGroup>(),
];

choice! {
    /// What a member may do with the buckets of a group.
    pub enum GroupRole {
        /// Lists and reads objects.
        Reader = "reader",
        /// Also writes and deletes objects.
        Writer = "writer",
        /// Also configures the buckets, and manages the members.
        Manager = "manager",
    }
}

object! {
    /// A user who was added to a group by name.
    pub struct GroupMember {
        /// The name of the user.
        pub user: String,
        /// The role of the user in the group.
        pub role: GroupRole,
    }
}

object! {
    /// Gives a role to everybody whom an issuer asserts to be in one of its groups.
    pub struct GroupMapping {
        /// The URL of the issuer.
        pub issuer_url: String,
        /// The group at the issuer, such as `/juno/analysis`.
        pub asserted: String,
        /// The role that its members get.
        pub role: GroupRole,
    }
}

object! {
    /// A group with its members and buckets.
    pub struct Group {
        /// The ID of the group, which ACLs use like that of a user.
        pub id: String,
        /// The name of the group.
        pub name: String,
        /// The name of the site that manages the group.
        pub home: String,
        /// The members that were added by name.
        pub members: Vec<GroupMember>,
        /// The groups of issuers whose members belong to this group.
        pub mappings: Vec<GroupMapping>,
        /// The buckets that the group owns at this site.
        pub buckets: Vec<String>,
    }
}

impl Group {
    pub(crate) fn example() -> Self {
        let (issuer_url, asserted) = ("https://iam.example.org/".to_owned(), "/juno".to_owned());
        Self {
            id: "5f0c81d4e0b7326f".to_owned(),
            name: "juno".to_owned(),
            home: "lyon".to_owned(),
            members: vec![GroupMember { user: "alice".to_owned(), role: GroupRole::Manager }],
            mappings: vec![GroupMapping { issuer_url, asserted, role: GroupRole::Reader }],
            buckets: vec!["group-juno".to_owned()],
        }
    }
}

object! {
    /// A list of groups.
    pub struct Groups {
        /// The groups, by name.
        pub groups: Vec<Group>,
    }
}

object! {
    /// Lists the groups of this site and of linked sites.
    #[serde(deny_unknown_fields)]
    pub struct ListGroups {}
}

call!(ListGroups => Groups, GET, Auditor, {
    (Self {}, Groups { groups: vec![Group::example()] })
});

object! {
    /// Creates a group with a first bucket, `group-NAME`.
    #[serde(deny_unknown_fields)]
    pub struct CreateGroup {
        /// The name of the group, as for `CreateUser`. No user may have it.
        pub name: String,
        /// The name or the ID of the first manager.
        pub manager: Option<String>,
        /// Whether the bucket is replicated to all linked sites; `false` by default.
        #[serde(default)]
        pub replicate: bool,
    }
}

call!(CreateGroup => Group, POST, Operator, {
    (Self { name: "juno".to_owned(), manager: Some("alice".to_owned()), replicate: false }, Group::example())
});

object! {
    /// Adds a member to a group, changes the role of one, or removes one.
    #[serde(deny_unknown_fields)]
    pub struct SetGroupMember {
        /// The name or the ID of the group.
        pub group: String,
        /// The name or the ID of the user.
        pub user: String,
        /// The role in the group; `null` removes the member.
        pub role: Option<GroupRole>,
    }
}

call!(SetGroupMember => Group, POST, Root, {
    (Self { group: "juno".to_owned(), user: "alice".to_owned(), role: Some(GroupRole::Manager) }, Group::example())
});

object! {
    /// Gives the members of a group at an issuer a role in this group, or ends that.
    #[serde(deny_unknown_fields)]
    pub struct SetGroupMapping {
        /// The name or the ID of the group.
        pub group: String,
        /// The name of the issuer, or `vo:NAME` for a VO.
        pub issuer: String,
        /// The group at the issuer, exactly as its tokens name it, or an FQAN of the VO.
        pub asserted: String,
        /// The role in the group; `null` removes the mapping.
        pub role: Option<GroupRole>,
    }
}

call!(SetGroupMapping => Group, POST, Root, {
    let (issuer, asserted) = ("iam".to_owned(), "/juno".to_owned());
    (Self { group: "juno".to_owned(), issuer, asserted, role: Some(GroupRole::Reader) }, Group::example())
});

object! {
    /// Creates another bucket for a group.
    #[serde(deny_unknown_fields)]
    pub struct CreateGroupBucket {
        /// The name or the ID of the group.
        pub group: String,
        /// The name of the new bucket.
        pub bucket: String,
        /// Whether the bucket is replicated to all linked sites; `false` by default.
        #[serde(default)]
        pub replicate: bool,
    }
}

call!(CreateGroupBucket => Group, POST, Operator, {
    (Self { group: "juno".to_owned(), bucket: "group-juno".to_owned(), replicate: false }, Group::example())
});

object! {
    /// Deletes a group that owns no buckets.
    #[serde(deny_unknown_fields)]
    pub struct DeleteGroup {
        /// The name or the ID of the group.
        pub group: String,
    }
}

call!(DeleteGroup => Deleted, POST, Root, {
    (Self { group: "juno".to_owned() }, Deleted { deleted: "5f0c81d4e0b7326f".to_owned() })
});
