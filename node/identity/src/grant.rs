//! Asks the access decision about the trash and about sharing, for the self-service API.
//!
//! Invariant: only this file makes a [`BucketGrant`], and the functions that read the trash or share take one.

use mucura_access::policy::{Policy, for_bucket};
use mucura_access::{Action, BucketFacts, Context, Decision, Intent, Question, Reason, Resource, decide};
use mucura_metadata::{BucketDocument, BucketRecord, bucket_document};
use mucura_types::{Acl, GroupRole, Ownership};

use crate::accounts::Accounts;
use crate::error::{AccountError, Message};
use crate::principal::{Principal, ROOT_USER};
use crate::{authenticate, quotas};

/// A principal with the facts about its request that the conditions of a policy can test.
#[derive(Clone, Debug)]
pub struct Caller {
    pub principal: Principal,
    pub context: Context,
}

impl Caller {
    /// For a call of the admin API that has needed the root key.
    pub fn root(accounts: &Accounts<'_>) -> Self {
        authenticate::root(accounts, "").into()
    }
}

/// A caller about whose connection nothing is known.
impl From<Principal> for Caller {
    fn from(principal: Principal) -> Self {
        Self { context: Context::of(principal.requester()), principal }
    }
}

/// The proof that a caller may do an action with a path of a bucket.
#[derive(Clone, Debug)]
pub(crate) struct BucketGrant {
    caller: Caller,
    has_login: bool,
    name: String,
    bucket: BucketRecord,
    policy: Option<Policy>,
    path: String,
}

impl BucketGrant {
    /// `path` is the key or the folder of the action, or the prefix of a listing.
    pub(crate) fn new(
        accounts: &Accounts<'_>,
        caller: &Caller,
        action: Action,
        (name, path): (&str, &str),
    ) -> Result<Self, AccountError> {
        let grant = Self::unchecked(accounts, caller, action, (name, path))?;
        grant.require(action, path, caller.context.clone())?;
        Ok(grant)
    }

    fn unchecked(
        accounts: &Accounts<'_>,
        caller: &Caller,
        action: Action,
        (name, path): (&str, &str),
    ) -> Result<Self, AccountError> {
        let bucket = match mucura_metadata::bucket(accounts.view, name)? {
            Some(bucket) => bucket,
            None if caller.principal.user == ROOT_USER => quotas::bucket_named(accounts, name)?,
            None if action == Action::ListTrash => return Err(lacks_role(name, GroupRole::Writer)),
            None => return Err(lacks_role(name, GroupRole::Manager)),
        };
        let text = bucket_document(accounts.view, bucket.id, BucketDocument::Policy)?;
        let parse =
            |text: &[u8]| Policy::parse(&for_bucket(std::str::from_utf8(text).ok()?, name).ok()?, name).ok();
        let unreadable = || {
            AccountError::Forbidden(Message::because(
                "OnlyACopy",
                format!("this site cannot evaluate the policy of {name}; use its home site"),
            ))
        };
        let policy = text
            .filter(|_| caller.principal.user != ROOT_USER)
            .map(|text| parse(&text).ok_or_else(unreadable));
        Ok(Self {
            caller: caller.clone(),
            has_login: caller.principal.has_login_at(accounts.site),
            name: name.to_owned(),
            bucket,
            policy: policy.transpose()?,
            path: path.to_owned(),
        })
    }

    pub(crate) fn bucket(&self) -> &BucketRecord {
        &self.bucket
    }

    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    pub(crate) fn caller(&self) -> &Caller {
        &self.caller
    }

    /// Fails unless the same caller may also do this action, in a request with this context.
    pub(crate) fn require(&self, action: Action, path: &str, context: Context) -> Result<(), AccountError> {
        let name = &self.name;
        match self.decide(action, path, context) {
            Decision { allowed: true, .. } => Ok(()),
            Decision { reason: Reason::NeedsRole(role), .. } => Err(lacks_role(name, role)),
            Decision { reason: Reason::NeedsLogin, .. } => Err(AccountError::Forbidden(Message::because(
                "SignInNeeded",
                "this needs a sign-in at this site",
            ))),
            Decision { reason, .. } => Err(AccountError::Forbidden(
                format!("{action} is not allowed for {name}/{path}: {reason}").into(),
            )),
        }
    }

    fn decide(&self, action: Action, path: &str, mut context: Context) -> Decision {
        let (BucketRecord { id, owner, ownership, public_access, .. }, principal) =
            (&self.bucket, &self.caller.principal);
        let key = (action.level() == mucura_access::policy::Level::Object).then_some(path);
        if key.is_none() {
            context.set("s3:prefix", path);
        }
        decide(&Question {
            requester: principal.requester(),
            limits: &principal.limits,
            has_login: self.has_login,
            action,
            intent: Intent::Plain,
            resource: Resource { bucket: &self.name, key },
            bucket: BucketFacts {
                id: *id,
                owner: *owner,
                acl: &Acl::private(*owner),
                ownership: ownership.unwrap_or(Ownership::ObjectWriter),
                block: public_access.unwrap_or_default(),
                policy: self.policy.as_ref(),
            },
            shares: &[],
            object: None,
            upload_initiator: None,
            context: &context,
        })
    }
}

/// A bucket that does not exist gets the same error.
fn lacks_role(name: &str, role: GroupRole) -> AccountError {
    AccountError::Forbidden(Message::because(
        "RoleNeeded",
        format!("there is no bucket {name} that you own, or of whose group you are a {role}"),
    ))
}
