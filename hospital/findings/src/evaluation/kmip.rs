//! The destroyed KMIP objects, as rows for their rule.

use common::time::date_and_minute;
use inventory::{Row, State};
use kms_client::kmip::DescribeKmipResponse;

#[derive(Default)]
pub struct DestroyedObjects {
    pub(super) groups: Vec<Group>,
    /// Whether the cluster has listed all groups.
    pub(super) is_complete: bool,
}

/// What one party has destroyed in one hour. A decision about it covers no later hour.
pub(super) struct Group {
    /// Like that of an unknown host, with an id such as `kmip:vms`.
    pub(super) row: Row,
    pub(super) scope: String,
    pub(super) by: String,
    pub(super) hour: String,
    pub(super) hour_ms: u64,
    pub(super) count: u32,
}

impl DestroyedObjects {
    #[must_use]
    pub fn new(described: DescribeKmipResponse) -> Self {
        let groups = described.destructions.into_iter().map(|group| Group {
            row: Row {
                id: format!("kmip:{}", group.scope),
                state: State::Unknown,
                ..Row::default()
            },
            scope: group.scope,
            by: group.by,
            hour: date_and_minute(group.hour_ms),
            hour_ms: group.hour_ms,
            count: group.count,
        });

        Self {
            groups: groups.collect(),
            is_complete: !described.has_more_destructions,
        }
    }
}
