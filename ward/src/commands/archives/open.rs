//! Opens the archive that a command was given.

use std::sync::Arc;

use archive::reader::{Archive, S3Store, StoreSettings};
use common::reason::Reason as KmsReason;

use crate::arguments::GlobalOptions;
use crate::client::no_cluster;
use crate::error::Failure;

/// Opens the archive of the data directory, or the folder or the store that is one itself.
pub(super) fn archive(global: &GlobalOptions) -> Result<Archive, Failure> {
    if let Some(dir) = &global.archive_dir {
        if let Some(url) = dir.to_str().filter(|dir| dir.starts_with("s3://")) {
            let store = S3Store::new(StoreSettings::from_environment(url))?;
            return Ok(Archive::in_store(Arc::new(store))?);
        }
        return Ok(Archive::open(dir)?);
    }
    let dir = &global.data_dir;
    Archive::open(dir).map_err(|error| {
        if error.reason() == KmsReason::NotInitialised {
            no_cluster(dir, "no archive")
        } else {
            error.into()
        }
    })
}
