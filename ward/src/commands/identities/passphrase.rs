//! `ward identity passphrase`. It works without the cluster.

use std::path::{Path, PathBuf};

use clap::Args;
use net::identity::{CertificateInfo, Role};
use net::tls::pem_file;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::identity_dir;
use crate::error::{Failure, Reason};
use crate::output::{Output, print, print_note};
use crate::protected_key;

/// Where the new passphrase comes from.
#[derive(Args, Debug)]
pub(crate) struct PassphraseArguments {
    /// A file with the new passphrase [default: ask].
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
}

pub(super) async fn run(
    global: &GlobalOptions,
    arguments: &PassphraseArguments,
) -> Result<(), Failure> {
    let dir = identity_dir(global)?;
    let certificates = pem_file::certificates(&dir.path().join("cert.pem"))?;
    let facts = certificates
        .first()
        .map(CertificateInfo::read)
        .transpose()?;
    if facts.is_none_or(|it| it.id.role() != Role::Operator) {
        let sentence = format!(
            "{} is not an operator's folder, and its process could not start: name yours with \
             --data-dir",
            dir.path().display()
        );
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    if is_of_stack(dir.path()) {
        let sentence = "`ward up` needs this key to start unattended: invite yourself with `ward \
                        token add NAME --role administrator`, and enrol with --protect";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    let present = global.passphrase_file.as_deref();
    let new = arguments.file.as_deref();
    protected_key::set_passphrase(&dir, present, new)?;
    let key = dir.path().join("key.pem");
    print(global.format(), &PassphraseView { key })?;
    if let Some(warning) = protected_key::declare_or_warning(&dir).await {
        print_note(format_args!("warning: {warning}"));
    }
    Ok(())
}

/// Whether this is the operator's folder of `ward up`.
fn is_of_stack(folder: &Path) -> bool {
    let folder = folder.canonicalize();
    folder.is_ok_and(|it| it.ends_with("operator") && it.with_file_name("cluster.toml").exists())
}

#[derive(Serialize)]
struct PassphraseView {
    key: PathBuf,
}

impl Output for PassphraseView {
    fn text(&self) -> String {
        format!(
            "{} is under the new passphrase; earlier copies of it still work\n",
            self.key.display()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_operator_next_to_a_cluster_file_is_that_of_a_stack() {
        let dir = tempfile::tempdir().unwrap();
        let [operator, eve] = ["operator", "eve"].map(|name| dir.path().join(name));
        std::fs::create_dir(&operator).unwrap();
        std::fs::create_dir(&eve).unwrap();
        assert!(!is_of_stack(&operator));
        std::fs::write(dir.path().join("cluster.toml"), "").unwrap();
        assert!(is_of_stack(&operator) && !is_of_stack(&eve));
    }
}
