//! When each tool has seen a host. That a tool reports nothing means something only in that time.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::sighting::Source;
use crate::limits::LOG_PAUSE_MAX_MS;

/// For each tool, the start and end of the latest period without a long pause. Stored as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watched(pub BTreeMap<Source, (u64, u64)>);

impl Watched {
    pub fn add(&mut self, source: Source, period: (u64, u64)) {
        let known = self.0.entry(source).or_insert(period);
        *known = joined(*known, period);
    }

    pub fn merge(&mut self, other: Self) {
        for (source, period) in other.0 {
            self.add(source, period);
        }
    }
}

/// Both periods as one, or the later one if there is a long pause between them.
pub(super) fn joined(one: (u64, u64), other: (u64, u64)) -> (u64, u64) {
    let earlier = one.min(other);
    let later = one.max(other);
    if later.0.saturating_sub(earlier.1) > LOG_PAUSE_MAX_MS {
        return later;
    }
    (earlier.0, earlier.1.max(later.1))
}
