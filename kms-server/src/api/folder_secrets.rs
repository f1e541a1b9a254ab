//! Finds the secrets that a copy of a node's data folder would include.

use std::path::Path;

use common::operator_role::OperatorRole;
use net::identity::{CertificateInfo, IdentityDir};
use ward_proto::v1::DataFolder;

use crate::seal::SealSettings;
use crate::state::{Index, Role};

#[derive(Clone)]
pub(crate) struct FolderSecrets {
    has_seal: bool,
    /// Of the operators whose keys are in the folders directly below it.
    operators: Vec<CertificateInfo>,
}

impl FolderSecrets {
    /// `None` if the folder cannot be read. Blocking.
    pub(crate) fn find(dir: &Path, seals: &SealSettings) -> Option<Self> {
        let dir = dir.canonicalize().ok()?;
        let pin_file = seals.pkcs11.iter().map(|token| &token.pin_file);
        let mut files = seals.file.iter().chain(pin_file);
        let entries = std::fs::read_dir(&dir).ok()?.flatten().take(ENTRIES_MAX);
        let holders = entries.filter_map(|entry| IdentityDir::new(entry.path()).key_holder());
        let operators = holders.filter(|it| it.id.role() == net::identity::Role::Operator);
        Some(Self {
            has_seal: files.any(|file| file.canonicalize().is_ok_and(|it| it.starts_with(&dir))),
            operators: operators.collect(),
        })
    }

    /// A key counts only while the cluster accepts it as an administrator's.
    pub(crate) fn message(&self, index: &Index) -> DataFolder {
        let is_administrator = |holder: &CertificateInfo| {
            let id = holder.id.id();
            let roles = index.operator_roles(id);
            index.accepts(Role::Operator, id, &holder.spki_sha256) == Some(true)
                && roles.contains(OperatorRole::Administrator)
        };
        DataFolder {
            has_seal: self.has_seal,
            has_administrator_key: self.operators.iter().any(is_administrator),
        }
    }
}

/// A node's folder has about a dozen.
const ENTRIES_MAX: usize = 1_024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seal_is_found_also_through_a_link() {
        let root = tempfile::tempdir().unwrap();
        let [dir, inside, outside, link] =
            ["node", "node/seal", "node-seal", "link"].map(|name| root.path().join(name));
        std::fs::create_dir(&dir).unwrap();
        std::fs::write(&inside, "").unwrap();
        std::fs::write(&outside, "").unwrap();
        std::os::unix::fs::symlink(&inside, &link).unwrap();
        for (file, expected) in [(inside, true), (link, true), (outside, false)] {
            let seals = SealSettings {
                file: Some(file),
                pkcs11: None,
            };
            let found = FolderSecrets::find(&dir, &seals).unwrap();
            assert_eq!(found.has_seal, expected);
        }
    }
}
