//! Gets a file of entries into FreeRADIUS, and queries what that answers.
//!
//! FreeRADIUS ignores a reload within five seconds of the last one, and a file whose time of
//! modification has the same second. So only its answer shows what it has loaded.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant, UNIX_EPOCH};

use segments::vlan::Mac;
use tokio::process::Command;
use tokio::time::timeout;

use super::entries::{ACCOUNTING_PREFIX, EntriesFile, MARKER_NAME, MARKER_PREFIX, NAS_IDENTIFIER};
use super::exchange::exchange;
use super::packet::{Packet, attribute, code};
use super::settings::{Folder, ServerSettings};
use super::setup::FILE_MODE;
use crate::error::{Failure, Reason};

pub(super) struct Server<'a> {
    settings: &'a ServerSettings,
    file: PathBuf,
    reload_file: PathBuf,
    /// Where a new file is checked.
    check_folder: PathBuf,
    last_reload: Option<Instant>,
    /// Since FreeRADIUS last had the present file.
    reloads: u32,
    /// The time of modification that `reload_file` was last given.
    modified_s: u64,
    /// The folder to which FreeRADIUS has last said that it writes accounting.
    accounting: Option<PathBuf>,
    was_queried: bool,
}

/// What FreeRADIUS answers for a MAC address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    Rejected,
    /// With its VLAN; 0 for none, or for a name.
    Accepted(u32),
}

impl<'a> Server<'a> {
    pub(super) fn new(
        settings: &'a ServerSettings,
        folder: &Folder,
        check_folder: PathBuf,
    ) -> Self {
        Self {
            settings,
            file: folder.entries_file(),
            reload_file: folder.reload_file(),
            check_folder,
            last_reload: None,
            reloads: 0,
            modified_s: 0,
            accounting: None,
            was_queried: false,
        }
    }

    /// Takes the next step towards FreeRADIUS answering by `entries`. Returns whether it does.
    pub(super) async fn load(&mut self, entries: &EntriesFile) -> Result<bool, Failure> {
        if std::fs::read(&self.file).ok().as_deref() != Some(entries.text.as_bytes()) {
            self.check(entries).await?;

            let written = sys::file::write_atomic(&self.file, entries.text.as_bytes(), FILE_MODE);
            written.map_err(|error| Failure::io("the entries were not replaced", &error))?;
            self.reloads = 0;
        }

        // It gets no signal unless it answers: one that is starting would end.
        if self.marker().await? == entries.marker {
            self.reloads = 0;
            return Ok(true);
        }

        let is_stuck = self.reloads >= RELOADS_MAX;
        let pause = if is_stuck { STUCK_PAUSE } else { RELOAD_PAUSE };
        if self.last_reload.is_none_or(|at| at.elapsed() >= pause) {
            self.reload().await?;
        }

        if is_stuck {
            return Err(failure(
                "FreeRADIUS does not load the new entries; restart it, and check its log and `reload` in ward.toml",
            ));
        }
        Ok(false)
    }

    pub(super) async fn decision(&self, mac: &Mac) -> Result<Decision, Failure> {
        let answer = self.authenticate(&mac.digits()).await?;
        if answer.code != code::ACCESS_ACCEPT {
            return Ok(Decision::Rejected);
        }

        // RFC 2868 §3.6: a first byte below 0x20 is a tag.
        let group = answer.values(attribute::TUNNEL_PRIVATE_GROUP_ID).next();
        let group = String::from_utf8_lossy(group.unwrap_or_default());
        let vlan = group.trim_start_matches(|letter| letter < ' ').parse();
        Ok(Decision::Accepted(vlan.unwrap_or(0)))
    }

    /// A folder that stays empty would hide that life support shares a port.
    pub(super) async fn check_accounting(&mut self) -> Result<(), Failure> {
        // `load` reports it if FreeRADIUS does not answer.
        if !std::mem::replace(&mut self.was_queried, true) {
            drop(self.marker().await);
        }

        let Some(written) = &self.accounting else {
            return Ok(());
        };
        let read = &self.settings.accounting;

        let is_right = match (written.canonicalize(), read.canonicalize()) {
            (Ok(written), Ok(read)) => written == read,
            // In a container, FreeRADIUS has other paths.
            (Err(_), Ok(_)) => !written.parent().is_some_and(Path::exists),
            // The folder appears with the first record.
            (_, Err(_)) => written == read,
        };
        if is_right {
            return Ok(());
        }

        Err(failure(format!(
            "FreeRADIUS writes accounting to {}; set `accounting` in ward.toml to that folder",
            written.display()
        )))
    }

    /// The hospital's own rules may reject the request. A rejection has the marker too.
    async fn marker(&mut self) -> Result<String, Failure> {
        let answer = self.authenticate(MARKER_NAME).await?;
        let message = |prefix: &str| {
            let messages = answer.values(attribute::REPLY_MESSAGE);
            let mut texts = messages.map(String::from_utf8_lossy);
            texts
                .find(|text| text.starts_with(prefix))
                .map(String::from)
        };

        let folder = message(ACCOUNTING_PREFIX);
        self.accounting = folder.map(|text| text[ACCOUNTING_PREFIX.len()..].into());

        message(MARKER_PREFIX).ok_or_else(|| {
            failure(
                "FreeRADIUS answers without Ward's entries; put `ward` first in `authorize` of its \
                 site, and restart it",
            )
        })
    }

