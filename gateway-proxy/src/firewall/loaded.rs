//! `firewall.json` in a gateway's `state_dir`: which rules the kernel had, and when.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use common::status::Status;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::rules::RuleSet;
use crate::limits::{FIREWALL_CHECK_AGE_MAX, ROUTES_FILE_BYTES_MAX};

/// The whole file.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct LoadedRules {
    /// Rules do not outlast a boot.
    pub boot_id: String,
    /// When `--follow` last found them in the kernel, on `CLOCK_BOOTTIME`. `None` from the printed
    /// script, whose rules count for the whole boot.
    pub checked_ms: Option<u64>,
    /// The rules.
    pub intercepted: RuleSet,
}

impl LoadedRules {
    /// Where the file is.
    #[must_use]
    pub fn path(state_dir: &Path) -> PathBuf {
        state_dir.join("firewall.json")
    }

    /// Whether the file is recent enough to count.
    pub(super) fn status(&self, boot_id: &str, now: Duration) -> Status {
        if boot_id.is_empty() || self.boot_id != boot_id {
            return Status::unknown("the rules were loaded before this boot");
        }
        match self.checked_ms {
            Some(checked_ms) => {
                let age = now.checked_sub(Duration::from_millis(checked_ms));
                Status::observed("the kernel had the rules", age, FIREWALL_CHECK_AGE_MAX)
            }
            None => Status::observed("the script ran after the boot", Some(now), Duration::MAX),
        }
    }
}

/// Reads a file of rules.
///
/// # Errors
/// It is missing, unreadable, too long or malformed.
pub fn read_json<T: DeserializeOwned>(path: &Path) -> io::Result<T> {
    let mut bytes = Vec::new();
    File::open(path)?
        .take(ROUTES_FILE_BYTES_MAX)
        .read_to_end(&mut bytes)?;
    Ok(serde_json::from_slice(&bytes)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_counts_for_ten_seconds_and_a_script_for_its_boot() {
        for (boot_id, checked_ms, is_good) in [
            ("this", Some(90_000), true),
            ("this", Some(89_999), false),
            ("this", Some(100_001), false),
            ("this", None, true),
            ("former", Some(100_000), false),
            ("former", None, false),
        ] {
            let loaded = LoadedRules {
                boot_id: boot_id.to_owned(),
                checked_ms,
                intercepted: RuleSet::default(),
            };
            let status = loaded.status("this", Duration::from_secs(100));
            assert_eq!(status.is_good(), is_good, "{loaded:?}");
        }
    }
}
