//! Hashes and verifies passwords with Argon2id. Each call takes 19 MiB and tens of milliseconds.

use argon2::{Argon2, Params, PasswordHash, PasswordHasher as _, PasswordVerifier as _};

use crate::error::{AccountError, Message};

pub const CHARS_MIN: usize = 12;
const BYTES_MAX: usize = 256;

pub fn check(password: &str) -> Result<(), AccountError> {
    if password.chars().count() < CHARS_MIN || password.len() > BYTES_MAX {
        let rule =
            format!("a password must have at least {CHARS_MIN} characters, and at most {BYTES_MAX} bytes");
        return Err(AccountError::Invalid(Message::about("PasswordLength", &CHARS_MIN, rule)));
    }
    Ok(())
}

/// Returns the hash in the PHC string format, which includes the salt and the parameters.
pub fn hash(password: &str, salt: [u8; 16]) -> Result<String, AccountError> {
    let hash = Argon2::default().hash_password_with_salt(password.as_bytes(), &salt);
    Ok(hash.map_err(|error| AccountError::Internal(error.to_string()))?.to_string())
}

/// Whether the password matches the hash. Without a hash it takes as long, so that the time of a response
/// does not reveal which users exist.
pub fn verify(password: &str, stored: Option<&str>) -> bool {
    // Hashes also come from linked sites, which must not choose how much memory and time a node spends.
    let is_affordable =
        |params: Params| params.m_cost() <= 4 * Params::DEFAULT_M_COST && params.t_cost() <= 8;
    let stored = stored.and_then(|stored| PasswordHash::new(stored).ok());
    match stored.filter(|stored| Params::try_from(stored).is_ok_and(is_affordable)) {
        Some(stored) => Argon2::default().verify_password(password.as_bytes(), &stored).is_ok(),
        None => {
            std::hint::black_box(hash(password, [0; 16])).ok();
            false
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_right_password_matches() {
        let stored = hash("correct horse battery", [7; 16]).unwrap();
        assert!(stored.starts_with("$argon2id$"));
        assert!(verify("correct horse battery", Some(&stored)));
        assert!(!verify("correct horse batterz", Some(&stored)));
        assert!(!verify("correct horse battery", None));
    }

    #[test]
    fn a_hash_that_would_take_terabytes_is_not_computed() {
        let stored = hash("correct horse battery", [7; 16]).unwrap().replace("m=19456", "m=4000000000");
        assert!(stored.contains("m=4000000000") && !verify("correct horse battery", Some(&stored)));
    }
}
