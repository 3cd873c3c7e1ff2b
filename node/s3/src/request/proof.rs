//! Authenticates a request by whichever proof it has: a signature, a bearer token, a password or a certificate.

use std::sync::Arc;

use http::{Method, Uri};
use mucura_identity::authenticate::Candidate;
use mucura_identity::{AccountError, Denial, Principal};
use mucura_people::ServiceError;
use mucura_s3_wire::auth::{Claim, Plus, Verified, with_plus_as_space};
use mucura_s3_wire::dav::{DirectCredential, is_from_web_page};
use mucura_s3_wire::request::Route;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{Fresh, Names, StoreError};

use crate::errors::Failure;
use crate::forward::ForwardedCaller;
use crate::request::connection::{BrowserUser, ClientChain};
use crate::request::incoming::Incoming;
use crate::request::signer::{Signer, verify};

pub const BASIC_CHALLENGE: &str = "Basic realm=\"Mucura\", charset=\"UTF-8\"";
const BEARER_CHALLENGE: &str = "Bearer realm=\"Mucura\", error=\"invalid_token\"";

pub fn password_challenge() -> Failure {
    Failure::Challenge { error: ErrorCode::Unauthorized.into(), challenge: BASIC_CHALLENGE }
}

/// What a request offers to prove who sent it. Nothing has been verified yet.
pub enum Proof {
    Nothing,
    Signature(Box<Claim>),
    Direct(DirectCredential),
    Certificate(ClientChain),
    /// The console has verified the session already.
    Browser(BrowserUser),
    /// Another site has verified the proof.
    Forwarded(Box<ForwardedCaller>),
}

/// The sender of a request, once the proof has been verified.
#[derive(Default)]
pub struct Authenticated {
    /// `None` for an anonymous request.
    pub signer: Option<Signer>,
    /// What the signature covers, if there is one.
    pub(crate) verified: Option<Verified>,
}

impl Authenticated {
    /// The URI with spaces, if the signature shows that the client meant a `+` in the path as one.
    pub fn respaced(&self, uri: &Uri) -> Option<Uri> {
        self.verified
            .as_ref()
            .filter(|verified| verified.plus == Plus::Space)
            .and_then(|_| with_plus_as_space(uri))
    }
}

impl Proof {
    /// A header or a signature counts before a certificate, which gfal2 sends in any case.
    pub fn of(incoming: &Incoming<'_>) -> Result<Self, S3Error> {
        let (shared, head) = (incoming.shared, &incoming.head);
        if let Some(caller) = incoming.forwarded {
            return Ok(Self::Forwarded(Box::new(caller.clone())));
        }
        if let Some(user) = incoming.user {
            return Ok(Self::Browser(user.clone()));
        }
        // Browsers do not sign the preflight of a signed request.
        if head.method == Method::OPTIONS {
            return Ok(Self::Nothing);
        }
        let unsigned = match DirectCredential::of(head)? {
            Some(_) if !incoming.accepts_passwords() => {
                let message = "Bearer tokens and Basic authentication are accepted only over HTTPS.";
                return Err(S3Error::with_message(ErrorCode::InvalidRequest, message));
            }
            Some(bearer @ DirectCredential::Bearer(_)) => return Ok(Self::Direct(bearer)),
            Some(basic) => Self::Direct(basic),
            None => match Claim::parse(head, shared.expected(), &shared.config.domains)? {
                Some(claim) => {
                    return shared.check_version(claim.form()).map(|()| Self::Signature(Box::new(claim)));
                }
                None => match incoming.chain {
                    Some(chain) => Self::Certificate(chain.clone()),
                    None => return Ok(Self::Nothing),
                },
            },
        };
        if is_from_web_page(head) {
            incoming.sender.stays_anonymous("web pages cannot use passwords or certificates here".to_owned());
            return Ok(Self::Nothing);
        }
        Ok(unsigned)
    }

