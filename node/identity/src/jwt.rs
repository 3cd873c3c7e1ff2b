//! Verifies JSON Web Tokens (RFC 7519) with the public keys of an issuer.
//!
//! Only asymmetric algorithms are accepted, and a token never chooses where its key comes from.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use mucura_metadata::accounts::{Issuer, StatedPerson};
use mucura_types::Timestamp;
use ring::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

const TOKEN_BYTES_MAX: usize = 20_000;
const KEYS_MAX: usize = 20;
const KEY_SET_BYTES_MAX: usize = 24 << 10;
/// How far the clock of an issuer may be ahead of this site's.
const SKEW_MS: u64 = 60_000;

pub type Claims = Map<String, Value>;

/// Why a token is not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JwtError {
    #[error("the token is not a signed JSON Web Token of at most 20,000 bytes")]
    Malformed,
    #[error("the token's algorithm is not RS256, RS384, RS512, PS256, ES256 or ES384")]
    Algorithm,
    /// The issuer may have published a new key since its keys were fetched.
    #[error("the issuer has published no key for the token")]
    UnknownKey,
    #[error("the signature of the token is wrong")]
    Signature,
    #[error("the issuer of the token is not trusted by this site")]
    Issuer,
    #[error("the token was issued for another audience")]
    Audience,
    #[error("the token has expired")]
    Expired,
    #[error("the token is not valid yet")]
    NotYetValid,
    #[error("the token has no valid subject or no expiry")]
    Incomplete,
    #[error("the token belongs to another sign-in")]
    Nonce,
    /// The token would otherwise get all permissions of its user, which its holder did not intend.
    #[error("the token has storage scopes, but its issuer is not that of a VO of this site")]
    StorageScopes,
    #[error("a storage scope of the token lacks a path that begins with /, or has .. in it")]
    ScopePath,
    #[error("the token's wlcg.ver is not 1.x")]
    Version,
}

/// A token whose signature has not been verified yet.
pub struct Unverified<'a> {
    header: Header,
    claims: Claims,
    message: &'a str,
    signature: Vec<u8>,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    /// Extensions that a reader must understand. This one understands none.
    crit: Option<Value>,
}

/// The members of a JSON Web Key that verification needs.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct PublicKey {
    kty: String,
    kid: String,
    alg: String,
    #[serde(rename = "use")]
    usage: String,
    n: String,
    e: String,
    x: String,
    y: String,
}

#[derive(Serialize, Deserialize)]
struct KeySet {
    keys: Vec<PublicKey>,
}

/// Reduces a published key set to its signing keys, without certificates. `None` if it has none or too many.
pub fn compact_key_set(published: &[u8]) -> Option<String> {
    let mut set: KeySet = serde_json::from_slice(published).ok()?;
    set.keys
        .retain(|key| ["RSA", "EC"].contains(&key.kty.as_str()) && ["", "sig"].contains(&key.usage.as_str()));
    let text = serde_json::to_string(&set).ok()?;
    ((1..=KEYS_MAX).contains(&set.keys.len()) && text.len() <= KEY_SET_BYTES_MAX).then_some(text)
}

