//! Chooses between libraries by the features of the processor.

/// A library that implements the ciphers of TLS and QUIC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CipherLibrary {
    AwsLc,
    Ring,
}

impl CipherLibrary {
    /// The library with the faster AES-GCM on this processor. AWS-LC uses the vector AES instructions only together
    /// with AVX-512. ring uses them with AVX2, so it is faster on processors such as AMD's Zen 3.
    pub fn fastest() -> Self {
        #[cfg(target_arch = "x86_64")]
        if is_x86_feature_detected!("vaes")
            && is_x86_feature_detected!("vpclmulqdq")
            && !is_x86_feature_detected!("avx512f")
        {
            return Self::Ring;
        }
        Self::AwsLc
    }
}
