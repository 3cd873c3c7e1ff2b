//! Verifies the credentials that a request carries instead of a signature: bearer tokens, and keys with their secret.

use mucura_identity::jwt::{JwtError, Unverified};
use mucura_identity::wlcg::{self, WlcgToken};
use mucura_identity::{Principal, macaroon};
use mucura_store::Fresh;

use crate::error::ServiceError;
use crate::service::AccountService;

impl AccountService {
    /// The principal of a macaroon or of a WLCG token.
    pub async fn bearer(&self, fresh: &Fresh, token: &str) -> Result<Principal, ServiceError> {
        if macaroon::is_macaroon(token) {
            let token = token.to_owned();
            return self.read_with(fresh, move |accounts| macaroon::verify(accounts, &token)).await;
        }
        let found = self.wlcg_token(fresh, &Unverified::parse(token)?).await?;
        Ok(found.ok_or(JwtError::Issuer)?.0)
    }

    /// The principal and the subject of a WLCG token; `None` if no VO has its issuer.
    pub(crate) async fn wlcg_token(
        &self,
        fresh: &Fresh,
        token: &Unverified<'_>,
    ) -> Result<Option<(Principal, String)>, ServiceError> {
        let url = token.issuer().to_owned();
        let found = self.read_with(fresh, move |accounts| wlcg::vos_of(accounts, &url)).await?;
        let Some((vos, mut known)) = found else { return Ok(None) };
        known.issuer.audiences.extend_from_slice(&self.config().grid.audiences);
        let token = WlcgToken::read(&self.verify(&known, token, None).await?, &known)?;
        let subject = token.person.subject.clone();
        Ok(Some((self.read_with(fresh, move |accounts| token.principal(accounts, &vos)).await?, subject)))
    }
}
