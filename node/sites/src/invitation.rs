//! The text by which an operator invites another site.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};

use crate::error::SitesError;

const PREFIX: &str = "mucura-site-1.";
const TEXT_BYTES_MAX: usize = 4096;

/// Whoever has it may link one site, until it is used or over. The metadata knows it by the BLAKE3 of its secret.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Invitation {
    pub(crate) secret: [u8; 16],
    /// The SHA-256 of the certificate authority of the site that invites.
    pub(crate) ca_fingerprint: [u8; 32],
    /// The addresses of its nodes, `HOST:PORT`.
    pub(crate) contacts: Vec<String>,
}

impl Invitation {
    pub(crate) fn hash(secret: &[u8; 16]) -> [u8; 32] {
        *blake3::hash(secret).as_bytes()
    }
}

/// Never write this to a log: it holds the secret.
impl fmt::Display for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bytes = postcard::to_vec(self).unwrap_or_default();
        write!(f, "{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for Invitation {
    type Err = SitesError;

    fn from_str(text: &str) -> Result<Self, SitesError> {
        let refused = SitesError::Invitation;
        let encoded =
            text.trim().strip_prefix(PREFIX).ok_or(refused("it does not begin with mucura-site-1"))?;
        if encoded.len() > TEXT_BYTES_MAX {
            return Err(refused("it is too long"));
        }
        let damaged = || refused("it is incomplete or was altered");
        let bytes = URL_SAFE_NO_PAD.decode(encoded).map_err(|_| damaged())?;
        let (invitation, rest) = postcard::take_from_bytes::<Self>(&bytes).map_err(|_| damaged())?;
        if rest.is_empty() { Ok(invitation) } else { Err(damaged()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn an_invitation_survives_text_and_no_text_makes_the_parser_panic(text in "\\PC*", cut in 0usize..200) {
            let invitation = Invitation {
                secret: [7; 16],
                ca_fingerprint: [9; 32],
                contacts: vec!["n1.example.org:7500".into(), "[2001:db8::1]:7500".into()],
            };
            let written = invitation.to_string();
            prop_assert!(written.parse::<Invitation>().is_ok_and(|read| read == invitation));
            prop_assume!(cut < written.len());
            prop_assert!(written[..cut].parse::<Invitation>().is_err());
            drop(format!("{PREFIX}{text}").parse::<Invitation>());
        }
    }
}
