//! Interprets the tokens of the WLCG Common JWT Profile, version 1.

use std::slice::from_ref;

use mucura_access::{Ability, Capability};
use mucura_metadata::bucket_name;
use mucura_types::{BucketId, Timestamp};
use percent_encoding::percent_decode_str;
use serde_json::Value;

use crate::accounts::Accounts;
use crate::areas::KnownArea;
use crate::error::{AccountError, Denial};
use crate::identities::name_at;
use crate::issuers::KnownIssuer;
use crate::jwt::{Claims, JwtError, Person, scopes};
use crate::principal::Principal;
use crate::vos::{self, Grant, KnownVo};

/// The VOs whose tokens this issuer signs, and the issuer with its stored keys and the audiences of all of them.
pub fn vos_of(
    accounts: &Accounts<'_>,
    url: &str,
) -> Result<Option<(Vec<KnownVo>, KnownIssuer)>, AccountError> {
    let mut vos = vos::all(accounts)?;
    vos.retain(|known| known.vo.issuer.as_deref() == Some(url));
    let Some(mut known) = vos.first().map(|first| first.token_issuer(accounts)).transpose()?.flatten() else {
        return Ok(None);
    };
    known.issuer.audiences = vos.iter().flat_map(|known| known.vo.audiences.clone()).collect();
    Ok(Some((vos, known)))
}

/// The areas to which the paths in tokens are relative.
pub fn base_paths(accounts: &Accounts<'_>) -> Result<Vec<String>, AccountError> {
    let mut paths = Vec::new();
    for known in vos::all(accounts)? {
        if !known.has_full_paths(accounts)? {
            paths.extend(known.main_area().path(accounts)?);
        }
    }
    Ok(paths)
}

/// What a token says, once its signature, audience and times have been verified.
#[derive(Clone, Debug)]
pub struct WlcgToken {
    pub person: Person,
    identity: String,
    /// The capabilities, with the paths as the token has them. `None` if the token has no scope, and its groups count instead.
    paths: Option<Vec<Capability>>,
    has_full_paths: bool,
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
            has_full_paths: issuer.options.has_full_paths,
            paths: has_scopes.then(|| paths.collect()).transpose()?,
            expires: Timestamp(lifetime.as_secs().saturating_mul(1000)),
        })
    }

    /// The caller, who acts for one of the issuer's VOs inside its areas. Sessions that come from the token end with it.
    pub fn principal(&self, accounts: &Accounts<'_>, vos: &[KnownVo]) -> Result<Principal, AccountError> {
        let known = self.choose(accounts, vos)?.or(vos.first()).ok_or(Denial::InvalidToken)?;
        let grant = match &self.paths {
            Some(paths) => Grant::Paths(self.resolve(accounts, known, paths)?),
            None => Grant::Groups(known.asserted(accounts, &self.person.groups)?),
        };
        known.principal(accounts, self.identity.clone(), grant, Some(self.expires))
    }

    /// Of several VOs, the one in which the token's first useful scope or group allows something.
    fn choose<'v>(
        &self,
        accounts: &Accounts<'_>,
        vos: &'v [KnownVo],
    ) -> Result<Option<&'v KnownVo>, AccountError> {
        if vos.len() == 1 {
            return Ok(None);
        }
        for path in self.paths.iter().flatten() {
            for known in vos {
                if !self.resolve(accounts, known, from_ref(path))?.is_empty() {
                    return Ok(Some(known));
                }
            }
        }
        for group in self.person.groups.iter().filter(|_| self.paths.is_none()) {
            for known in vos {
                let asserted = known.asserted(accounts, from_ref(group))?;
                if !asserted.is_empty() && known.has_role(accounts, &asserted)? {
                    return Ok(Some(known));
                }
            }
        }
        Ok(None)
    }

    /// Finds the bucket and the key of each scope. A path that begins with the bucket of a further area names that
    /// bucket. Any other path is relative to the main area, and `/` covers all areas, unless the VO has full paths.
    fn resolve(
        &self,
        accounts: &Accounts<'_>,
        known: &KnownVo,
        scopes: &[Capability],
    ) -> Result<Vec<(BucketId, Capability)>, AccountError> {
        let mut named = Vec::new();
        for KnownArea { area, .. } in
            known.areas(accounts)?.into_iter().skip(usize::from(!self.has_full_paths))
        {
            named.extend(bucket_name(accounts.view, area.bucket)?.map(|name| (name, area)));
        }
        let mut found = Vec::new();
        for Capability(path, abilities) in scopes {
            let mut allow =
                |bucket, key: &str| found.push((bucket, Capability(key.to_owned(), abilities.clone())));
            let (first, key) = path.split_once('/').unwrap_or((path, ""));
            match named.iter().find(|(name, area)| name == first && overlaps(key, &area.prefix)) {
                Some((_, area)) => allow(area.bucket, key),
                None if self.has_full_paths => {}
                None => {
                    allow(known.vo.bucket, &format!("{}{path}", known.vo.prefix));
                    named
                        .iter()
                        .filter(|_| path.is_empty())
                        .for_each(|(_, area)| allow(area.bucket, &area.prefix));
                }
            }
        }
        Ok(found)
    }
}

/// Whether a path lies in the folder with this prefix, or leads to it.
fn overlaps(path: &str, prefix: &str) -> bool {
    path.is_empty()
        || path.starts_with(prefix)
        || prefix.starts_with(&format!("{}/", path.trim_end_matches('/')))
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
