//! Random bytes from the operating system, as a trait that a simulation can
//! seed.

use ring::rand::{SecureRandom, SystemRandom};

/// A source of random bytes: the operating system, or a seeded generator in a
/// simulation.
pub trait Entropy: Send + Sync + 'static {
    /// Fills `bytes` with random bytes fit for keys and nonces.
    ///
    /// # Errors
    /// The operating system gave no random bytes. Callers must not go on
    /// without.
    fn fill(&self, bytes: &mut [u8]) -> std::io::Result<()>;
}

impl dyn Entropy {
    pub fn number(&self) -> std::io::Result<u64> {
        let mut bytes = [0; 8];
        self.fill(&mut bytes)?;
        Ok(u64::from_le_bytes(bytes))
    }
}

pub struct OsEntropy;

impl Entropy for OsEntropy {
    fn fill(&self, bytes: &mut [u8]) -> std::io::Result<()> {
        SystemRandom::new()
            .fill(bytes)
            .map_err(|_| std::io::Error::other("the operating system's random number generator failed"))
    }
}
