//! What the readers of all formats share.

use crate::limits::IMPORT_WARNINGS_MAX;

/// What could not be read of a file. The warnings never repeat its content.
#[derive(Debug, Default)]
pub(crate) struct Problems {
    pub(crate) unreadable: u64,
    pub(crate) warnings: Vec<String>,
}

impl Problems {
    pub(crate) fn unreadable(&mut self, warning: String) {
        self.unreadable += 1;
        self.warn(warning);
    }

    pub(crate) fn warn(&mut self, warning: String) {
        if self.warnings.len() < IMPORT_WARNINGS_MAX {
            self.warnings.push(warning);
        }
    }
}

/// The MAC address of one interface: neither a group's nor zeros.
pub(super) fn unicast_mac(text: &str) -> Option<String> {
    let mac = collector_api::fact::normal_mac(text)?;
    let is_group = u8::from_str_radix(&mac[..2], 16).ok()? & 1 == 1;
    (!is_group && mac != "00:00:00:00:00:00").then_some(mac)
}
