//! The file by which a cluster recognises its target (ADR 0090). Listings do not show it.

use std::io::{self, Write};

use common::known_store::unless_absent;
use envelope::id::ClusterId;

use super::{Location, Target};

impl Target {
    pub(crate) fn is_marked(&self, cluster: ClusterId) -> io::Result<bool> {
        let name = mark_name(cluster);
        match &self.0 {
            Location::Folder(dir) => dir.join(name).try_exists(),
            Location::Store(store, path) => {
                let read = store.read_range(&format!("{path}{name}"), 0..1);
                Ok(unless_absent(read)?.is_some())
            }
        }
    }

    /// Makes this the cluster's target, for all its nodes.
    pub(crate) fn mark(&self, cluster: ClusterId) -> io::Result<()> {
        if self.is_marked(cluster)? {
            return Ok(());
        }

        let mut upload = self.begin_upload(&mark_name(cluster))?;
        writeln!(upload, "{cluster}")?;
        upload.finish()
    }
}

fn mark_name(cluster: ClusterId) -> String {
    format!(".backups-{cluster}.id")
}