    /// Verifies the proof. The same read looks up the bucket and the object that the request names, so that
    /// they need no read of their own later.
    pub async fn authenticate(
        self,
        incoming: &Incoming<'_>,
        fresh: &mut Fresh,
        route: Option<&Route>,
    ) -> Result<Authenticated, Failure> {
        let head = &incoming.head;
        let claim = if let Self::Signature(claim) = &self { Some(&**claim) } else { None };
        let reads = matches!(*head.method, Method::GET | Method::HEAD);
        let access_key = claim.map(Claim::access_key);
        incoming.sender.names_key(access_key);
        let names_version = head.uri.query().is_some_and(|query| query.contains("versionId"));
        let names = Names {
            access_key: match &self {
                Self::Direct(DirectCredential::Basic { access_key, .. }) => Some(access_key),
                _ => access_key,
            },
            session_token: claim.and_then(Claim::session_token),
            bucket: route.and_then(|route| route.bucket.as_deref()),
            // A version named by its id is looked up once the id has been parsed.
            key: route.and_then(|route| route.key.as_deref()).filter(|_| reads && !names_version),
        };
        let candidate = fresh.look_up(names).await?;
        let (principal, form, verified) = match self {
            Self::Nothing => (None, None, None),
            Self::Forwarded(caller) => {
                let ForwardedCaller { signer, verified, .. } = *caller;
                incoming.sender.names_key(verified.as_ref().map(|verified| verified.access_key.as_str()));
                return Ok(Authenticated { signer, verified });
            }
            Self::Browser(user) => (Some(Principal::clone(&user.0)), None, None),
            Self::Signature(claim) => {
                let clock = &incoming.shared.runtime.clock;
                let check = |secret: &str| clock.check(|now_ms| claim.clone().verify(secret, now_ms));
                let (principal, verified) = verify(incoming, claim.access_key(), candidate, check)?;
                (Some(principal), Some(claim.form()), Some(verified))
            }
            Self::Direct(credential) => {
                (Some(Box::pin(direct(incoming, fresh, credential, candidate)).await?), None, None)
            }
            Self::Certificate(chain) => (Box::pin(certificate(incoming, fresh, chain)).await?, None, None),
        };
        Ok(Authenticated {
            signer: principal.map(|principal| Signer { principal: Arc::new(principal), form }),
            verified,
        })
    }
}

async fn direct(
    incoming: &Incoming<'_>,
    fresh: &Fresh,
    credential: DirectCredential,
    candidate: Option<Result<Candidate, Denial>>,
) -> Result<Principal, Failure> {
    let accounts = &incoming.shared.accounts;
    let principal = match credential {
        DirectCredential::Bearer(token) => {
            accounts.bearer(fresh, &token).await.map_err(|error| to_failure(error, Some(BEARER_CHALLENGE)))?
        }
        // The key is not noted for the audit log before it is known, as people put passwords into that field.
        DirectCredential::Basic { access_key, secret } => {
            let found = candidate.unwrap_or(Err(Denial::UnknownKey)).and_then(|it| it.with_secret(&secret));
            let principal = found.map_err(|error| match error {
                Denial::UnknownKey => Failure::Challenge {
                    error: S3Error::with_message(
                        ErrorCode::Unauthorized,
                        "The access key or its secret is wrong.",
                    ),
                    challenge: BASIC_CHALLENGE,
                },
                other => to_failure(AccountError::from(other).into(), Some(BASIC_CHALLENGE)),
            })?;
            incoming.sender.names_key(Some(&access_key));
            principal
        }
    };
    accounts.note_use(&principal);
    Ok(principal)
}

/// A holder whom the site does not know stays anonymous, and so can still read public objects.
async fn certificate(
    incoming: &Incoming<'_>,
    fresh: &Fresh,
    chain: ClientChain,
) -> Result<Option<Principal>, Failure> {
    let accounts = &incoming.shared.accounts;
    let holder = accounts.certified(chain.0).await.map_err(|error| to_failure(error, None))?;
    let why_unknown = holder.why_unknown();
    let principal = accounts.principal_of(fresh, holder).await.map_err(|error| to_failure(error, None))?;
    if principal.is_none() {
        incoming.sender.stays_anonymous(why_unknown);
    }
    Ok(principal)
}

/// With a `challenge`, a credential that is not valid gets 401. One of an account that is blocked always gets 403.
pub fn to_failure(error: ServiceError, challenge: Option<&'static str>) -> Failure {
    let code = match error {
        ServiceError::Store(error) => return error.into(),
        ServiceError::Account(AccountError::Internal(_) | AccountError::Metadata(_)) => {
            return StoreError::Internal { detail: error.to_string() }.into();
        }
        ServiceError::Provider { .. }
        | ServiceError::Account(AccountError::NotEnabled | AccountError::NoTokenKey) => {
            ErrorCode::ServiceUnavailable
        }
        ServiceError::Account(AccountError::Invalid(_)) => ErrorCode::InvalidRequest,
        ServiceError::Account(AccountError::Denied(
            Denial::Suspended | Denial::AccountExpired | Denial::Banned | Denial::Lapsed,
        )) => ErrorCode::AccessDenied,
        _ => challenge.map_or(ErrorCode::AccessDenied, |_| ErrorCode::Unauthorized),
    };
    let error = S3Error::with_message(code, format!("The request is denied: {error}."));
    match challenge.filter(|_| code == ErrorCode::Unauthorized) {
        Some(challenge) => Failure::Challenge { error, challenge },
        None => error.into(),
    }
}
