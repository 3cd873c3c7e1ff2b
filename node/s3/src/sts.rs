//! Serves the Security Token Service on the S3 port, where SDKs send it when they have one endpoint URL.

use bytes::BytesMut;
use mucura_identity::jwt::JwtError;
use mucura_identity::sessions::NewSession;
use mucura_identity::{AccountError, CredentialKind, Principal};
use mucura_people::ServiceError;
use mucura_s3_wire::RequestHead;
use mucura_s3_wire::dav::is_from_web_page;
use mucura_s3_wire::request::Route;
use mucura_s3_wire::sts::{
    self, Action, BODY_BYTES_MAX, Caller, Parameters, Session, StsCode, StsError, StsRequest,
};
use mucura_store::{Names, StoreError};

use crate::answer::Answer;
use crate::body::payload::Payload;
use crate::request::account::Account;
use crate::request::incoming::Incoming;
use crate::request::signer::verify;
use crate::service::note_operation;

/// Whether the request is one of STS. With a bucket in the host name it is always one of S3.
pub(crate) fn is_sts(head: &RequestHead<'_>, route: Option<&Route>) -> bool {
    route.is_none_or(|route| route.bucket.is_none()) && sts::is_sts(head)
}

pub(crate) async fn serve(incoming: &Incoming<'_>, payload: &mut Payload, account: &mut Account) -> Answer {
    let (result, as_json) = match read(incoming, payload).await {
        Ok((action, parameters, body)) => {
            note_operation(account, action.as_str(), None);
            (perform(incoming, action, &parameters, &body).await, sts::wants_json(&incoming.head, action))
        }
        Err(error) => (Err(error), false),
    };
    let content_type = if as_json { "application/json" } else { "application/xml" };
    match result {
        Ok(text) => Answer::typed(content_type, text).with(http::header::CACHE_CONTROL, "no-store"),
        Err(error) => {
            tracing::debug!(code = error.code.as_str(), message = error.message, "refuse");
            let text = if as_json { error.to_json() } else { error.to_xml(incoming.request_id) };
            Answer {
                status: error.code.status(),
                error: Some(error.code.as_str()),
                ..Answer::typed(content_type, text)
            }
        }
    }
}

async fn perform(
    incoming: &Incoming<'_>,
    action: Action,
    parameters: &Parameters,
    body: &[u8],
) -> Result<String, StsError> {
    let accounts = &incoming.shared.accounts;
    let (caller, session, web_identity) = match parameters.request()? {
        StsRequest::GetCallerIdentity => {
            let principal = authenticate(incoming, body).await?;
            return Ok(sts::caller_identity(
                caller(&principal, &principal.credential.session_name),
                incoming.request_id,
            ));
        }
        StsRequest::GetSessionToken(session) | StsRequest::AssumeRole(session) => {
            (authenticate(incoming, body).await?, session, None)
        }
        StsRequest::AssumeRoleWithCertificate(session) => {
            NewSession::of(session.clone(), None)?;
            (holder_of_certificate(incoming).await?, session, None)
        }
        StsRequest::AssumeRoleWithWebIdentity { session, token } => {
            // A wrong policy must fail before a new user is enrolled.
            NewSession::of(session.clone(), None)?;
            let (principal, issuer, subject) = accounts.web_identity(&token).await.map_err(to_sts)?;
            incoming.sender.is(&principal);
            (principal, session, Some((issuer, subject)))
        }
    };
    if action == Action::GetSessionToken && caller.credential.kind == CredentialKind::SessionToken {
        return Err(StsError::new(
            StsCode::AccessDenied,
            "Cannot call GetSessionToken with session credentials.",
        ));
    }
    let session_name = session.name.clone();
    let issued = accounts.issue(&caller, NewSession::of(session, Some(&caller))?).await.map_err(to_sts)?;
    let session = Session {
        caller: self::caller(&caller, &session_name),
        access_key: &issued.access_key,
        secret_key: &issued.secret_key,
        token: &issued.token,
        expires_ms: issued.expires.0,
        web_identity: web_identity.as_ref().map(|(issuer, subject)| (issuer.as_str(), subject.as_str())),
    };
    let config = &incoming.shared.config;
    if sts::wants_json(&incoming.head, action) {
        return Ok(sts::process_credentials(&session, &config.url, &config.region));
    }
    Ok(sts::session(action, &session, incoming.request_id))
}

