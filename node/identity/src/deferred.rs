//! Stores a caller's credential for work that outlasts the request, such as the rename of a large folder.
//! A forwarded request names its caller in the same way.

use mucura_types::{SiteId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::accounts::Accounts;
use crate::authenticate::of_contents;
use crate::error::{AccountError, Denial};
use crate::principal::{CredentialKind, Principal, ROOT_USER};
use crate::sessions::Token;

/// A credential without its secret. Nothing signs it, so it may come only from the site's own metadata or a linked site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeferredCredential {
    site: SiteId,
    token: Token,
}

impl DeferredCredential {
    /// The work may finish after a token or a sign-in has expired, because it began in time.
    pub fn of(caller: &Principal) -> Self {
        let credential = caller.credential.clone();
        let token = Token {
            user: caller.user,
            parent: credential.parent,
            issued: credential.issued,
            expires: Timestamp(u64::MAX),
            generations: credential.generations,
            session_name: credential.session_name,
            policies: credential.policies,
            asserted: credential.asserted,
            id: [0; 12],
        };
        Self { site: credential.site, token }
    }

    /// The caller with the present groups and limits; `None` if the credential or the account was revoked since.
    pub fn principal(self, accounts: &Accounts<'_>) -> Result<Option<Principal>, AccountError> {
        self.principal_as(accounts, CredentialKind::SessionToken)
    }

    /// As [`Self::principal`], for work that only a person who is signed in can begin.
    pub fn person(self, accounts: &Accounts<'_>) -> Result<Option<Principal>, AccountError> {
        self.principal_as(accounts, CredentialKind::LoginKey)
    }

    /// The caller of a request that a linked site has forwarded. If `is_person`, that site's sign-in counts here.
    pub fn forwarded(self, accounts: &Accounts<'_>, is_person: bool) -> Result<Principal, AccountError> {
        let found = match self.token.user {
            ROOT_USER => None,
            _ if is_person => self.person(accounts)?,
            _ => self.principal(accounts)?,
        };
        let mut caller = found.ok_or(Denial::TokenRevoked)?;
        if is_person {
            caller.credential.site = accounts.site;
        }
        Ok(caller)
    }

    fn principal_as(
        self,
        accounts: &Accounts<'_>,
        kind: CredentialKind,
    ) -> Result<Option<Principal>, AccountError> {
        match of_contents(accounts, (self.site, self.token), kind) {
            Ok((principal, None)) => Ok(Some(principal)),
            Ok((_, Some(_))) | Err(AccountError::Denied(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}
