//! The disks of Ward's own processes, as rows for their rule.

use common::disk::{DiskLevel, DiskReport};
use inventory::{Row, State};
use kms_client::health::{ClusterDisks, DiskOwner};

#[derive(Clone, Default)]
pub struct ProcessDisks {
    /// Each row is like that of an unknown host, with an id such as `gateway:core-1`.
    pub(super) processes: Vec<(Row, Vec<DiskReport>)>,
    /// Whether the cluster has answered, so that a process that is not listed was removed.
    pub(super) is_complete: bool,
}

impl ProcessDisks {
    #[must_use]
    pub fn new(collector: Vec<DiskReport>, cluster: Option<&ClusterDisks>) -> Self {
        let row = |id| Row {
            id,
            state: State::Unknown,
            ..Row::default()
        };

        let mut processes = vec![(row("ward:collector".to_owned()), collector)];
        for (owner, reports) in cluster.into_iter().flatten() {
            let id = match owner {
                DiskOwner::Node(id) => format!("node:{id}"),
                DiskOwner::Gateway(id) => format!("gateway:{id}"),
            };
            processes.push((row(id), reports.clone()));
        }

        Self {
            processes,
            is_complete: cluster.is_some(),
        }
    }

    /// The process and the level of each disk that is low or full.
    pub fn shortages(&self) -> impl Iterator<Item = (&str, DiskLevel)> {
        let levels = self
            .disks()
            .map(|(row, disk)| (row.id.as_str(), disk.level()));
        levels.filter(|(_, level)| *level >= DiskLevel::Low)
    }

    pub(super) fn disks(&self) -> impl Iterator<Item = (&Row, &DiskReport)> {
        let processes = self.processes.iter();
        processes.flat_map(|(row, disks)| disks.iter().map(move |disk| (row, disk)))
    }
}
