//! Sign-in through an issuer: in a browser by authorization code with PKCE, and in a job by a web identity token.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use mucura_identity::enrolment::{self, Admission};
use mucura_identity::identities::{self, Link};
use mucura_identity::issuers::{self, KnownIssuer};
use mucura_identity::jwt::{JwtError, Person, Unverified};
use mucura_identity::signed::{Purpose, Signed};
use mucura_identity::{AccountError, Accounts, Message, Principal, sessions};
use mucura_metadata::accounts::Asserted;
use mucura_types::{Timestamp, UserId};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::error::ServiceError;
use crate::provider::{encode_form, error_code, failed};
use crate::service::{AccountService, deadline};

/// The path of the redirect URI, which must be registered at each issuer.
pub const CALLBACK_PATH: &str = "/auth/callback";
const FLOW_LIFETIME_MS: u64 = 15 * 60_000;

/// A sign-in that has begun. The browser keeps it in a cookie, and the state, the nonce and the PKCE verifier
/// are derived from it. So nothing is stored, and any node can finish it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SignInFlow {
    issuer: String,
    /// The page that follows the sign-in.
    pub next: String,
    /// The signed-in user who adds this identity to an account.
    pub(crate) link: Option<UserId>,
    expires: Timestamp,
    random: String,
}

impl SignInFlow {
    /// Opens the cookie of a flow that has not expired, and to which this state belongs.
    pub(crate) fn open(
        accounts: &Accounts<'_>,
        cookie: &str,
        state: &str,
    ) -> Result<Signed<Self>, AccountError> {
        let flow = match Signed::<Self>::open(accounts, Purpose::SignInFlow, cookie) {
            Err(AccountError::Denied(_)) => None,
            opened => Some(opened?),
        };
        let flow =
            flow.filter(|flow| flow.value.expires > accounts.now && flow.derive_text("state") == state);
        let message =
            "this sign-in has expired, was already used, or began in another browser; sign in again";
        flow.ok_or_else(|| AccountError::Invalid(Message::because("SignInIncomplete", message)))
    }
}

/// Fails unless the user who began to add an identity is still signed in, and has signed in recently.
pub(crate) fn check_linking(
    accounts: &Accounts<'_>,
    caller: Option<&Principal>,
    user: UserId,
) -> Result<(), AccountError> {
    let ended = || {
        AccountError::Forbidden(Message::because(
            "SignInIncomplete",
            "the session that began to add this identity has ended",
        ))
    };
    caller.filter(|caller| caller.user == user).ok_or_else(ended)?.check_recent_sign_in(accounts)
}

/// What the issuer sent the browser back with.
pub struct Callback {
    /// The cookie of the flow.
    pub flow: String,
    pub state: String,
    pub code: String,
    pub error: Option<String>,
    pub issuer: Option<String>,
}

/// A person who has signed in, with the cookie of the new session.
pub struct SignedIn {
    pub principal: Principal,
    pub cookie: String,
}

impl AccountService {
    fn redirect_uri(&self) -> String {
        format!("{}{CALLBACK_PATH}", self.config().console_url.as_deref().unwrap_or_default())
    }

