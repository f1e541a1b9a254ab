//! What a scan has tested of one host: it contradicts an older result only if it has looked for it.

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::alert::Alert;
use super::port::Transport;

/// See the module.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Scan {
    pub(crate) options: Arc<ScanOptions>,
    /// The scripts that have printed something, and whether they have worked.
    pub(crate) scripts: Vec<(String, bool)>,
}

/// What is the same for all hosts of a scan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ScanOptions {
    pub(crate) ports: Vec<(Transport, RangeInclusive<u16>)>,
    /// The value of `--script`, or empty.
    pub(crate) scripts: String,
}

impl Scan {
    pub(super) fn has_tested(&self, (transport, number): (Transport, u16)) -> bool {
        let mut ranges = self.options.ports.iter();
        ranges.any(|(by, range)| *by == transport && range.contains(&number))
    }

    /// Most scripts print nothing for a host that is not vulnerable, so the selection counts too.
    pub(super) fn has_repeated(&self, alert: &Alert) -> bool {
        let selected = &self.options.scripts;
        let is_selected = (!selected.is_empty() && *selected == alert.scripts)
            || selected.split(',').any(|it| it == alert.id);
        let printed = self.scripts.iter().find(|(id, _)| *id == alert.id);
        alert.port.is_none_or(|port| self.has_tested(port))
            && printed.map_or(is_selected, |(_, has_worked)| *has_worked)
    }
}