fn caller<'a>(principal: &'a Principal, session_name: &'a str) -> Caller<'a> {
    Caller { user: principal.user, name: &principal.name, session_name }
}

/// The body comes before the caller is known, so it is small and must arrive at once.
async fn read(
    incoming: &Incoming<'_>,
    payload: &mut Payload,
) -> Result<(Action, Parameters, BytesMut), StsError> {
    let invalid = |message: String| StsError::new(StsCode::ValidationError, message);
    let body = payload
        .read_small(BODY_BYTES_MAX, incoming.shared.config.idle_timeout)
        .await
        .map_err(|_| invalid("The request body is incomplete.".to_owned()))?
        .ok_or_else(|| invalid(format!("The request body is longer than {BODY_BYTES_MAX} bytes.")))?;
    let parameters = Parameters::parse(incoming.head.query(), &body)?;
    Ok((parameters.action()?, parameters, body))
}

async fn holder_of_certificate(incoming: &Incoming<'_>) -> Result<Principal, StsError> {
    let message = "This action needs a client certificate or a proxy, which only the grid port accepts.";
    let chain = incoming.chain.filter(|_| !is_from_web_page(&incoming.head));
    let chain = chain.ok_or_else(|| StsError::new(StsCode::AccessDenied, message))?;
    let accounts = &incoming.shared.accounts;
    let holder = accounts.certified(chain.0.clone()).await.map_err(to_sts)?;
    let principal = accounts.enrolled(holder).await.map_err(to_sts)?;
    incoming.sender.is(&principal);
    Ok(principal)
}

async fn authenticate(incoming: &Incoming<'_>, body: &[u8]) -> Result<Principal, StsError> {
    let claim = sts::claim(&incoming.head, body, &incoming.shared.config.region)?;
    let (access_key, session_token) = (Some(claim.access_key.as_str()), claim.session_token.as_deref());
    incoming.sender.names_key(access_key);
    let look_up = async {
        incoming.fresh().await?.look_up(Names { access_key, session_token, ..Names::default() }).await
    };
    let candidate = look_up.await.map_err(|error| to_sts(error.into()))?;
    let check =
        |secret: &str| incoming.shared.runtime.clock.check(|now_ms| claim.clone().verify(secret, now_ms));
    let (principal, _) =
        verify(incoming, &claim.access_key, candidate, check).map_err(StsError::of_signature)?;
    incoming.sender.is(&principal);
    Ok(principal)
}

fn to_sts(error: ServiceError) -> StsError {
    let code = match &error {
        ServiceError::Token(JwtError::Expired) => StsCode::ExpiredIdentityToken,
        ServiceError::Token(_) => StsCode::InvalidIdentityToken,
        ServiceError::Provider { .. } => StsCode::IdpCommunicationError,
        ServiceError::Store(StoreError::Internal { .. })
        | ServiceError::Account(AccountError::Internal(_) | AccountError::Metadata(_)) => {
            tracing::error!(%error, "an STS request failed");
            return StsError::new(
                StsCode::InternalFailure,
                "An internal error occurred; the node's log has the details.",
            );
        }
        ServiceError::Store(_)
        | ServiceError::Account(AccountError::NotEnabled | AccountError::NoTokenKey) => {
            StsCode::ServiceUnavailable
        }
        ServiceError::Account(_)
        | ServiceError::Certificate(_)
        | ServiceError::WrongPassword
        | ServiceError::TooManyAttempts => StsCode::AccessDenied,
    };
    StsError::new(code, error.to_string())
}
