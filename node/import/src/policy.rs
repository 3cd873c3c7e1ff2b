//! Rewrites the bucket policy of a source for the users and the bucket of this site, without changing what it permits.

use std::collections::{BTreeMap, BTreeSet};

use mucura_access::policy::{Policy, for_bucket, rename_foreign_principals};
use mucura_store::{Fresh, StoreError};
use mucura_types::UserId;

use crate::error::ImportError;
use crate::pass::Pass;
use crate::users::find_user;

fn unusable(reason: impl std::fmt::Display) -> ImportError {
    ImportError::refused(format_args!("{reason}. Correct it, or use --skip-policy"))
}

impl Pass {
    /// The policy as it is stored here.
    pub(crate) async fn convert_policy(&self, text: &str) -> Result<String, ImportError> {
        let text = self.with_local_users(text).await?;
        // Ceph accepts statements about other buckets, and ignores them. Renaming their bucket would put them in force.
        let source = self.source_bucket();
        if for_bucket(&text, source).map_err(|error| unusable(error.message))? != text {
            return Err(unusable(format_args!("it names a bucket other than {source}")));
        }
        let text = for_bucket(&text, &self.name).map_err(|error| unusable(error.message))?;
        Policy::parse_new(&text, &self.name).map_err(|error| unusable(error.message))?;
        Ok(text)
    }

    /// Fails for an unknown principal, which would silently drop out of a `Deny`.
    async fn with_local_users(&self, text: &str) -> Result<String, ImportError> {
        let mut principals = BTreeSet::new();
        let collect = |name: &str| {
            principals.insert(name.to_owned());
            None
        };
        rename_foreign_principals(text, collect).map_err(|error| unusable(error.message))?;
        let (fresh, mut users, mut unknown) = (self.fresh().await?, BTreeMap::new(), Vec::new());
        for name in principals {
            match self.find_principal(&fresh, &name).await? {
                Some(user) => drop(users.insert(name, user)),
                None => unknown.push(name),
            }
        }
        if !unknown.is_empty() {
            let names = unknown.join(", ");
            return Err(ImportError::refused(format_args!(
                "it names unknown users: {names}. Import them, or use --map or --skip-policy"
            )));
        }
        rename_foreign_principals(text, |name| users.get(name).map(ToString::to_string))
            .map_err(|error| unusable(error.message))
    }

    async fn find_principal(&self, fresh: &Fresh, name: &str) -> Result<Option<UserId>, StoreError> {
        let find = |id| find_user(fresh, &self.config.users, id);
        match (find(name).await?, name.split_once('$')) {
            // An ARN may name one user twice: by id as the account, and by name.
            (None, Some((account, user))) => {
                let account = find(account).await?;
                Ok(find(user).await?.filter(|user| Some(*user) == account))
            }
            (found, _) => Ok(found),
        }
    }
}