    /// Returns the URL at the issuer to send the browser to, and the cookie of the flow. If `linking` is
    /// given, the identity is added to that user's account.
    pub async fn begin_sign_in(
        &self,
        issuer: &str,
        next: &str,
        linking: Option<Principal>,
    ) -> Result<(String, String), ServiceError> {
        let flow = self.begin_flow(issuer, next, linking).await?;
        let issuer = issuer.to_owned();
        let known = self.read(move |accounts| issuers::named(accounts, &issuer)).await?;
        let endpoint = self.refresh_on_demand(&known).await?.authorization_endpoint;
        if endpoint.is_empty() {
            return Err(failed(&known.issuer.url, "it issues only tokens, and has no sign-in page"));
        }
        let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(flow.derive_text("verifier")));
        let mut query = encode_form(&[
            ("response_type", "code"),
            ("client_id", &known.issuer.client_id),
            ("redirect_uri", &self.redirect_uri()),
            ("scope", &known.issuer.scopes.join(" ")),
            ("state", &flow.derive_text("state")),
            ("nonce", &flow.derive_text("nonce")),
            ("code_challenge", &challenge),
            ("code_challenge_method", "S256"),
        ]);
        if flow.value.link.is_some() {
            // Linking needs a fresh proof, not whatever session the browser has at the issuer.
            query.push_str("&prompt=login");
        }
        Ok((format!("{endpoint}{}{query}", if endpoint.contains('?') { '&' } else { '?' }), flow.text))
    }

    pub(crate) async fn begin_flow(
        &self,
        issuer: &str,
        next: &str,
        linking: Option<Principal>,
    ) -> Result<Signed<SignInFlow>, ServiceError> {
        let (issuer, next) = (issuer.to_owned(), next.to_owned());
        self.read(move |accounts| {
            linking.as_ref().map_or(Ok(()), |caller| caller.check_recent_sign_in(accounts))?;
            let flow = SignInFlow {
                issuer: issuer.clone(),
                next: next.clone(),
                link: linking.as_ref().map(|caller| caller.user),
                expires: Timestamp(accounts.now.0 + FLOW_LIFETIME_MS),
                random: accounts.random_text()?,
            };
            Signed::new(accounts, Purpose::SignInFlow, flow)
        })
        .await
    }

    /// Finishes a sign-in. Returns no session if the person's request for an account waits for approval.
    /// `caller` is the user who is already signed in, if any.
    pub async fn finish_sign_in(
        &self,
        callback: Callback,
        caller: Option<Principal>,
    ) -> Result<(SignInFlow, Option<SignedIn>), ServiceError> {
        let (flow, known) = self.open_flow(&callback).await?;
        let person = self.prove(&flow, &known, &callback.code).await?;
        let (flow, linking) = (flow.value.clone(), flow.value.link);
        let change = self.change(move |plan| {
            let groups = enrolment::asserted(plan, &known, &person)?;
            let Some(user) = linking else {
                return Ok((enrolment::admit(plan, &known, &person, true)?, groups));
            };
            check_linking(plan, caller.as_ref(), user)?;
            Ok((Admission::Known(identities::link(plan, user, &known.issuer, &person.subject)?), groups))
        });
        Ok((flow, self.sign_in_admitted(change.await?).await?))
    }

    /// Begins a browser session, unless the person has to wait for approval.
    pub(crate) async fn sign_in_admitted(
        &self,
        (admission, groups): (Admission, Vec<Asserted>),
    ) -> Result<Option<SignedIn>, ServiceError> {
        match self.follow_admission(admission).await {
            Some(link) => Ok(Some(self.begin_session(link, groups).await?)),
            None => Ok(None),
        }
    }

    async fn open_flow(
        &self,
        callback: &Callback,
    ) -> Result<(Signed<SignInFlow>, KnownIssuer), ServiceError> {
        let (cookie, state) = (callback.flow.clone(), callback.state.clone());
        let opened = self.read(move |accounts| {
            let flow = SignInFlow::open(accounts, &cookie, &state)?;
            let known = issuers::named(accounts, &flow.value.issuer)?;
            Ok((flow, known))
        });
        let (flow, known) = opened.await?;
        // RFC 9207: the code of another issuer must not be sent to this one.
        if callback.issuer.as_ref().is_some_and(|issuer| *issuer != known.issuer.url) {
            return Err(JwtError::Issuer.into());
        }
        if let Some(error) = &callback.error {
            let message = format!("the identity provider did not sign you in ({})", error_code(error));
            return Err(AccountError::Forbidden(Message::because("SignInIncomplete", message)).into());
        }
        Ok((flow, known))
    }

    /// Redeems the code, and learns who the person is.
    async fn prove(
        &self,
        flow: &Signed<SignInFlow>,
        known: &KnownIssuer,
        code: &str,
    ) -> Result<Person, ServiceError> {
        let url = &known.issuer.url;
        let metadata =
            known.metadata.as_ref().ok_or_else(|| failed(url, "its endpoints have not been fetched yet"))?;
        let (redirect_uri, verifier) = (self.redirect_uri(), flow.derive_text("verifier"));
        let fields = [
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &redirect_uri),
            ("code_verifier", &verifier),
        ];
        let tokens = self.redeem(known, &metadata.token_endpoint, &fields).await?;
        let mut claims = self
            .verify(known, &Unverified::parse_response(&tokens.id_token)?, Some(&flow.derive_text("nonce")))
            .await?;
        // Many issuers give the groups and the mail address only here.
        if let Some(endpoint) = &metadata.userinfo_endpoint {
            let more = self.userinfo(known, endpoint, &tokens.access_token).await?;
            if more.get("sub") != claims.get("sub") {
                return Err(failed(url, "its userinfo response is about another subject"));
            }
            claims.extend(more);
        }
        Ok(Person::of(&claims, &known.issuer)?)
    }

    /// Logs and mails what an admission has done. Returns the identity, unless the person has to wait.
    pub(crate) async fn follow_admission(&self, admission: Admission) -> Option<Link> {
        match admission {
            Admission::Known(link) => Some(link),
            Admission::Enrolled(link, created) => {
                tracing::info!(user = created.name, bucket = created.bucket, "a user has enrolled");
                Some(link)
            }
            Admission::Requested(request) => {
                tracing::info!(
                    request = request.id,
                    name = request.enrolment.name,
                    "an enrolment is waiting for approval"
                );
                self.mail_approvers(request).await;
                None
            }
            Admission::Waiting => None,
        }
    }

    /// Begins the browser session of a person who has proved this identity.
    pub(crate) async fn begin_session(
        &self,
        link: Link,
        groups: Vec<Asserted>,
    ) -> Result<SignedIn, ServiceError> {
        let proved = link.clone();
        let signed_in = self.read(move |accounts| {
            let principal = identities::proved(accounts, &proved, None)?;
            Ok(SignedIn { cookie: sessions::begin_browser_session(accounts, &principal)?, principal })
        });
        let signed_in = signed_in.await?;
        self.change(move |plan| identities::note_sign_in(plan, &link, groups.clone())).await?;
        Ok(signed_in)
    }

    /// The principal of a web identity token, with its issuer's URL and its subject. A token that does not
    /// identify a person to this site may still be the WLCG token of a VO.
    pub async fn web_identity(&self, token: &str) -> Result<(Principal, String, String), ServiceError> {
        let token = Unverified::parse(token)?;
        let error = match self.person_of(&token).await {
            Err(ServiceError::Token(
                error @ (JwtError::Issuer | JwtError::Audience | JwtError::StorageScopes),
            )) => error,
            decided => return decided,
        };
        let fresh = self.0.store.fresh(deadline()).await?;
        let (principal, subject) = self.wlcg_token(&fresh, &token).await?.ok_or(error)?;
        Ok((principal, token.issuer().to_owned(), subject))
    }

    /// A person whom a rule admits at once is enrolled; otherwise nothing is written.
    async fn person_of(&self, token: &Unverified<'_>) -> Result<(Principal, String, String), ServiceError> {
        let all = self.read(issuers::all).await?;
        let known =
            all.into_iter().find(|known| known.issuer.url == token.issuer()).ok_or(JwtError::Issuer)?;
        if token.has_storage_scopes() {
            return Err(JwtError::StorageScopes.into());
        }
        let person = Person::of(&self.verify(&known, token, None).await?, &known.issuer)?;
        let (url, subject) = (known.issuer.url.clone(), person.subject.clone());
        let admit = self.change(move |plan| {
            Ok((enrolment::admit(plan, &known, &person, false)?, enrolment::asserted(plan, &known, &person)?))
        });
        let (admission, groups) = admit.await?;
        let waiting = || {
            AccountError::Forbidden(Message::because(
                "AwaitingApproval",
                "your request for an account is waiting for approval",
            ))
        };
        let link = self.follow_admission(admission).await.ok_or_else(waiting)?;
        let principal =
            self.read(move |accounts| identities::proved(accounts, &link, Some(groups.clone()))).await?;
        Ok((principal, url, subject))
    }
}
