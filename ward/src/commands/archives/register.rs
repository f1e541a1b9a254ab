//! `ward archive register`, `declare-lost` and `apply-retention`: the archives that the cluster
//! knows, their retention periods, and the holds in force.

use clap::Args;
use common::register::retention::{PendingDeletion, Schedule};
use common::text::counted;
use common::time::rfc3339;
use kms_client::Client;
use kms_client::model::{ArchiveState, RegisteredArchive, RegisteredHold};
use kms_server::device_periods;
use serde::Serialize;
use sys::terminal::visible_value;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::confirm::confirm_by_name;
use crate::error::{Failure, Reason};
use crate::output::{Output, print, print_note};
use crate::time::shown_again;

/// Which former archive is lost, and why.
#[derive(Args, Debug)]
pub(crate) struct DeclareLostArguments {
    #[command(flatten)]
    archive: ArchiveArgument,
    /// The reason, for the audit log.
    #[arg(long, value_name = "TEXT")]
    reason: String,
}

/// Which archive.
#[derive(Args, Debug)]
pub(crate) struct ArchiveArgument {
    /// Its name or id, as in `ward archive register`.
    #[arg(value_name = "ARCHIVE")]
    name: String,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

pub(super) async fn show(global: &GlobalOptions) -> Result<(), Failure> {
    let client = client(global)?;
    let register = client.register(None).await?;

    let mut archives = Vec::new();
    for archive in &register.archives {
        let mut view = ArchiveView::from(archive.clone());
        view.notes = periods_without_device(&client, archive).await;
        view.notes.extend(replacement(archive, &register.archives));
        archives.push(view);
    }

    let view = RegisterView {
        archives,
        holds: register.holds.into_iter().map(Into::into).collect(),
    };
    print(global.format(), &view)
}

/// None for a caller who may not list the devices.
async fn periods_without_device(client: &Client, archive: &RegisteredArchive) -> Vec<String> {
    if archive.state == ArchiveState::Written
        && let Some(stored) = &archive.schedule
        && !stored.schedule.devices.is_empty()
        && let Ok(devices) = client.list_devices().await
    {
        let known: Vec<_> = devices.iter().map(|device| &*device.id).collect();
        let unknown = device_periods::without_device(&stored.schedule, &known);
        return unknown.into_iter().map(|it| it.sentence).collect();
    }
    Vec::new()
}

/// What to do about a former archive in whose folder its gateway writes another one.
fn replacement(archive: &RegisteredArchive, all: &[RegisteredArchive]) -> Option<String> {
    let is_former = archive.state == ArchiveState::Former;
    let former = archive.location.as_ref().filter(|_| is_former)?;
    let written = all.iter().find(|other| {
        other.state == ArchiveState::Written
            && other.gateway_id == archive.gateway_id
            && (other.location.as_ref()).is_some_and(|it| it.folder == former.folder)
    })?;

    let store = &former.store;
    let has_own_copy = (written.location.as_ref()).is_some_and(|it| it.store != *store);
    if has_own_copy && !store.is_empty() {
        return Some(format!(
            "{} now writes another archive in its folder. Let a core adopt the copy in {store}",
            written.name
        ));
    }

    Some(format!(
        "{} now writes its folder, and counts the records that are still there. Unless another \
         copy has more, declare it lost: that gives up only what the folder lacks",
        written.name
    ))
}

pub(super) async fn declare_lost(
    global: &GlobalOptions,
    arguments: DeclareLostArguments,
) -> Result<(), Failure> {
    let client = client(global)?;
    let RegisteredArchive { name, location, .. } = arguments.archive.find(&client).await?;
    let data_keys = data_keys_in(&client, &name).await?;
    if !arguments.archive.yes {
        let count = data_keys.map_or_else(
            || "an unknown number of data keys".to_owned(),
            |it| counted(it, "data key"),
        );
        let effect = format!(
            "This gives up {name}, with {count}. Key versions that only it needs can then be \
             destroyed, which makes its records unreadable in every copy. Records that are also in \
             an archive that a core writes stay readable there."
        );
        confirm_by_name("give up", &name, &effect)?;
    }

    client
        .declare_archive_lost(&name, &arguments.reason)
        .await?;
    print(global.format(), &LostView { name, data_keys })?;

    if let Some(store) = location.map(|it| it.store).filter(|it| !it.is_empty()) {
        print_note(format_args!(
            "That includes its copy in {}. If that still exists, let a core adopt it now, and see \
             `adopted` in `ward archive register`.",
            visible_value(&store)
        ));
    }
    Ok(())
}

pub(super) async fn apply_retention(
    global: &GlobalOptions,
    arguments: ArchiveArgument,
) -> Result<(), Failure> {
    let client = client(global)?;
    let archive = arguments.find(&client).await?;
    let name = archive.name;
    let stored = archive.schedule.unwrap_or_default();
    let retention = stored.schedule.shortened();

    if !arguments.yes && retention != stored.schedule {
        let pending = archive
            .pending_deletion
            .map(|it| format!(" Without this, {it}."));
        let effect = format!(
            "The retention of {name} becomes: {retention}. What is older is deleted at once, also \
             in its S3 store.{}",
            pending.unwrap_or_default()
        );
        confirm_by_name("shorten", &name, &effect)?;
    }

    client.apply_retention(&name, stored.revision).await?;
    print(global.format(), &AppliedView { name, retention })
}

impl ArchiveArgument {
    async fn find(&self, client: &Client) -> Result<RegisteredArchive, Failure> {
        let is_named = |archive: &RegisteredArchive| {
            archive.name == self.name || archive.id().is_some_and(|id| id.to_string() == self.name)
        };
        let archives = client.register(None).await?.archives;
        archives.into_iter().find(is_named).ok_or_else(|| {
            let sentence = "no archive has this name or id; see `ward archive register`";
            Failure::new(Reason::INVALID_ARGUMENT, sentence)
        })
    }
}

/// `None` if the archive's count is not known.
async fn data_keys_in(client: &Client, name: &str) -> Result<Option<u64>, Failure> {
    let census = client.census(None).await?;
    let archive = census.archives.iter().find(|it| it.gateway_id == name);
    let is_counted = archive.is_some_and(|it| it.uncertainty(census.now_ms).is_none());

    let versions = census.keys.iter().flat_map(|key| &key.versions);
    let counts = versions.flat_map(|version| &version.gateways);
    let own = counts.filter(|(archive, _)| archive == name);
    Ok(is_counted.then(|| own.map(|(_, count)| count).sum()))
}

#[derive(Serialize)]
struct RegisterView {
    archives: Vec<ArchiveView>,
    holds: Vec<HoldView>,
}

#[derive(Serialize)]
struct ArchiveView {
    name: String,
    archive_id: Option<String>,
    gateway: String,
    state: &'static str,
    /// Who has adopted it, or declared it lost.
    state_by: Option<String>,
    folder: Option<String>,
    store: Option<String>,
    /// When the newest segment that the cluster knows was begun.
    newest_segment: Option<String>,
    retention: Option<Schedule>,
    pending_deletion: Option<PendingDeletion>,
    /// What an operator should do about it.
    notes: Vec<String>,
}

#[derive(Serialize)]
struct HoldView {
    device: String,
    reason: String,
    time: String,
    /// As stated by its writer.
    by: String,
    entered_by: String,
}

impl From<RegisteredArchive> for ArchiveView {
    fn from(archive: RegisteredArchive) -> Self {
        let archive_id = archive.id().map(|id| id.to_string());
        let location = archive.location.unwrap_or_default();
        let if_known = |text: String| Some(text).filter(|text| !text.is_empty());
        Self {
            name: archive.name,
            archive_id,
            gateway: archive.gateway_id,
            state: archive.state.as_str(),
            state_by: archive.state.by().map(str::to_owned),
            folder: if_known(location.folder),
            store: if_known(location.store),
            newest_segment: archive.newest_segment_ms.and_then(rfc3339),
            retention: archive.schedule.map(|stored| stored.schedule),
            pending_deletion: archive.pending_deletion,
            notes: Vec::new(),
        }
    }
}

impl From<RegisteredHold> for HoldView {
    fn from(registered: RegisteredHold) -> Self {
        let hold = registered.hold;
        Self {
            device: hold.id.device,
            reason: hold.id.case,
            time: hold.id.time,
            by: hold.by,
            entered_by: registered.entered_by,
        }
    }
}

impl ArchiveView {
    fn text(&self) -> String {
        let by = self.state_by.as_ref().map(|by| format!(", by {by}"));
        let mut text = format!(
            "archive {}: {}{}\n",
            self.name,
            self.state,
            by.unwrap_or_default()
        );

        let newest = self.newest_segment.as_ref();
        for (label, value) in [
            ("id", self.archive_id.clone()),
            ("folder", self.folder.clone()),
            ("store", self.store.clone()),
            (
                "segment",
                newest.map(|it| format!("the newest was begun {}", shown_again(it))),
            ),
            (
                "retention",
                self.retention.as_ref().map(ToString::to_string),
            ),
            (
                "waiting",
                self.pending_deletion.as_ref().map(ToString::to_string),
            ),
        ] {
            if let Some(value) = value {
                text += &format!("  {label:<10} {}\n", visible_value(&value));
            }
        }
        for note in &self.notes {
            text += &format!("  {:<10} {}\n", "note", visible_value(note));
        }
        text
    }
}

impl Output for RegisterView {
    fn text(&self) -> String {
        let mut text: String = self.archives.iter().map(ArchiveView::text).collect();
        if self.archives.is_empty() {
            text += "no gateway has an archive\n";
        }

        for hold in &self.holds {
            let line = format!(
                "held: {}, entered by {}, since {}: {}",
                hold.device,
                hold.entered_by,
                shown_again(&hold.time),
                hold.reason
            );
            text += &format!("{}\n", visible_value(&line));
        }
        if self.holds.is_empty() {
            text += "no device is held\n";
        }
        text
    }
}

#[derive(Serialize)]
struct LostView {
    name: String,
    /// Null if its count was not known.
    data_keys: Option<u64>,
}

impl Output for LostView {
    fn text(&self) -> String {
        let name = &self.name;
        format!("{name} is declared lost: no key version is retained for it any more\n")
    }
}

#[derive(Serialize)]
struct AppliedView {
    name: String,
    retention: Schedule,
}

impl Output for AppliedView {
    fn text(&self) -> String {
        format!(
            "the retention of {} is now: {}\n",
            self.name, self.retention
        )
    }
}
