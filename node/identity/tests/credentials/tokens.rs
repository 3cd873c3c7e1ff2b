//! Tokens that were changed, or are used for something else, are never accepted.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use mucura_identity::jwt::{JwtError, Person, Unverified, compact_key_set};
use mucura_identity::keys::{self, KeyRequest};
use mucura_identity::sessions::{self, NewSession};
use mucura_identity::{Denial, device};
use mucura_types::Timestamp;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair as _};
use serde_json::{Value, json};

use crate::lifecycle::issuer;
use crate::site::Site;

#[test]
fn a_session_token_with_any_bit_changed_or_any_other_purpose_is_invalid() {
    let mut site = Site::new(2);
    let ada = site.add_user("ada");
    let key = site.change(|plan| keys::create_for(plan, ada.user, &KeyRequest::default())).unwrap();
    let caller = site.signer(&key.access_key, &key.secret_key, None).unwrap();
    let [issued, other] =
        [(); 2].map(|()| sessions::issue(&site.accounts(), &caller, &NewSession::plain(900)).unwrap());
    let signer = |token: &str| site.signer(&issued.access_key, &issued.secret_key, Some(token)).map(drop);
    assert_eq!(signer(&issued.token), Ok(()));
    assert!(issued.token.len() < 200, "tokens travel in URLs");
    let bytes = URL_SAFE_NO_PAD.decode(&issued.token).unwrap();
    for bit in 0..bytes.len() * 8 {
        let mut changed = bytes.clone();
        changed[bit / 8] ^= 1 << (bit % 8);
        assert_eq!(signer(&URL_SAFE_NO_PAD.encode(changed)), Err(Denial::InvalidToken), "bit {bit}");
    }
    for text in [
        other.token,
        site.sign_in(&ada).unwrap(),
        device::begin(&site.accounts(), "").unwrap().0,
        String::new(),
    ] {
        assert_eq!(signer(&text), Err(Denial::InvalidToken));
    }
    assert!(sessions::browser_session(&site.accounts(), &issued.token).is_err());
}

struct Provider(EcdsaKeyPair);

impl Provider {
    fn new() -> Self {
        let document = EcdsaKeyPair::generate_pkcs8(&ES256, &SystemRandom::new()).unwrap();
        Self(EcdsaKeyPair::from_pkcs8(&ES256, document.as_ref(), &SystemRandom::new()).unwrap())
    }

    fn key_set(&self) -> String {
        let (x, y) = self.0.public_key().as_ref()[1..].split_at(32);
        let key = json!({ "kty": "EC", "kid": "k", "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y) });
        compact_key_set(json!({ "keys": [key, { "kty": "oct", "k": "c2VjcmV0" }] }).to_string().as_bytes())
            .unwrap()
    }

    /// A token with valid claims, except for the `changes` to its header and its claims.
    fn token(&self, header_changes: &Value, changes: &Value) -> String {
        let part = |mut value: Value, changes: &Value| {
            value.as_object_mut().unwrap().extend(changes.as_object().cloned().unwrap_or_default());
            URL_SAFE_NO_PAD.encode(value.to_string())
        };
        let claims =
            json!({ "iss": "https://iam.example", "aud": "mucura", "sub": "1", "exp": 1001, "nonce": "n" });
        let message = format!(
            "{}.{}",
            part(json!({ "alg": "ES256", "kid": "k" }), header_changes),
            part(claims, changes)
        );
        format!(
            "{message}.{}",
            URL_SAFE_NO_PAD.encode(self.0.sign(&SystemRandom::new(), message.as_bytes()).unwrap())
        )
    }
}

#[test]
fn each_fault_of_a_jwt_has_its_error() {
    let (provider, issuer, none) = (Provider::new(), issuer(false).issuer, Value::Null);
    let verify = |token: &str, nonce| {
        let claims =
            Unverified::parse(token)?.verify(&issuer, &provider.key_set(), nonce, Timestamp(1_000_000))?;
        Person::of(&claims, &issuer).map(drop)
    };
    for (header, claims, nonce, expected) in [
        (&none, json!({}), Some("n"), Ok(())),
        (&none, json!({ "aud": ["other", "https://s3.example"], "nbf": 1060, "exp": 1000.5 }), None, Ok(())),
        (&json!({ "alg": "none" }), json!({}), None, Err(JwtError::Algorithm)),
        (&json!({ "alg": "HS256" }), json!({}), None, Err(JwtError::Algorithm)),
        (&json!({ "alg": "RS256" }), json!({}), None, Err(JwtError::UnknownKey)),
        (&json!({ "kid": "other" }), json!({}), None, Err(JwtError::UnknownKey)),
        (&json!({ "crit": ["b64"] }), json!({}), None, Err(JwtError::Malformed)),
        (&none, json!({ "iss": "https://iam.example/" }), None, Err(JwtError::Issuer)),
        (&none, json!({ "aud": null }), None, Err(JwtError::Audience)),
        (&none, json!({ "aud": "https://s3.example" }), Some("n"), Err(JwtError::Audience)),
        (&none, json!({}), Some("m"), Err(JwtError::Nonce)),
        (&none, json!({ "azp": "other" }), Some("n"), Err(JwtError::Nonce)),
        (&none, json!({ "exp": 1000 }), None, Err(JwtError::Expired)),
        (&none, json!({ "exp": "never" }), None, Err(JwtError::Incomplete)),
        (&none, json!({ "nbf": 1061 }), None, Err(JwtError::NotYetValid)),
        (&none, json!({ "sub": "a\u{0}b" }), None, Err(JwtError::Incomplete)),
        (&none, json!({ "padding": "x".repeat(20_000) }), None, Err(JwtError::Malformed)),
    ] {
        assert_eq!(verify(&provider.token(header, &claims), nonce), expected, "{header} {claims}");
    }
    assert_eq!(verify(&Provider::new().token(&none, &none), None), Err(JwtError::Signature));
}

#[test]
fn only_a_verified_mail_address_is_used() {
    let email = |verified: Value| {
        let claims = json!({ "sub": "1", "email": "m@x.example", "email_verified": verified });
        Person::of(claims.as_object().unwrap(), &issuer(false).issuer).unwrap().email
    };
    assert_eq!(
        [json!(true), json!(false), Value::Null].map(email),
        [Some("m@x.example".to_owned()), None, None]
    );
}
