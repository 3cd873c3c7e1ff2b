//! Accepts client certificates: for requests, for temporary credentials, and for signing in.
//!
//! Only the grid port sees certificates. A browser therefore goes from the console to that port, and returns
//! with a signed ticket that is valid for a minute and only with the browser's own flow cookie.

use std::sync::Arc;

use mucura_identity::certificates::Certified;
use mucura_identity::enrolment::Admission;
use mucura_identity::signed::{Purpose, Signed};
use mucura_identity::{AccountError, Message, Principal, device};
use mucura_store::{Fresh, StoreError};
use mucura_types::Timestamp;
use serde::{Deserialize, Serialize};

use crate::error::ServiceError;
use crate::service::AccountService;
use crate::sign_in::{SignInFlow, SignedIn, check_linking};

/// The path on the grid port at which a browser shows its certificate. No bucket can have this name.
pub const CERTIFICATE_PATH: &str = "/.mucura/sign-in";
const TICKET_LIFETIME_MS: u64 = 60_000;

#[derive(Serialize, Deserialize)]
struct Ticket {
    holder: Certified,
    /// The state of the flow that the browser began.
    state: String,
    expires: Timestamp,
}

impl AccountService {
    /// Verifies the chain of a connection. Each request does this anew, as a resumed TLS session brings back a
    /// chain that may have expired or been revoked since.
    pub async fn certified(&self, chain: Arc<[Vec<u8>]>) -> Result<Certified, ServiceError> {
        let service = self.clone();
        let verified = self.0.runtime.blocking.run(move || {
            let grid = &service.config().grid;
            grid.trust.current().verify(&chain, &grid.hosts, service.now().0)
        });
        let verified =
            verified.await.map_err(|error| StoreError::Unavailable { reason: error.to_string() })?;
        Ok(verified?.into())
    }

    /// The principal of a holder who has an account, or a role in a VO. This writes nothing.
    pub async fn principal_of(
        &self,
        fresh: &Fresh,
        holder: Certified,
    ) -> Result<Option<Principal>, ServiceError> {
        self.read_with(fresh, move |accounts| holder.principal(accounts)).await
    }

    /// The principal for temporary credentials. A holder whom a rule admits at once is enrolled first.
    pub async fn enrolled(&self, holder: Certified) -> Result<Principal, ServiceError> {
        let applicant = holder.clone();
        match self.change(move |plan| applicant.admit(plan, false)).await {
            Ok(admission) => drop(self.follow_admission(admission).await),
            // The holder may still act for a VO.
            Err(ServiceError::Account(AccountError::Forbidden(_))) => {}
            Err(error) => return Err(error),
        }
        let unknown = AccountError::Forbidden(Message::because("NoAccount", holder.why_unknown()));
        Ok(self.read(move |accounts| holder.principal(accounts)).await?.ok_or(unknown)?)
    }

    /// Returns the URL on the grid port to send the browser to, and the cookie of the flow.
    pub async fn begin_certificate_sign_in(
        &self,
        next: &str,
        linking: Option<Principal>,
    ) -> Result<(String, String), ServiceError> {
        let missing = || {
            AccountError::NotFound(Message::because(
                "CertificateRejected",
                "this site does not accept certificates",
            ))
        };
        let url = self.config().grid.url.as_ref().ok_or_else(missing)?;
        let flow = self.begin_flow("", next, linking).await?;
        Ok((format!("{url}{CERTIFICATE_PATH}?state={}", flow.derive_text("state")), flow.text))
    }

    /// The ticket with which a browser that has shown its certificate returns to the console.
    pub async fn certificate_ticket(&self, holder: Certified, state: String) -> Result<String, ServiceError> {
        holder.check_unlimited()?;
        self.read(move |accounts| {
            let expires = Timestamp(accounts.now.0 + TICKET_LIFETIME_MS);
            let ticket = Ticket { holder: holder.clone(), state: state.clone(), expires };
            Ok(Signed::new(accounts, Purpose::CertificateTicket, ticket)?.text)
        })
        .await
    }

    /// Finishes a browser's sign-in. Returns no session if the request for an account waits for approval.
    pub async fn finish_certificate_sign_in(
        &self,
        (cookie, ticket): (String, String),
        caller: Option<Principal>,
    ) -> Result<(SignInFlow, Option<SignedIn>), ServiceError> {
        let opened = self.read(move |accounts| {
            let Ticket { holder, state, expires } =
                Signed::open(accounts, Purpose::CertificateTicket, &ticket)?.value;
            let state = if expires > accounts.now { state.as_str() } else { "" };
            Ok((SignInFlow::open(accounts, &cookie, state)?.value, holder))
        });
        let (flow, holder) = opened.await?;
        let linking = flow.link;
        let admitted = self.change(move |plan| {
            let admission = match linking {
                None => holder.admit(plan, true)?,
                Some(user) => {
                    check_linking(plan, caller.as_ref(), user)?;
                    Admission::Known(holder.link(plan, user)?)
                }
            };
            Ok((admission, holder.asserted(plan)?))
        });
        Ok((flow, self.sign_in_admitted(admitted.await?).await?))
    }

    /// Signs the holder in and confirms the code of `mucuractl login`. Returns who has signed in.
    pub async fn confirm_device_with(
        &self,
        holder: Certified,
        code: String,
    ) -> Result<Principal, ServiceError> {
        let admitted =
            self.change(move |plan| Ok((holder.admit(plan, true)?, holder.asserted(plan)?))).await?;
        let waiting = "your request for an account is waiting for approval; sign in again afterwards";
        let signed_in = self.sign_in_admitted(admitted).await?;
        let cookie = signed_in
            .ok_or_else(|| AccountError::Forbidden(Message::because("AwaitingApproval", waiting)))?
            .cookie;
        self.change(move |plan| {
            let person = mucura_identity::sessions::browser_session(plan, &cookie)?;
            device::approve(plan, &person, &code)?;
            Ok(person)
        })
        .await
    }
}
