//! Firmware: the keys of vendors, the images that are approved, and what devices run.
//!
//! Keys and images are documents of the kind `firmware`. The cluster has no file of an image.

mod approved;
mod change;
mod cms;
mod device;
mod image_file;
mod key;
mod signature;

pub use approved::{Approved, Basis, Entry, ImageView, KeyView};
pub use change::{Approver, Change};
pub use device::{DeviceFirmware, InstalledVersion, check_models, model_hint};
pub use image_file::ImageFile;
pub use kms_client::documents::{FirmwareImage, FirmwareKey};
pub use signature::Signature;
