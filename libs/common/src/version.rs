//! The version of Ward that programs print, and that reports and exports name.

/// The number of the release. It is not the version of this crate, which stays 0.1.x with
/// `kms-client`; a test of `ward` compares it with the version of the packages.
pub const VERSION: &str = "0.4.0";
