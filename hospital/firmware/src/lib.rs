//! Firmware: the keys of vendors, the images that are approved, and what devices run.
//!
//! Keys and images are documents of the kind `firmware`. The cluster has no file of an image.
//!
//! # Where to change what
//!
//! * What each approval rests on: `approved.rs`
//! * Which keys and signature algorithms are accepted: `key.rs`
//! * Which signers below a vendor's CA count: `chain.rs`
//! * The formats of signatures: `signature.rs`
//! * Signed lists of digests: `checksums.rs`
//! * The structure of a CMS signature, and its hashes: `cms.rs`
//! * Storing a key or an image: `change.rs`
//! * Whether a device runs an approved image, or may get one: `device.rs`

mod approved;
mod chain;
mod change;
mod checksums;
mod cms;
mod device;
mod image_file;
mod key;
mod pss;
mod signature;

pub use approved::{Approved, Basis, Entry, ImageView, KeyView};
pub use change::{Approver, Change};
pub use checksums::decode_checksums;
pub use device::{DeviceFirmware, InstalledVersion, check_models, model_hint};
pub use image_file::ImageFile;
pub use kms_client::documents::{FirmwareImage, FirmwareKey};
pub use signature::Signature;
