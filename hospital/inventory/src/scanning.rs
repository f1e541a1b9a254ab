//! Which devices a vulnerability scanner must not touch.

use crate::field::{Field, SCANNING_ALLOWED};
use crate::row::Row;

impl Row {
    /// Critical devices are, unless people have declared otherwise. A device gets its class by what
    /// it sends, so no class takes it off the list.
    #[must_use]
    pub fn is_excluded_from_scans(&self) -> bool {
        let own = self.declared.get(Field::Scanning);
        if !own.is_empty() {
            return own != SCANNING_ALLOWED;
        }

        let has_declared_model = !self.declared.get(Field::Model).is_empty();
        match self.of_model(Field::Scanning) {
            SCANNING_ALLOWED if has_declared_model => false,
            SCANNING_ALLOWED | "" => self.declared.needs_naming(),
            _ => true,
        }
    }
}
