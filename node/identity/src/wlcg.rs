//! Interprets the tokens of the WLCG Common JWT Profile, version 1.

use mucura_access::{Ability, Capability};
use mucura_types::Timestamp;
use percent_encoding::percent_decode_str;
use serde_json::Value;

use crate::accounts::Accounts;
use crate::error::AccountError;
use crate::identities::name_at;
use crate::issuers::KnownIssuer;
use crate::jwt::{Claims, JwtError, Person, scopes};
use crate::principal::Principal;
use crate::vos::{self, Grant, KnownVo};

/// The VO whose tokens this issuer signs, with the issuer's stored keys.
pub fn vo_of(accounts: &Accounts<'_>, url: &str) -> Result<Option<(KnownVo, KnownIssuer)>, AccountError> {
    let found = vos::all(accounts)?.into_iter().find(|known| known.vo.issuer.as_deref() == Some(url));
    let Some(known) = found else { return Ok(None) };
    Ok(known.token_issuer(accounts)?.map(|issuer| (known, issuer)))
}

/// What a token says, once its signature, audience and times have been verified.
#[derive(Clone, Debug)]
pub struct WlcgToken {
    pub person: Person,
    identity: String,
    /// The capabilities, relative to the area. `None` if the token has no scope, and its groups count instead.
    paths: Option<Vec<Capability>>,
    expires: Timestamp,
}

impl WlcgToken {
    pub fn read(claims: &Claims, issuer: &KnownIssuer) -> Result<Self, JwtError> {
        let major = |version: &Value| version.as_str().and_then(|text| text.split('.').next()) == Some("1");
        if !claims.get("wlcg.ver").is_none_or(major) {
            return Err(JwtError::Version);
        }
        let person = Person::of(claims, &issuer.issuer)?;
        let has_scopes =
            scopes(claims).any(|scope| scope.starts_with("storage.") || scope.starts_with("compute."));
        let paths =
            scopes(claims).filter_map(|scope| capability(scope.strip_prefix("storage.")?).transpose());
        let seconds = claims.get("exp").and_then(Value::as_f64).unwrap_or_default();
        let lifetime = std::time::Duration::try_from_secs_f64(seconds).map_err(|_| JwtError::Incomplete)?;
        Ok(Self {
            identity: name_at(&issuer.issuer.url, &person.subject),
            person,
            paths: has_scopes.then(|| paths.collect()).transpose()?,
            expires: Timestamp(lifetime.as_secs().saturating_mul(1000)),
        })
    }

    /// The caller, who acts for the VO inside its area. Sessions that come from the token end with it.
    pub fn principal(&self, accounts: &Accounts<'_>, known: &KnownVo) -> Result<Principal, AccountError> {
        let in_area = |Capability(path, abilities): &Capability| {
            Capability(format!("{}{path}", known.vo.prefix), abilities.clone())
        };
        let grant = match &self.paths {
            Some(paths) => Grant::Paths(paths.iter().map(in_area).collect()),
            None => Grant::Groups(known.asserted(accounts, &self.person.groups)?),
        };
        known.principal(accounts, self.identity.clone(), grant, Some(self.expires))
    }
}

/// Reads a scope without its `storage.`, such as `read:/data`. Returns `None` for an unknown one.
fn capability(scope: &str) -> Result<Option<Capability>, JwtError> {
    let (name, path) = scope.split_once(':').unwrap_or((scope, ""));
    let abilities = match name {
        // The profile does not define listing, but gfal2 and Rucio expect it of this scope.
        "read" => vec![Ability::Read, Ability::List],
        "create" => vec![Ability::Create, Ability::Move],
        "modify" => vec![Ability::Create, Ability::Delete, Ability::Move],
        "stage" | "poll" => Vec::new(),
        _ => return Ok(None),
    };
    let path = percent_decode_str(path).decode_utf8().map_err(|_| JwtError::ScopePath)?;
    let path = path.strip_prefix('/').filter(|path| !path.split('/').any(|segment| segment == ".."));
    Ok(Some(Capability(path.ok_or(JwtError::ScopePath)?.to_owned(), abilities)))
}
