//! Lists and ranges in S3-compatible stores.

use std::ops::Range;

use kms_client::archive::{S3Store, Trial};

use crate::any;

fn trial(it: Trial) {
    let Trial {
        replaces: _,
        keeps_versions: _,
    } = it;
}
fn s3_store() {
    let _: std::io::Result<Vec<String>> = any::<&S3Store>().versioned_names(any::<&str>());
    let _: std::io::Result<Vec<String>> = any::<&S3Store>().names_ending_in(any::<&str>());
    let _: std::io::Result<(Vec<u8>, u64)> =
        any::<&S3Store>().read_range(any::<&str>(), any::<Range<u64>>());
}
