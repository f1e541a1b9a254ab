//! What a scan has tested of one host: it contradicts an older result only if it has looked for it.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::alert::Alert;
use super::port::Transport;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scan {
    pub options: Arc<ScanOptions>,
    /// The scripts that have printed something, and whether they have worked.
    pub scripts: Vec<(String, bool)>,
    /// Whether a port of UDP gave no answer, as an open one may. Then only `closed_udp` are closed.
    pub has_unanswered_udp: bool,
    pub closed_udp: Vec<u16>,
}

/// What is the same for all hosts of a scan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScanOptions {
    pub ports: Vec<(Transport, RangeInclusive<u16>)>,
    /// The value of `--script`, or empty.
    pub scripts: String,
}

/// What open findings wait for a scan of, because the host that had it is no longer stored or no
/// longer their device.
#[derive(Debug, Default)]
pub struct Retests {
    pub ports: BTreeSet<(Transport, u16)>,
    /// Each script with the port that it has tested.
    pub scripts: BTreeSet<(String, Option<(Transport, u16)>)>,
}

impl Scan {
    /// Whether a port that it has not found open is closed or blocked.
    pub(super) fn can_close(&self, (transport, number): (Transport, u16)) -> bool {
        if transport == Transport::Udp && self.has_unanswered_udp {
            return self.closed_udp.contains(&number);
        }
        self.has_tested((transport, number))
    }

    fn has_tested(&self, (transport, number): (Transport, u16)) -> bool {
        let mut ranges = self.options.ports.iter();
        ranges.any(|(by, range)| *by == transport && range.contains(&number))
    }

    /// Most scripts print nothing for a host that is not vulnerable, so the selection counts too.
    pub(super) fn has_repeated(&self, alert: &Alert) -> bool {
        let selected = &self.options.scripts;
        let is_selected = (!selected.is_empty() && *selected == alert.scripts)
            || selected.split(',').any(|it| it == alert.id);
        let printed = self.scripts.iter().find(|(id, _)| *id == alert.id);
        let has_reached =
            |port| self.has_tested(port) && (printed.is_some() || self.can_close(port));
        alert.port.is_none_or(has_reached)
            && printed.map_or(is_selected, |(_, has_worked)| *has_worked)
    }
}
