//! The handler of `ExplainAccess`, which says whether S3 would allow a request, and why.

use http::{HeaderMap, HeaderName, HeaderValue};
use mucura_access::policy::{Action, Resource, Verdict};
use mucura_admin_api::calls::policy::{AccessExplained, ExplainAccess, ObjectState, Owner as OwnerAnswer};
use mucura_console::describe;
use mucura_identity::keys::KeyInfo;
use mucura_identity::{ANONYMOUS_NAME, Principal, authenticate};
use mucura_s3::{AccessAnswer, AccessQuestion, ExplainError, ObjectPart};
use mucura_s3_wire::xml::Owner;
use mucura_store::{ROOT_NAME, ROOT_USER};
use mucura_types::PublicAccessBlock;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::users::find_user;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<ExplainAccess>()];

const ARN: &str = "arn:aws:s3:::";

impl Handler for ExplainAccess {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<AccessExplained, AdminError> {
        let user = match self.user.as_str() {
            ANONYMOUS_NAME => None,
            ROOT_NAME => Some(ROOT_USER),
            name if name == ROOT_USER.to_string() => Some(ROOT_USER),
            name => Some(find_user(node, name).await?),
        };
        let (access_key, policy) = (self.access_key.clone(), self.session_policy.clone());
        if (user.is_none() && policy.is_some())
            || (user.is_none_or(|user| user == ROOT_USER) && access_key.is_some())
        {
            return Err(AdminError::invalid(
                "only users have access keys with a scope, and anonymous requests have no session",
            ));
        }
        let suppose = node.accounts.read(move |accounts| {
            let Some(user) = user else { return Ok((None, None, Vec::new(), Vec::new())) };
            let (principal, denial) =
                authenticate::supposed(accounts, user, access_key.as_deref(), policy.as_deref())?;
            let key = access_key
                .as_ref()
                .map(|access_key| KeyInfo::find(accounts, access_key))
                .transpose()?
                .flatten();
            let scope = key.map(|(_, key)| describe::scope(accounts, &key)).transpose()?.unwrap_or_default();
            let groups = describe::groups_of(accounts, &principal)?;
            Ok((Some(principal), denial, groups, scope))
        });
        let (principal, denial, groups, scope) = suppose.await?;
        let question = question(self, principal)?;
        let answer = node.s3.explain(question.clone(), deadline).await?;
        let explained = AccessExplained { groups, scope, ..explained(&question, answer) };
        Ok(match denial {
            Some(denial) => AccessExplained { allowed: false, reason: denial.to_string(), ..explained },
            None => explained,
        })
    }
}

fn question(request: ExplainAccess, principal: Option<Principal>) -> Result<AccessQuestion, AdminError> {
    let action = Action::from_name(&request.action).ok_or_else(|| {
        AdminError::invalid(format!("{:?} is not an action such as s3:GetObject", request.action))
    })?;
    let path = request.resource.strip_prefix(ARN).unwrap_or(&request.resource);
    let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
    let mut headers = HeaderMap::new();
    for (name, value) in request.headers.iter().flatten() {
        let pair = (HeaderName::from_bytes(name.as_bytes()), HeaderValue::from_bytes(value.as_bytes()));
        let (Ok(name), Ok(value)) = pair else {
            return Err(AdminError::invalid(format!(
                "the name or the value of the header {name:?} is invalid"
            )));
        };
        headers.insert(name, value);
    }
    Ok(AccessQuestion {
        principal,
        action,
        bucket: bucket.to_owned(),
        key: (!key.is_empty()).then(|| key.to_owned()),
        source_ip: request.source_ip.map(|ip| ip.to_canonical()),
        secure: request.secure.unwrap_or(false),
        headers,
        prefix: request.prefix,
    })
}

impl From<ExplainError> for AdminError {
    fn from(error: ExplainError) -> Self {
        match error {
            ExplainError::Store(error) => error.into(),
            ExplainError::NoSuchBucket(_) => Self::not_found(error.to_string()),
            ExplainError::Malformed(text) => Self::invalid(text),
        }
    }
}