    /// As a switch does for a wired device without 802.1X.
    async fn authenticate(&self, digits: &str) -> Result<Packet, Failure> {
        let request = Packet::new(code::ACCESS_REQUEST)
            .with(attribute::USER_NAME, digits)
            .with(attribute::USER_PASSWORD, digits)
            .with(attribute::CALLING_STATION_ID, station_id(digits))
            .with(attribute::SERVICE_TYPE, CALL_CHECK.to_be_bytes())
            .with(attribute::NAS_PORT_TYPE, ETHERNET.to_be_bytes())
            .with(attribute::NAS_IDENTIFIER, NAS_IDENTIFIER);

        let ServerSettings {
            address, secret, ..
        } = self.settings;
        exchange(*address, secret, &request).await.map_err(|error| {
            let advice = if error.kind() == io::ErrorKind::TimedOut {
                "compare `secret` in ward.toml with clients.conf"
            } else {
                "start it"
            };
            failure(format!(
                "FreeRADIUS does not answer at {address} ({}); {advice}",
                error.kind()
            ))
        })
    }

    /// With a file that it cannot parse, FreeRADIUS would not start again.
    async fn check(&self, entries: &EntriesFile) -> Result<(), Failure> {
        let folder = &self.check_folder;
        sys::file::create_dirs(folder, 0o700)
            .and_then(|()| std::fs::write(folder.join("radiusd.conf"), CHECK_SETTINGS))
            .and_then(|()| std::fs::write(folder.join("entries"), &entries.text))
            .map_err(|error| Failure::io("the new entries cannot be checked", &error))?;

        let mut check = Command::new(&self.settings.program);
        check.args(["-C", "-l", "stdout", "-d"]).arg(folder);
        run(
            check,
            "the new entries were not accepted, and the former ones stay",
        )
        .await
    }

    async fn reload(&mut self) -> Result<(), Failure> {
        self.last_reload = Some(sys::clock::monotonic());
        self.reloads = self.reloads.saturating_add(1);

        let touched = touch(&self.reload_file, self.modified_s);
        self.modified_s =
            touched.map_err(|error| Failure::io(self.reload_file.display(), &error))?;

        let mut reload = Command::new(&self.settings.reload[0]);
        reload.args(&self.settings.reload[1..]);
        run(reload, "FreeRADIUS was not reloaded").await
    }
}

/// Gives a file a time of modification whose second differs from its present and its last one.
fn touch(path: &Path, last_s: u64) -> io::Result<u64> {
    let file = File::options().write(true).open(path)?;
    let present = file.metadata()?.modified()?.duration_since(UNIX_EPOCH);

    let new_s = present.unwrap_or_default().as_secs().max(last_s) + 1;
    file.set_modified(UNIX_EPOCH + Duration::from_secs(new_s))?;
    Ok(new_s)
}

async fn run(mut command: Command, effect: &str) -> Result<(), Failure> {
    let program = command.as_std().get_program().display().to_string();
    let finished = timeout(
        PROGRAM_WAIT,
        command.stdin(Stdio::null()).kill_on_drop(true).output(),
    );

    let output = finished
        .await
        .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    let output =
        output.map_err(|it| Failure::io(format!("{effect}: cannot run {program}"), &it))?;
    if output.status.success() {
        return Ok(());
    }

    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let cause = text
        .lines()
        .find(|line| line.contains("Error"))
        .or(text.lines().last());
    Err(failure(format!(
        "{effect}: {program} ended with {}. {}",
        output.status,
        cause.unwrap_or_default()
    )))
}

/// As RFC 3580 §3.21 writes it.
fn station_id(digits: &str) -> String {
    let octets = [0, 2, 4, 6, 8, 10].map(|at| &digits[at..at + 2]);
    octets.join("-").to_ascii_uppercase()
}

fn failure(sentence: impl Into<String>) -> Failure {
    Failure::new(Reason::NOT_APPLIED, sentence.into())
}

/// A check binds no port.
const CHECK_SETTINGS: &str = "\
modules {
	files {
		filename = ${confdir}/entries
	}
}
server check {
	listen {
		type = auth
		ipaddr = 127.0.0.1
		port = 1812
	}
	authorize {
		files
	}
}
";

const CALL_CHECK: u32 = 10;
const ETHERNET: u32 = 15;

/// A reload that FreeRADIUS ignores does not prolong its pause.
const RELOAD_PAUSE: Duration = Duration::from_secs(1);
/// After so many reloads without effect, they become rare: each costs FreeRADIUS memory.
const RELOADS_MAX: u32 = 10;
const STUCK_PAUSE: Duration = Duration::from_secs(30);
const PROGRAM_WAIT: Duration = Duration::from_secs(30);
