//! The formats of a segment, which its header names.

/// Decides which entries a segment can have, and how its root is computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SegmentFormat {
    /// Every object is in fragments, and the root is that of a Merkle tree over the entries.
    V1,
    /// Small objects are records in runs, and the root is this hash of the file.
    V2(RootHash),
}

/// The hash function for the root of a segment of format 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RootHash {
    /// SHA-256, which FIPS approves.
    Sha256,
    /// BLAKE3, without a key and with 32 bytes of output.
    Blake3,
}

impl RootHash {
    /// Returns SHA-256 if this processor has instructions for it and no wide vectors for BLAKE3,
    /// and otherwise BLAKE3.
    #[must_use]
    pub fn fastest() -> Self {
        if processor_favours_sha256() {
            Self::Sha256
        } else {
            Self::Blake3
        }
    }
}

#[cfg(target_arch = "x86_64")]
fn processor_favours_sha256() -> bool {
    std::arch::is_x86_feature_detected!("sha") && !std::arch::is_x86_feature_detected!("avx2")
}

#[cfg(target_arch = "aarch64")]
fn processor_favours_sha256() -> bool {
    std::arch::is_aarch64_feature_detected!("sha2")
}

#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
fn processor_favours_sha256() -> bool {
    false
}
