//! `ward backup show`, and what all commands show of a backup's file.

use std::path::{Path, PathBuf};

use common::text::{counted, grouped, size};
use common::time::rfc3339_or_unknown;
use kms_server::backup::{Backup, BackupError, SealSummary};
use net::identity::spki_sha256;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::identity_dir;
use crate::error::{Failure, Reason};
use crate::known_authorities;
use crate::output::{Output, print, print_note};
use crate::time::{shown_again, with_shown_times};

/// Shows a backup; fails afterwards if it is another cluster's, or an increment is unusable.
pub(crate) fn run(global: &GlobalOptions, path: &Path) -> Result<(), Failure> {
    let backup = read(path)?;
    let view = InspectView {
        file: FileView::of(&backup)?,
        same_cluster: is_same_cluster(global, &backup)?,
    };
    print(global.format(), &view)?;
    if view.same_cluster == Some(false) {
        return Err(foreign(global, &backup));
    }
    let reaches = backup.last().index;
    let gap = |increment| Err(BackupError::Gap { reaches, increment }.into());
    backup.unusable.map_or(Ok(()), gap)
}

/// Reads a backup's file with its increments, or the newest one in a folder.
pub(super) fn read(path: &Path) -> Result<Backup, Failure> {
    let backup = Backup::inspect(path).map_err(|error| Failure::from(error).of(path.display()))?;

    if let Some(fork) = backup.fork().filter(|_| path.is_dir()) {
        print_note(format_args!(
            "warning: {}. This is the newest backup of generation {}; name a file for another one",
            with_shown_times(&fork.to_string()),
            backup.last().generation()
        ));
    }
    Ok(backup)
}

/// Whether the authority of the identity in the data directory has signed it; `None` where there is
/// no identity. Anybody can make a backup that is signed by an authority of their own.
pub(super) fn is_same_cluster(
    global: &GlobalOptions,
    backup: &Backup,
) -> Result<Option<bool>, Failure> {
    let known = match identity_dir(global) {
        Err(failure) if *failure.reason() == Reason::NO_CLUSTER => return Ok(None),
        dir => known_authorities::load(&dir?)?,
    };
    Ok(Some(known.contains(&authority_sha256(backup)?)))
}

/// The failure for a backup that another authority has signed.
pub(super) fn foreign(global: &GlobalOptions, backup: &Backup) -> Failure {
    let sentence = format!(
        "{} is a backup of another cluster than that of {}: name an identity of its cluster with \
         --data-dir, or an empty folder. If it is older than a rotation of the authority, run \
         `ward ca export` first, which saves the retired ones",
        backup.path.display(),
        global.data_dir.display()
    );
    Failure::new(Reason::CERTIFICATE_FOREIGN, sentence)
}

fn authority_sha256(backup: &Backup) -> Result<[u8; 32], Failure> {
    Ok(spki_sha256(&backup.full.header.authority_der()?.into())?)
}

#[derive(Serialize)]
pub(super) struct FileView {
    pub(super) file: PathBuf,
    pub(super) backup_id: String,
    cluster_id: String,
    ca_sha256: String,
    generation: u32,
    /// Of the full backup, as are the fields up to `bytes`.
    index: u64,
    created: String,
    keys: u64,
    devices: u64,
    bytes: u64,
    seals: Vec<SealView>,
    increments: usize,
    /// Of the last increment, or of the full backup.
    through_index: u64,
    through: String,
}

/// A seal that opens a backup.
#[derive(Serialize)]
struct SealView {
    name: String,
    /// Null unless it is shares.
    threshold: Option<u8>,
    count: Option<u8>,
}

impl FileView {
    pub(super) fn of(backup: &Backup) -> Result<Self, Failure> {
        let header = &backup.full.header;
        let manifest = &backup.full.manifest;
        let seal = |seal: &SealSummary| SealView {
            name: seal.name.clone(),
            threshold: seal.shares.map(|(threshold, _)| threshold),
            count: seal.shares.map(|(_, count)| count),
        };
        Ok(Self {
            file: backup.path.clone(),
            backup_id: header.backup_id.clone(),
            cluster_id: header.cluster_id.clone(),
            ca_sha256: hex::encode(authority_sha256(backup)?),
            generation: header.generation().number(),
            index: header.index,
            created: rfc3339_or_unknown(header.created_ms),
            keys: manifest.keys,
            devices: manifest.devices,
            bytes: backup.full.bytes,
            seals: header.seals.iter().map(seal).collect(),
            increments: backup.increments.len(),
            through_index: backup.last().index,
            through: rfc3339_or_unknown(backup.last().created_ms),
        })
    }

    /// `index 48 211, 1 204 keys, 812 devices, 3.1 MB`.
    pub(super) fn contents(&self) -> String {
        let keys = counted(self.keys, "key");
        let devices = counted(self.devices, "device");
        let index = grouped(self.index);
        let size = size(self.bytes);
        format!("index {index}, {keys}, {devices}, {size}")
    }

    /// `opens with: file seal, 3 of 5 shares`.
    pub(super) fn opens_with(&self) -> String {
        let seals: Vec<_> = self.seals.iter().map(SealView::description).collect();
        format!("opens with: {}", seals.join(", "))
    }

    /// A line, unless there are no increments.
    pub(super) fn increments(&self) -> String {
        let index = grouped(self.through_index);
        let time = shown_again(&self.through);
        match self.increments as u64 {
            0 => String::new(),
            count => format!(
                "{} up to index {index} at {time}\n",
                counted(count, "increment")
            ),
        }
    }

    /// Who has signed it. Without an identity the reader has to compare the hash.
    pub(super) fn signer(&self, same_cluster: Option<bool>) -> String {
        match same_cluster {
            // People copy the hash into their safe. A pipe has it in JSON.
            Some(true) if crate::screen::get().is_some() => {
                format!("signed by the cluster, with ca sha256 {}", self.ca_sha256)
            }
            Some(true) => "signed by the cluster".to_owned(),
            Some(false) => "signed by another cluster".to_owned(),
            None => format!(
                "signed by the authority with ca sha256 {} (not compared: no identity here)",
                self.ca_sha256
            ),
        }
    }
}

impl SealView {
    fn description(&self) -> String {
        match (self.threshold.zip(self.count), self.name.split(':').next()) {
            (Some((threshold, count)), _) => format!("{threshold} of {count} shares"),
            (None, Some("pkcs11")) => "PKCS#11 seal".to_owned(),
            (None, kind) => format!("{} seal", kind.unwrap_or_default()),
        }
    }
}

/// What is known of a backup without a seal.
#[derive(Serialize)]
struct InspectView {
    #[serde(flatten)]
    file: FileView,
    /// Null without an identity to compare with.
    same_cluster: Option<bool>,
}

impl Output for InspectView {
    fn text(&self) -> String {
        let file = &self.file;
        let seals: Vec<_> = file.seals.iter().map(|seal| &*seal.name).collect();
        format!(
            "backup {} of cluster {}, generation {}, made {}\n{}; {}\nseals: {}\n{}{}, whole\n",
            file.backup_id,
            file.cluster_id,
            file.generation,
            shown_again(&file.created),
            file.contents(),
            file.opens_with(),
            seals.join(", "),
            file.increments(),
            file.signer(self.same_cluster)
        )
    }
}
