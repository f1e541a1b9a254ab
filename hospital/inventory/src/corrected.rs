//! Refused addresses that were a mistake, which somebody has corrected since.
//!
//! Such a host stays in lists and findings. It needs attention again as soon as it is seen again.

use std::collections::HashMap;

use crate::row::{Row, State};

impl Row {
    /// Whether it is an unknown host that somebody still has to look into.
    #[must_use]
    pub fn is_open_unknown(&self) -> bool {
        self.state == State::Unknown && self.corrected_ms == 0
    }
}

/// Appends the hosts with their [`Row::corrected_ms`]. A correction is a change of a route at the
/// listener that refused the host, or the first traffic on such a route.
pub(crate) fn append_marked(mut devices: Vec<Row>, mut unknown: Vec<Row>) -> Vec<Row> {
    let mut by_listener = HashMap::<&str, u64>::new();
    for device in &devices {
        for route in &device.routes {
            let used = device.peers.iter().filter(|it| it.name == route.service);
            let first_ms = used.map(|it| it.first_seen_ms).min().unwrap_or(0);
            let latest_ms = by_listener.entry(route.listen.as_str()).or_default();
            *latest_ms = first_ms.max(route.changed_ms).max(*latest_ms);
        }
    }
    for host in &mut unknown {
        let corrections = host.peers.iter().map(|peer| {
            let time_ms = by_listener.get(peer.name.as_str()).copied().unwrap_or(0);
            let is_corrected = peer.refused && time_ms > host.last_seen_ms;
            if is_corrected { time_ms } else { 0 }
        });
        host.corrected_ms = corrections.min().unwrap_or(0);
    }
    devices.append(&mut unknown);
    devices
}
