//! `ward secret remove`, `undelete` and `erase`.

use common::secret::check_name;
use kms_client::model::Secret;
use kms_client::reason::Reason;
use kms_client::{Client, Error};

use super::view::{DeletedView, ErasedView, SecretView};
use crate::confirm::confirm_by_name;
use crate::error::Failure;
use crate::output::{Format, print, print_note};

pub(super) async fn remove(
    client: &Client,
    format: Format,
    name: String,
    version: Option<u32>,
    yes: bool,
) -> Result<(), Failure> {
    check_name(&name)?;
    let unreadable = match version {
        Some(version) => format!("version {version} of {name} cannot be read"),
        None => format!("no version of {name} can be read"),
    };
    let effect = format!(
        "After this {unreadable}. That can be undone for seven days, unless a node is older than \
         0.4.0."
    );
    if !yes {
        confirm_by_name("delete", &name, &effect)?;
    }

    let undoable = client.remove_secret(&name, version).await?;
    if !undoable {
        print_note("A node is older than 0.4.0, so it is erased at once. Only backups have it.");
    } else if format == Format::Text {
        let option = version
            .map(|it| format!(" --version {it}"))
            .unwrap_or_default();
        print_note(format_args!(
            "It is erased after seven days. Until then: `ward secret undelete {name}{option}`"
        ));
    }
    print(
        format,
        &DeletedView {
            name,
            version,
            undoable,
        },
    )
}

pub(super) async fn undelete(
    client: &Client,
    format: Format,
    name: &str,
    versions: &[u32],
) -> Result<(), Failure> {
    let secret = client.undelete_secret(name, versions).await?;

    // For an application, the cluster skips what it cannot bring back.
    let is_readable = |version: &u32| secret.versions.iter().any(|it| it.version == *version);
    if secret.versions.is_empty() || !versions.iter().all(is_readable) {
        let message = "a version is not back: it is erased, or only an operator can undelete it; \
                       `ward secret show NAME --deleted` shows which";
        return Err(Error::new(Reason::ObjectNotFound, message).into());
    }

    note_next_steps(&secret);
    print(format, &SecretView::of(secret))
}

pub(super) async fn erase(
    client: &Client,
    format: Format,
    name: String,
    versions: Vec<u32>,
    yes: bool,
) -> Result<(), Failure> {
    check_name(&name)?;
    let erased = ErasedView { name, versions };
    let effect = format!(
        "This erases {}. It cannot be undone; only earlier backups have the values.",
        erased.subject()
    );
    if !yes {
        confirm_by_name("erase", &erased.name, &effect)?;
    }

    client.erase_secret(&erased.name, &erased.versions).await?;
    print(format, &erased)
}

/// Says what else would keep an application from its version after an undeletion.
fn note_next_steps(secret: &Secret) {
    let name = &secret.name;
    let is_deleted = |current: &u32| secret.versions.iter().all(|it| it.version != *current);
    if let Some(current) = secret.current_version.filter(is_deleted) {
        print_note(format_args!(
            "Version {current} is in use and still deleted. Undelete it, or choose another: `ward \
             secret confirm {name} --version N`"
        ));
    }

    let limit = secret.max_versions as usize;
    if limit != 0 && secret.versions.len() >= limit {
        print_note(format_args!(
            "The next write displaces the oldest versions beyond {limit}. To retain more: `ward \
             secret edit {name} --max-versions N`"
        ));
    }
}
