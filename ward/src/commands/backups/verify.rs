//! `ward backup verify`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use common::status::Status;
use kms_client::Client;
use kms_server::backup::{Backup, BackupError};
use kms_server::seal::{SealSecret, SealSettings};
use kms_server::{Config, NodeError};
use serde::Serialize;

use super::inspect::{FileView, foreign, is_same_cluster, read};
use crate::arguments::GlobalOptions;
use crate::client::identity_dir;
use crate::error::{Failure, Reason};
use crate::output::{Output, print, print_note};
use crate::{runtime, shares};

/// Which backup, and with which seal.
#[derive(Args, Debug)]
pub(crate) struct VerifyArguments {
    /// The backup, NAME.wbk, with its increments next to it; or a folder, for its newest backup.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    seal: SealChoice,
}

/// What opens the backup.
#[derive(Args, Debug)]
#[group(multiple = false)]
struct SealChoice {
    /// With shares, typed without echo; if standard input is no terminal, one a line from it.
    #[arg(long)]
    shares: bool,
    /// With this seal file [default: seal/root in the data directory].
    #[arg(long, value_name = "FILE")]
    seal: Option<PathBuf>,
    /// With the seal file or the PKCS#11 token of this node.toml.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

/// Verifies a backup, and reports that to its cluster if that answers.
pub(crate) fn run(global: &GlobalOptions, arguments: VerifyArguments) -> Result<(), Failure> {
    let backup = read(&arguments.file)?;
    let same_cluster = is_same_cluster(global, &backup)?;
    if same_cluster == Some(false) {
        return Err(foreign(global, &backup));
    }
    let secret = match (arguments.seal.seal, arguments.seal.config) {
        (None, None) if arguments.seal.shares => secret_of_shares(&backup)?,
        (None, None) => backup.secret(&own_seal(&global.data_dir)?)?,
        (_, Some(config)) => secret_of_node(
            &backup,
            Config::load(&config).map_err(NodeError::from)?.seals,
        )?,
        (file, None) => backup.secret(&SealSettings { file, pkcs11: None })?,
    };
    let sample_keys = backup.verify(&secret)?.sample_keys;
    let status = Status::observed_now(format!(
        "whole; {sample_keys} of {sample_keys} sample keys open"
    ));
    let seal = secret.name();
    drop(secret);
    let file = FileView::of(&backup)?;
    let recorded = runtime::block_on(record(global, &backup));
    let view = VerifiedView {
        file,
        same_cluster,
        seal,
        sample_keys,
        status,
        recorded: recorded.is_ok(),
        not_recorded: recorded.err().map(|failure| match same_cluster {
            Some(_) => failure.sentence().to_owned(),
            None => "name an operator's identity with --data-dir for that".to_owned(),
        }),
    };
    print(global.format(), &view)
}

/// The file seal of a data directory or of a node's folder.
fn own_seal(data_dir: &Path) -> Result<SealSettings, Failure> {
    let file = data_dir.join("seal").join("root");
    if !file.exists() {
        let sentence = format!(
            "there is no seal file {}: open the backup with --seal FILE, --config FILE or --shares",
            file.display()
        );
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence).into_wrong_usage());
    }
    Ok(SealSettings {
        file: Some(file),
        pkcs11: None,
    })
}

/// Tries both the token and the file of a node, and names the one that fails while the other opens.
fn secret_of_node(backup: &Backup, seals: SealSettings) -> Result<SealSecret, Failure> {
    if seals.file.is_none() || seals.pkcs11.is_none() {
        return Ok(backup.secret(&seals)?);
    }
    let SealSettings { file, pkcs11 } = seals;
    let token = backup.secret(&SealSettings { file: None, pkcs11 });
    let file = backup.secret(&SealSettings { file, pkcs11: None });
    let (secret, warning) = either_seal(token, file)?;
    warning.into_iter().for_each(print_note);
    Ok(secret)
}