fn explained(question: &AccessQuestion, answer: AccessAnswer) -> AccessExplained {
    let resource = Resource { bucket: &question.bucket, key: question.key.as_deref() };
    let (object, object_owner) = match answer.object {
        ObjectPart::None => (ObjectState::NotAsked, None),
        ObjectPart::Missing => (ObjectState::Missing, None),
        ObjectPart::OwnedBy(owner) => (ObjectState::Found, Some(owner_answer(owner))),
    };
    let grants = answer.grants.iter();
    let grants = grants.map(|(of, grant)| format!("{of} grants {} to {}", grant.permission, grant.grantee));
    let policy = match &answer.policy {
        None => "none".to_owned(),
        Some(Verdict::Silent) => "says nothing of this".to_owned(),
        Some(Verdict::Allow(by)) => format!("allowed by {by}"),
        Some(Verdict::Deny(by)) => format!("denied by {by}"),
    };
    AccessExplained {
        allowed: answer.decision.allowed,
        reason: answer.decision.reason.to_string(),
        user: owner_answer(answer.user),
        action: question.action.as_str().to_owned(),
        resource: format!("{ARN}{resource}"),
        bucket_owner: owner_answer(answer.bucket_owner),
        object,
        object_owner,
        object_ownership: answer.ownership.as_str().to_owned(),
        public_access_block: settings_that_are_on(answer.block),
        acl_grants: grants.collect(),
        policy,
        groups: Vec::new(),
        scope: Vec::new(),
    }
}

fn owner_answer(owner: Owner) -> OwnerAnswer {
    OwnerAnswer { id: owner.id, name: owner.display_name }
}

fn settings_that_are_on(block: PublicAccessBlock) -> Vec<String> {
    let all = [
        ("BlockPublicAcls", block.block_public_acls),
        ("IgnorePublicAcls", block.ignore_public_acls),
        ("BlockPublicPolicy", block.block_public_policy),
        ("RestrictPublicBuckets", block.restrict_public_buckets),
    ];
    all.into_iter().filter(|(_, on)| *on).map(|(name, _)| name.to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use mucura_admin_api::ErrorCode;

    use super::*;

    fn asking(action: &str, resource: &str, headers: &[(&str, &str)]) -> Result<AccessQuestion, AdminError> {
        let headers: BTreeMap<String, String> =
            headers.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let request = ExplainAccess {
            user: "u".to_owned(),
            action: action.to_owned(),
            resource: resource.to_owned(),
            source_ip: None,
            secure: None,
            headers: Some(headers),
            prefix: None,
            access_key: None,
            session_policy: None,
        };
        question(request, None)
    }

    #[test]
    fn a_resource_is_an_arn_or_a_path() {
        for (resource, bucket, key) in [
            ("arn:aws:s3:::photos/a/b", "photos", Some("a/b")),
            ("photos/a/b", "photos", Some("a/b")),
            ("arn:aws:s3:::photos", "photos", None),
            ("photos/", "photos", None),
            ("photos//a", "photos", Some("/a")),
        ] {
            let question = asking("S3:getobject", resource, &[]).unwrap();
            assert_eq!((question.bucket.as_str(), question.key.as_deref()), (bucket, key), "{resource}");
            assert_eq!(question.action, Action::GetObject);
        }
    }

    #[test]
    fn an_unknown_action_and_a_bad_header_are_refused_by_name() {
        let error = asking("s3:Fly", "b", &[]).unwrap_err();
        assert_eq!(error.refusal().code, ErrorCode::InvalidRequest);
        assert!(error.refusal().message.contains("s3:Fly"));
        assert!(asking("s3:ListBucket", "b", &[("a b", "c")]).is_err());
        assert!(asking("s3:ListBucket", "b", &[("a", "c\nd")]).is_err());
        let question = asking("s3:ListBucket", "b", &[("Referer", "http://a/")]).unwrap();
        assert_eq!(question.headers["referer"], "http://a/");
    }
}
