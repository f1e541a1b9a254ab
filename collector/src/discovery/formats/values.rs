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

/// A unicast MAC address in lower case with colons, from any common notation.
pub(super) fn normal_mac(text: &str) -> Option<String> {
    let digits = text.trim().replace([':', '-', '.'], "");
    let bytes = <[u8; 6]>::try_from(hex::decode(digits).ok()?).ok()?;
    let is_unicast = bytes[0] & 1 == 0 && bytes != [0; 6];
    is_unicast.then(|| bytes.map(|byte| format!("{byte:02x}")).join(":"))
}