fn decode(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

impl<'a> Unverified<'a> {
    pub fn parse(token: &'a str) -> Result<Self, JwtError> {
        if token.len() > TOKEN_BYTES_MAX { Err(JwtError::Malformed) } else { Self::parse_response(token) }
    }

    /// Reads a token that the issuer itself has sent. With many groups, it is longer than a client may send.
    pub fn parse_response(token: &'a str) -> Result<Self, JwtError> {
        let parse = || {
            let (message, signature) = token.rsplit_once('.')?;
            let (header, claims) = message.split_once('.')?;
            let header: Header = serde_json::from_slice(&decode(header)?).ok()?;
            let claims = serde_json::from_slice(&decode(claims)?).ok()?;
            header.crit.is_none().then_some(Self { header, claims, message, signature: decode(signature)? })
        };
        parse().ok_or(JwtError::Malformed)
    }

    /// The issuer that the token names. It proves nothing before [`Unverified::verify`].
    pub fn issuer(&self) -> &str {
        self.claims.get("iss").and_then(Value::as_str).unwrap_or_default()
    }

    /// Whether the token limits its holder to paths, and so must not be taken as a proof of identity.
    pub fn has_storage_scopes(&self) -> bool {
        scopes(&self.claims).any(|scope| scope.starts_with("storage."))
    }

    /// Verifies the signature, issuer, audience and times. The ID token of a sign-in must have that sign-in's
    /// `nonce`, and be meant for the client id.
    pub fn verify(
        &self,
        issuer: &Issuer,
        key_set: &str,
        nonce: Option<&str>,
        now: Timestamp,
    ) -> Result<Claims, JwtError> {
        self.verify_signature(key_set)?;
        let text = |name: &str| self.claims.get(name).and_then(Value::as_str);
        if self.issuer() != issuer.url {
            return Err(JwtError::Issuer);
        }
        let is_ours = |audience: &String| {
            *audience == issuer.client_id || (nonce.is_none() && issuer.audiences.contains(audience))
        };
        if !texts(self.claims.get("aud")).iter().any(is_ours) {
            return Err(JwtError::Audience);
        }
        if nonce.is_some()
            && (text("nonce") != nonce || text("azp").is_some_and(|party| party != issuer.client_id))
        {
            return Err(JwtError::Nonce);
        }
        let seconds = |name: &str| self.claims.get(name).and_then(Value::as_f64);
        let seconds_at = |ms: u64| std::time::Duration::from_millis(ms).as_secs_f64();
        if seconds("exp").ok_or(JwtError::Incomplete)? <= seconds_at(now.0) {
            return Err(JwtError::Expired);
        }
        if seconds("nbf").is_some_and(|begins| begins > seconds_at(now.0.saturating_add(SKEW_MS))) {
            return Err(JwtError::NotYetValid);
        }
        Ok(self.claims.clone())
    }

    /// Verifies a signed userinfo response, which has no expiry and need not name its issuer or audience.
    pub fn verify_userinfo(&self, issuer: &Issuer, key_set: &str) -> Result<Claims, JwtError> {
        self.verify_signature(key_set)?;
        if self.claims.contains_key("iss") && self.issuer() != issuer.url {
            return Err(JwtError::Issuer);
        }
        if self.claims.contains_key("aud") && !texts(self.claims.get("aud")).contains(&issuer.client_id) {
            return Err(JwtError::Audience);
        }
        Ok(self.claims.clone())
    }

    fn verify_signature(&self, key_set: &str) -> Result<(), JwtError> {
        let Header { alg, kid, .. } = &self.header;
        let (message, signed) = (self.message.as_bytes(), &self.signature[..]);
        let rsa = |parameters: &RsaParameters, key: &PublicKey| {
            // Some issuers publish the modulus with a leading zero byte, which ring rejects.
            let n: Vec<u8> = decode(&key.n)?.into_iter().skip_while(|byte| *byte == 0).collect();
            RsaPublicKeyComponents { n, e: decode(&key.e)? }.verify(parameters, message, signed).ok()
        };
        let ecdsa = |algorithm: &'static signature::EcdsaVerificationAlgorithm, key: &PublicKey| {
            let point = [vec![4], decode(&key.x)?, decode(&key.y)?].concat();
            UnparsedPublicKey::new(algorithm, point).verify(message, signed).ok()
        };
        let (kty, check): (&str, &dyn Fn(&PublicKey) -> Option<()>) = match alg.as_str() {
            "RS256" => ("RSA", &|key| rsa(&signature::RSA_PKCS1_2048_8192_SHA256, key)),
            "RS384" => ("RSA", &|key| rsa(&signature::RSA_PKCS1_2048_8192_SHA384, key)),
            "RS512" => ("RSA", &|key| rsa(&signature::RSA_PKCS1_2048_8192_SHA512, key)),
            "PS256" => ("RSA", &|key| rsa(&signature::RSA_PSS_2048_8192_SHA256, key)),
            "ES256" => ("EC", &|key| ecdsa(&signature::ECDSA_P256_SHA256_FIXED, key)),
            "ES384" => ("EC", &|key| ecdsa(&signature::ECDSA_P384_SHA384_FIXED, key)),
            _ => return Err(JwtError::Algorithm),
        };
        let mut keys = serde_json::from_str::<KeySet>(key_set).map_or(Vec::new(), |set| set.keys);
        keys.retain(|key| {
            key.kty == kty
                && (key.alg.is_empty() || key.alg == *alg)
                && kid.as_ref().is_none_or(|kid| *kid == key.kid)
        });
        match keys.iter().find_map(check) {
            Some(()) => Ok(()),
            None if keys.is_empty() => Err(JwtError::UnknownKey),
            None => Err(JwtError::Signature),
        }
    }
}