/// The secret of the token or else of the file, with a warning if only one has opened.
fn either_seal<T>(
    token: Result<T, BackupError>,
    file: Result<T, BackupError>,
) -> Result<(T, Option<String>), Failure> {
    let (secret, failed, error) = match (token, file) {
        (Ok(secret), Ok(_)) => return Ok((secret, None)),
        (Ok(secret), Err(error)) => (secret, "seal file", error),
        (Err(error), Ok(secret)) => (secret, "PKCS#11 token", error),
        (Err(token), Err(file)) => {
            let file = Failure::from(file).of("the seal file");
            return Err(Failure::from(token)
                .of("the PKCS#11 token")
                .and(file.sentence()));
        }
    };
    let why = sys::terminal::chain(&error);
    let warning = format!("warning: the {failed} does not open this backup: {why}");
    Ok((secret, Some(warning)))
}

/// Reads shares until they yield the secret of one of the backup's seals.
pub(super) fn secret_of_shares(backup: &Backup) -> Result<SealSecret, Failure> {
    let header = &backup.full.header;
    let seals = header.seals.iter().filter(|seal| seal.shares.is_some());
    let seals: Vec<_> = seals.map(|seal| seal.name.as_str()).collect();
    if seals.is_empty() {
        let sentence = "no shares open this backup: `ward backup show` lists its seals";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    Ok(shares::read_set(header.cluster()?, &seals, None)?.combine()?)
}

/// A record covers all listed increments, so a shorter copy makes none.
async fn record(global: &GlobalOptions, backup: &Backup) -> Result<(), Failure> {
    let builder = Client::builder().dir(identity_dir(global)?.path());
    let client = builder.deadline(RECORD_DEADLINE).open()?;
    let backup_id = &backup.full.header.backup_id;
    let reaches = backup.last().index;
    let mut listed = client.list_backups().await?.into_iter();
    if let Some(longer) =
        listed.find(|listed| listed.id == *backup_id && listed.through_index > reaches)
    {
        let sentence = format!(
            "this copy ends at index {reaches}, and the listed backup at {}; download it again",
            longer.through_index
        );
        return Err(Failure::new(Reason::CONFLICT, sentence));
    }
    Ok(client.confirm_backup(backup_id).await?)
}

/// A backup that was verified.
#[derive(Serialize)]
struct VerifiedView {
    #[serde(flatten)]
    file: FileView,
    /// Null without an identity to compare with.
    same_cluster: Option<bool>,
    /// The name of the seal that has opened it.
    seal: String,
    /// How many key versions were tried; all of them have opened.
    sample_keys: usize,
    #[serde(skip)]
    status: Status,
    /// Whether the cluster has recorded the verification.
    recorded: bool,
    not_recorded: Option<String>,
}

impl Output for VerifiedView {
    fn text(&self) -> String {
        let mut text = format!("{}, {}\n", self.file.signer(self.same_cluster), self.status);
        text += &self.file.increments();
        text += &format!("opened with the seal {}\n", self.seal);
        if let Some(why) = &self.not_recorded {
            text += &format!("The verification is not recorded in the cluster: {why}\n");
        }
        text
    }
}

/// Short, since a backup is often verified because its cluster is lost.
const RECORD_DEADLINE: Duration = Duration::from_secs(3);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seal_that_fails_is_named_although_the_other_opens() {
        let failed = |why| Err(BackupError::Damaged(why));
        assert_eq!(either_seal(Ok(1), Ok(2)).unwrap(), (1, None));
        for (token, file, named) in [
            (failed("absent"), Ok(1), "PKCS#11 token"),
            (Ok(1), failed("absent"), "seal file"),
        ] {
            let warning = either_seal(token, file).unwrap().1.unwrap();
            assert!(
                warning.contains(named) && warning.contains("absent"),
                "{warning}"
            );
        }
        let both = either_seal(failed("locked"), failed("absent")).unwrap_err();
        assert!(both.sentence().contains("locked") && both.sentence().contains("absent"));
    }

    #[test]
    fn the_seal_file_of_the_data_directory_is_the_default() {
        let dir = tempfile::tempdir().unwrap();
        let missing = own_seal(dir.path()).err().unwrap();
        assert!(missing.sentence().contains("--config FILE or --shares"));
        let file = dir.path().join("seal/root");
        std::fs::create_dir(dir.path().join("seal")).unwrap();
        sys::private_file::write(&file, b"seal").unwrap();
        assert_eq!(own_seal(dir.path()).unwrap().file, Some(file));
    }
}
