//! Finds out who has signed a request of the admin API: root, or the holder of an admin key or a backup key.

use std::time::Duration;

use http::request::Parts;
use mucura_admin_api::{ErrorCode, Role, SIGNED_FOR};
use mucura_identity::{AccountError, CredentialKind, Denial, ROOT_NAME, admin_keys, backups};
use mucura_metadata::accounts::AdminRole;
use mucura_people::ServiceError;
use mucura_s3_wire::RequestHead;
use mucura_s3_wire::sigv4::{Claim, PayloadMode};
use mucura_store::KeyPair;
use ring::digest::{SHA256, digest};
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::serve::Node;

/// How long a call that only reads waits to learn of revoked admin keys. It must also work without a quorum.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// The person who makes a call.
pub(super) struct Caller {
    pub(super) name: String,
    pub(super) role: Role,
    /// `None` for an operator who has signed in to the console.
    pub(super) keys: Option<KeyPair>,
}

pub(super) fn role_of_key(role: AdminRole) -> Role {
    match role {
        AdminRole::Auditor => Role::Auditor,
        AdminRole::HelpDesk => Role::HelpDesk,
        AdminRole::Operator => Role::Operator,
    }
}

fn refuse(reason: &str) -> AdminError {
    AdminError::new(ErrorCode::AccessDenied, reason)
}

fn claim(parts: &Parts) -> Result<Claim, AdminError> {
    let claim =
        Claim::parse(&RequestHead::from(parts), SIGNED_FOR).map_err(|error| refuse(&error.message))?;
    claim.ok_or_else(|| refuse("the request is not signed"))
}

/// Finds the holder of the access key, and verifies the signature.
pub(super) async fn authenticate(node: &Node, parts: &Parts, body: &[u8]) -> Result<Caller, AdminError> {
    let (access_key, root) = (claim(parts)?.access_key, node.store.root_key().await?);
    let caller = match access_key == root.access_key {
        true => Caller { name: ROOT_NAME.to_owned(), role: Role::Root, keys: Some(root) },
        false => holder(node, access_key).await?,
    };
    let keys = caller.keys.as_ref().ok_or_else(unknown_key)?;
    node.runtime.clock.check(|now_ms| authorise(keys, parts, body, now_ms))?;
    Ok(caller)
}

async fn holder(node: &Node, access_key: String) -> Result<Caller, AdminError> {
    node.store.fresh(Instant::now() + CATCH_UP_TIMEOUT).await.ok();
    let wanted = access_key.clone();
    let (secret_key, principal) =
        match node.store.read_accounts(move |accounts| admin_keys::signer(accounts, &wanted)).await? {
            Err(AccountError::Denied(Denial::UnknownKey)) => return backup_holder(node, access_key).await,
            found => found.map_err(ServiceError::from)?,
        };
    let CredentialKind::AdminKey(role) = principal.credential.kind else { return Err(unknown_key()) };
    Ok(Caller {
        name: principal.name,
        role: role_of_key(role),
        keys: Some(KeyPair { access_key, secret_key }),
    })
}

async fn backup_holder(node: &Node, access_key: String) -> Result<Caller, AdminError> {
    let wanted = access_key.clone();
    let found = node.store.read_accounts(move |accounts| backups::signer(accounts, &wanted)).await??;
    let (name, secret_key) = found.ok_or_else(unknown_key)?;
    Ok(Caller {
        name: format!("backup key {name}"),
        role: Role::Backup,
        keys: Some(KeyPair { access_key, secret_key }),
    })
}

fn unknown_key() -> AdminError {
    refuse(
        "the access key is not the root key of this site, nor an admin key; check the admin URL and the access key",
    )
}

/// Refuses a request unless these keys signed it, body included, at about this time.
fn authorise(keys: &KeyPair, parts: &Parts, body: &[u8], now_ms: u64) -> Result<(), AdminError> {
    let claim = claim(parts)?;
    if claim.access_key != keys.access_key {
        return Err(unknown_key());
    }
    let verified = claim.verify(&keys.secret_key, now_ms).map_err(|error| match error.code {
        mucura_s3_wire::ErrorCode::SignatureDoesNotMatch => {
            refuse("the signature does not match; check the secret key, which for root is in the file root.key of a node")
        }
        _ => refuse(&error.message),
    })?;
    match verified.payload {
        PayloadMode::Signed(expected) if digest(&SHA256, body).as_ref() == expected => Ok(()),
        PayloadMode::Signed(_) => Err(refuse("the body does not match the signature")),
        _ => Err(refuse("the body must be signed")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::{HeaderMap, Method, Request, Uri};
    use mucura_s3_wire::sigv4::{Credentials, sign};

    const NOW: u64 = 1_700_000_000_000;

    fn request(secret: &str, body: &[u8], signed_at: u64) -> Parts {
        let credentials =
            Credentials { access_key: "root".into(), secret_key: secret.into(), session_token: None };
        let uri: Uri = "http://127.0.0.1:9400/admin/v1/CreateUser".parse().unwrap();
        let mut sha256 = [0; 32];
        sha256.copy_from_slice(digest(&SHA256, body).as_ref());
        let mut headers = HeaderMap::new();
        let mode = PayloadMode::Signed(sha256);
        sign(&credentials, SIGNED_FOR, &Method::POST, &uri, &mut headers, mode, signed_at).unwrap();
        let mut request = Request::post(uri).body(()).unwrap();
        *request.headers_mut() = headers;
        request.into_parts().0
    }

    #[test]
    fn only_a_signature_of_the_root_key_over_this_body_and_time_counts() {
        let key = |access_key: &str| KeyPair {
            access_key: access_key.to_owned(),
            secret_key: "right-secret".to_owned(),
        };
        let root = key("root");
        assert_eq!(authorise(&root, &request("right-secret", b"{}", NOW), b"{}", NOW), Ok(()));
        assert!(authorise(&root, &request("wrong-secret", b"{}", NOW), b"{}", NOW).is_err());
        assert!(authorise(&root, &request("right-secret", b"{}", NOW), b"{ }", NOW).is_err());
        assert!(authorise(&root, &request("right-secret", b"{}", NOW - 3_600_000), b"{}", NOW).is_err());
        let unsigned = Request::get("http://127.0.0.1/admin/v1/CreateUser").body(()).unwrap().into_parts().0;
        assert!(authorise(&root, &unsigned, b"", NOW).is_err());
        let other = key("other");
        assert!(authorise(&other, &request("right-secret", b"{}", NOW), b"{}", NOW).is_err());
    }
}
