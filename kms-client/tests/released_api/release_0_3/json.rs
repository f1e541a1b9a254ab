//! Models that print themselves as JSON.

use kms_client::model::{Administrator, LostVersion, SecurityWarning};
use serde::Serialize;

fn models() {
    fn is<T: Serialize>() {}
    is::<Administrator>();
    is::<LostVersion>();
    is::<SecurityWarning>();
}