/// The scopes of a token. The claim is one text with spaces, or in some issuers a list.
pub(crate) fn scopes(claims: &Claims) -> impl Iterator<Item = &str> {
    values(claims.get("scope")).iter().filter_map(Value::as_str).flat_map(str::split_whitespace)
}

fn values(claim: Option<&Value>) -> &[Value] {
    claim.map_or(&[], |claim| claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice))
}

/// The texts of a claim that is one text or a list of them.
fn texts(claim: Option<&Value>) -> Vec<String> {
    values(claim).iter().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// A claim whose name has dots, such as `wlcg.groups`, or else a nested one, such as `realm_access.roles`.
fn claim_at<'a>(claims: &'a Claims, path: &str) -> Option<&'a Value> {
    let inside =
        |(dot, _): (usize, _)| claim_at(claims.get(path.get(..dot)?)?.as_object()?, path.get(dot + 1..)?);
    claims.get(path).or_else(|| path.match_indices('.').find_map(inside))
}

/// What an issuer says about a person.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Person {
    pub subject: String,
    /// Texts from which a user name can be made, the best first. Nothing has verified them.
    pub names: Vec<String>,
    /// Only an address that the issuer has verified, because ACLs can name users by address.
    pub email: Option<String>,
    /// Whether the issuer says that it has not verified the address, as opposed to saying nothing.
    pub is_email_unverified: bool,
    pub stated: StatedPerson,
    pub groups: Vec<String>,
    /// Whether the issuer has sent a reference in place of the groups, as Entra ID does above 200 groups.
    pub are_groups_withheld: bool,
}

impl Person {
    pub fn of(claims: &Claims, issuer: &Issuer) -> Result<Self, JwtError> {
        let is_plain = |text: &str| (1..=255).contains(&text.len()) && !text.contains(char::is_control);
        let text = |name: &str| {
            claims.get(name).and_then(Value::as_str).filter(|text| is_plain(text)).map(str::to_owned)
        };
        let name_parts = ["given_name", "family_name"]
            .into_iter()
            .filter_map(text)
            .reduce(|given, family| format!("{given} {family}"));
        let groups = claim_at(claims, &issuer.groups_claim);
        let reference = claims.get("_claim_names").and_then(|names| names.get(&issuer.groups_claim));
        Ok(Self {
            subject: text("sub").ok_or(JwtError::Incomplete)?,
            names: ["preferred_username", "email", "eppn", "name", "family_name"]
                .into_iter()
                .filter_map(text)
                .collect(),
            email: text("email").filter(|_| claims.get("email_verified") == Some(&Value::Bool(true))),
            is_email_unverified: claims
                .get("email_verified")
                .is_some_and(|value| value == false || value == "false"),
            stated: StatedPerson { name: text("name").or(name_parts), email: text("email") },
            groups: texts(groups).into_iter().filter(|group| is_plain(group)).collect(),
            are_groups_withheld: groups.is_none() && reference.is_some(),
        })
    }
}
