//! Counts the cases that are open, and their deadlines. Drills are left out.

use cases::Listed;
use serde::Serialize;

#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Incidents {
    pub(crate) open: u64,
    /// This and the next are also of closed cases: a duty to report outlasts the closing.
    pub(crate) overdue_deadlines: u64,
    pub(crate) next_deadline_ms: Option<u64>,
}

impl Incidents {
    pub(super) fn new(listed: &[Listed], now_ms: u64) -> Self {
        let real = || {
            listed
                .iter()
                .map(|it| &it.summary)
                .filter(|it| !it.is_drill)
        };
        let deadlines_ms = || real().flat_map(|it| it.deadlines_ms.values().copied());

        Self {
            open: real().filter(|it| it.closed_ms == 0).count() as u64,
            overdue_deadlines: deadlines_ms().filter(|ms| *ms < now_ms).count() as u64,
            next_deadline_ms: deadlines_ms().filter(|ms| *ms >= now_ms).min(),
        }
    }
}
