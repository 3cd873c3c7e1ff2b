//! The values of a request's condition keys, for conditions and policy variables.

use std::collections::BTreeMap;

use crate::policy::Requester;
use crate::policy::key::ConditionKey;

/// The `aws:userid` of anonymous requests.
pub(super) const ANONYMOUS_ID: &str = "anonymous";

/// The values of a request's condition keys. The caller sets every key for which it knows a value. Most
/// conditions on any other key do not hold.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Context {
    values: BTreeMap<ConditionKey, Vec<String>>,
}

impl Context {
    /// The keys that follow from the requester: `aws:username`, `aws:userid`, `aws:PrincipalType`,
    /// `aws:PrincipalAccount`, `aws:PrincipalArn`, `aws:PrincipalIsAWSService`.
    pub fn of(requester: Requester<'_>) -> Self {
        let mut context = Self::default();
        let mut set = |key: &str, value: &str| context.set(key, value);
        match requester {
            Requester::Anonymous => {
                set("aws:PrincipalType", "Anonymous");
                set("aws:userid", ANONYMOUS_ID);
            }
            Requester::User { id, name, .. } => {
                set("aws:PrincipalType", "User");
                let id = id.to_string();
                set("aws:PrincipalAccount", &id);
                set("aws:PrincipalArn", &format!("arn:aws:iam:::user/{name}"));
                set("aws:userid", &id);
                set("aws:username", name);
            }
            Requester::Service(name) => {
                set("aws:PrincipalServiceName", name);
            }
            Requester::Visitor => {
                set("aws:PrincipalType", "Link");
                set("aws:userid", "link");
            }
            Requester::Operator => {}
        }
        let service = matches!(requester, Requester::Service(_));
        set("aws:PrincipalIsAWSService", if service { "true" } else { "false" });
        set("aws:ViaAWSService", "false");
        context
    }

    /// The context that the same request would have if `other` had sent it.
    #[must_use]
    pub(crate) fn sent_by(&self, other: Requester<'_>) -> Self {
        let mut context = self.clone();
        context.values.extend(Self::of(other).values);
        context
    }

    /// Sets the only value of a key, such as `s3:prefix`. The name may be in upper or lower case, except for
    /// the key of a tag in it.
    pub fn set(&mut self, key: &str, value: impl Into<String>) {
        self.values.insert(ConditionKey::new(key), vec![value.into()]);
    }

    /// Adds a value to a key that can have several, such as `s3:RequestObjectTagKeys`.
    pub fn push(&mut self, key: &str, value: impl Into<String>) {
        self.values.entry(ConditionKey::new(key)).or_default().push(value.into());
    }

    /// The values of a key; empty if the request does not have it.
    pub fn get(&self, key: &str) -> &[String] {
        self.values_of(&ConditionKey::new(key))
    }

    /// The names of all keys that have a value.
    #[cfg(test)]
    pub(crate) fn keys(&self) -> impl Iterator<Item = &str> {
        self.values.keys().map(ConditionKey::as_str)
    }

    pub(super) fn values_of(&self, key: &ConditionKey) -> &[String] {
        self.values.get(key).map_or(&[], Vec::as_slice)
    }

    /// The value of a policy variable. `None` unless its condition key has exactly one value.
    pub(super) fn variable(&self, key: &ConditionKey) -> Option<&str> {
        match self.values_of(key) {
            [value] => Some(value),
            _ => None,
        }
    }
}
