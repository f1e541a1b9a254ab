//! Offers a new edge the settings that its lost host, or a member of its group, has stored in the
//! cluster. A stolen host could have written them, so they are used only after a confirmation.
//!
//! Until then they are in `gateway.toml.stored`, and while that file exists `ward enroll` can be
//! repeated without a valid token.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use common::error::Error;
use common::reason::Reason as KmsReason;
use common::time::{DAY_MS, age};
use gateway_proxy::host_address;
use kms_client::model::{Document, DocumentKind};
use kms_client::{Client, JoinToken};
use net::identity::{Identity, IdentityDir, Role};
use ring::digest::{SHA256, digest};
use toml::{Table, Value};

use crate::confirm::is_at_terminal;
use crate::error::{Failure, Reason};
use crate::host::ProcessFolder;
use crate::output::{print_note, prompt};
use crate::time::local;

/// An edge that has its identity and a `gateway.toml`.
pub(super) struct Replacement<'a> {
    pub(super) home: &'a ProcessFolder,
    pub(super) id: &'a str,
    /// The `gateway.toml` that this command line makes for a new host.
    pub(super) new_text: &'a str,
    /// Whether `--port` was given.
    pub(super) has_port: bool,
    /// The value of `--accept-settings`.
    pub(super) accepted: Option<&'a str>,
}

/// The identity that an earlier call got for this token's gateway, if its settings still wait.
pub(super) fn unconfirmed_identity(home: &ProcessFolder, token: &JoinToken) -> Option<Identity> {
    if !home.join(STORED).exists() || Role::from_code(token.role) != Some(Role::Gateway) {
        return None;
    }
    let identity = IdentityDir::new(home.root()).load().ok()?;
    (identity.id().id() == token.id).then_some(identity)
}

impl Replacement<'_> {
    /// Returns the warning to end with, if settings still wait for a decision. For a box, a member
    /// of a group and with `--accept-settings` that is a failure.
    pub(super) async fn offer(&self) -> Result<Option<String>, Failure> {
        let Some(remedy) = Box::pin(self.decide()).await? else {
            return Ok(None);
        };
        let sentence = format!(
            "{} is enrolled, and uses no stored settings (to refuse them, remove {}). Do not start \
             or reboot yet: {remedy}",
            self.id,
            self.home.join(STORED).display()
        );
        if self.accepted.is_some() || Box::pin(self.is_box_or_member()).await {
            return Err(Failure::new(Reason::CHECK_FAILED, sentence));
        }
        Ok(Some(sentence))
    }

    /// Returns what is left to do, if settings wait for a decision.
    async fn decide(&self) -> Result<Option<String>, Failure> {
        let settings = self.home.join("gateway.toml");
        let stored = self.home.join(STORED);
        let is_new = sys::text::read(&settings).is_ok_and(|text| text == self.new_text);
        if !is_new && self.accepted.is_none() && !stored.exists() {
            return Ok(None);
        }
        if !stored.exists() {
            self.home
                .write(&stored, "# The cluster's copy has not been read.\n")?;
        }
        let new = parse(self.new_text.as_bytes()).unwrap_or_default();
        if let Some(mut saved) = self.accepted_file(&stored) {
            if let Some(why) = other_kind(&saved, &new) {
                return Ok(Some(why.to_owned()));
            }
            fit_to_host(&mut saved, &new, self.has_port);
            return self.apply(&saved.to_string(), is_new).map(|()| None);
        }
        let copy = match Box::pin(self.read_copy()).await {
            Ok(Some(copy)) => copy,
            Ok(None) if self.accepted.is_none() => return remove(&stored).map(|()| None),
            Ok(None) => {
                return Ok(Some(
                    "the cluster has none: leave out --accept-settings".into(),
                ));
            }
            Err(error) => {
                return Ok(Some(format!(
                    "they cannot be read ({error}); repeat this command"
                )));
            }
        };
        let Some(mut table) = parse(&copy.body) else {
            return Ok(Some(
                "they are not TOML: write gateway.toml yourself".into(),
            ));
        };
        if read_table(&settings).as_ref() == Some(&table) {
            return retain_former(&stored, &table);
        }
        if let Some(why) = other_kind(&table, &new) {
            self.save_copy(&stored, &table)?;
            return Ok(Some(why.to_owned()));
        }
        let files = fit_to_host(&mut table, &new, self.has_port);
        let text = table.to_string();
        self.save_copy(&stored, &table)?;
        print_copy(&copy, &text, &files);
        let sha256 = sha256_of(text.as_bytes());
        let repeat = format!("repeat this command with --accept-settings {sha256}");
        match self.decision(&sha256)? {
            Some(true) => self.apply(&text, is_new)?,
            Some(false) => print_note(format_args!(
                "warning: the stored settings are not used. To use them later, {repeat}"
            )),
            None => {
                return Ok(Some(format!(
                    "read them above or in that file, then {repeat}"
                )));
            }
        }
        Ok(None)
    }

    /// The settings that an earlier call has saved with the accepted SHA-256. The cluster may have
    /// others by now.
    fn accepted_file(&self, stored: &Path) -> Option<Table> {
        let sha256 = hex::encode(hex::decode(self.accepted?).ok()?);
        let paths = [stored.to_owned(), earlier_path(stored, &sha256)];
        let mut files = paths.iter().filter_map(|path| std::fs::read(path).ok());
        let bytes = files.find(|bytes| sha256_of(bytes) == sha256)?;
        parse(&bytes).filter(|table| !table.is_empty())
    }

    fn apply(&self, text: &str, is_new: bool) -> Result<(), Failure> {
        let settings = self.home.join("gateway.toml");
        if !is_new {
            let former = self.home.join("gateway.toml.before");
            std::fs::copy(&settings, &former)
                .map_err(|error| Failure::io("cannot save the present settings", &error))?;
            print_note(format_args!(
                "The settings until now are in {}.",
                former.display()
            ));
        }
        self.home.write(&settings, text)?;
        print_note("The stored settings are now this host's. If its gateway runs, restart it.");
        remove(&self.home.join(STORED))
    }

    /// Other settings in the file `stored` get a new name: the cluster may no longer have them.
    fn save_copy(&self, stored: &Path, copy: &Table) -> Result<(), Failure> {
        if let Some(former) = read_table(stored).filter(|it| !it.is_empty() && it != copy) {
            let text = former.to_string();
            let path = earlier_path(stored, &sha256_of(text.as_bytes()));
            self.home.write(&path, &text)?;
            print_note(format_args!(
                "The settings that were offered before are in {}.",
                path.display()
            ));
        }
        self.home.write(stored, &copy.to_string())?;
        Ok(())
    }

    /// This gateway's own copy, or else the newest of its group.
    async fn read_copy(&self) -> Result<Option<Document>, Error> {
        let client = Client::open(self.home.root())?;
        let listed = client.list_documents(DocumentKind::Gateway);
        let listed = tokio::time::timeout(READ_TIMEOUT, listed).await;
        match listed.map_err(|_| Error::new(KmsReason::Unavailable, "no node answers"))? {
            Ok(copies) => Ok(copies
                .into_iter()
                .max_by_key(|it| (it.name == self.id, it.written_ms))),
            Err(error) if error.reason() == KmsReason::InvalidArgument => {
                print_note("The nodes store no copies of settings until they are upgraded.");
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Whether the settings are accepted; `None` if nobody has decided on these.
    fn decision(&self, sha256: &str) -> Result<Option<bool>, Failure> {
        if let Some(accepted) = self.accepted {
            return Ok(accepted.eq_ignore_ascii_case(sha256).then_some(true));
        }
        if !is_at_terminal() {
            return Ok(None);
        }
        let answer = prompt("To use these settings, type yes: ")?;
        Ok(Some(answer.trim().eq_ignore_ascii_case("yes")))
    }

    /// Only a lease tells a gateway its group.
    async fn is_box_or_member(&self) -> bool {
        let new = parse(self.new_text.as_bytes()).unwrap_or_default();
        if new.contains_key("inline") {
            return true;
        }
        let Ok(client) = Client::open(self.home.root()) else {
            return false;
        };
        let lease = tokio::time::timeout(READ_TIMEOUT, client.renew_member_lease(None)).await;
        matches!(lease, Ok(Ok((_, Some(_)))))
    }
}

/// The cluster's `copy` is what this host has. A host that has started with bounds has replaced
/// the former copy, which is then only in the file `stored`. Returns what is left to do.
fn retain_former(stored: &Path, copy: &Table) -> Result<Option<String>, Failure> {
    let bytes = std::fs::read(stored)
        .map_err(|error| Failure::io(format!("cannot read {}", stored.display()), &error))?;
    if parse(&bytes).is_some_and(|former| former.is_empty() || former == *copy) {
        print_note("The stored settings are the same as this host's.");
        return remove(stored).map(|()| None);
    }
    Ok(Some(format!(
        "this host has replaced the cluster's copy by its own; read the former one in that file, \
         then repeat this command with --accept-settings {}",
        sha256_of(&bytes)
    )))
}

fn sha256_of(bytes: &[u8]) -> String {
    hex::encode(digest(&SHA256, bytes))
}

/// Where settings that were offered before are saved.
fn earlier_path(stored: &Path, sha256: &str) -> PathBuf {
    stored.with_extension(format!("stored-{sha256:.8}"))
}

fn parse(bytes: &[u8]) -> Option<Table> {
    str::from_utf8(bytes).ok()?.parse().ok()
}

fn read_table(path: &Path) -> Option<Table> {
    parse(&std::fs::read(path).ok()?)
}

/// The bounds and routes of a box do not fit another edge, and the reverse.
fn other_kind(copy: &Table, new: &Table) -> Option<&'static str> {
    match (copy.get("inline"), new.get("inline")) {
        (Some(_), None) => {
            Some("they are those of a box with two ports: repeat this command with --inline PORT")
        }
        (None, Some(_)) => Some("they are those of an edge that is no box"),
        (Some(_), Some(_)) | (None, None) => None,
    }
}

fn remove(path: &Path) -> Result<(), Failure> {
    std::fs::remove_file(path)
        .map_err(|error| Failure::io(format!("cannot remove {}", path.display()), &error))
}

/// Takes from `new` what belongs to this host. Returns the files that the settings then name.
fn fit_to_host(copy: &mut Table, new: &Table, has_port: bool) -> Vec<PathBuf> {
    let folder = |table: &Table| table.get("identity_dir")?.as_str().map(PathBuf::from);
    let folders = folder(copy).zip(folder(new));
    let ops_key = (has_port || !has_local_ops(copy)).then_some("ops");
    for key in HOST_KEYS.into_iter().chain(ops_key) {
        if let Some(value) = new.get(key) {
            copy.insert(key.to_owned(), value.clone());
        }
    }
    let mut files = Vec::new();
    let named = copy.get_mut("tls").map(file_names).unwrap_or_default();
    for name in named {
        if let Some((former, present)) = &folders
            && let Ok(below) = Path::new(name.as_str()).strip_prefix(former)
        {
            *name = present.join(below).display().to_string();
        }
        files.push(PathBuf::from(name.as_str()));
    }
    files
}

fn has_local_ops(settings: &Table) -> bool {
    let listen = settings
        .get("ops")
        .and_then(|ops| ops.get("listen")?.as_str());
    let address = listen.and_then(|text| text.parse::<SocketAddr>().ok());
    address.is_some_and(|address| host_address::is_present(address.ip()))
}

/// The paths of certificates and keys anywhere in `value`.
fn file_names(value: &mut Value) -> Vec<&mut String> {
    let mut names = Vec::new();
    if let Value::Array(items) = value {
        names.extend(items.iter_mut().flat_map(file_names));
    } else if let Value::Table(table) = value {
        for (key, value) in table.iter_mut() {
            if let Value::String(name) = value {
                names.extend(FILE_KEYS.contains(&key.as_str()).then_some(name));
            } else {
                names.extend(file_names(value));
            }
        }
    }
    names
}

fn print_copy(copy: &Document, text: &str, files: &[PathBuf]) {
    let author = &copy.author;
    let time = local(copy.written_ms);
    let now_ms = sys::clock::wall_ms();
    let mut shown = format!(
        "The gateway {author} stored these settings at {time}. They are fitted to this host and \
         this command's options.\n\n{text}\n"
    );
    for file in files.iter().filter(|file| !file.exists()) {
        shown += &format!("warning: {file:?} is missing here; the cluster has no copy of it\n");
    }
    if now_ms.saturating_sub(copy.written_ms) < RECENT_MS {
        shown += &format!(
            "warning: they were changed only {} ago\n",
            age(copy.written_ms, now_ms)
        );
    }
    shown += "If that host was stolen or broken into before then, they may be an attacker's: check \
              bounds, routes, cores and the collector.";
    print_note(shown);
}

const STORED: &str = "gateway.toml.stored";

/// Replaced where the new host's file has them.
const HOST_KEYS: [&str; 7] = [
    "id",
    "role",
    "identity_dir",
    "state_dir",
    "inline",
    "floating",
    "core",
];
const FILE_KEYS: [&str; 3] = ["chain", "key", "client_ca"];

/// A revoked host writes nothing, so a copy of this age was also changed shortly before that.
const RECENT_MS: u64 = 14 * DAY_MS;
const READ_TIMEOUT: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use gateway_proxy::config::Inline;

    use super::*;
    use crate::host::box_files::settings;

    const NEW: &str = "id = 'b'\nidentity_dir = '/new'\nops.listen = '127.0.0.1:7203'";

    #[test]
    fn files_in_the_former_folder_move_to_the_new_one() {
        let copy = "id = 'a'\nidentity_dir = '/old'\n[tls.key]\nweak = 'refuse'\n\
                    certificates = [{ chain = '/etc/a.pem', key = '/old/a.key' }]";
        let mut copy: Table = copy.parse().unwrap();
        let files = fit_to_host(&mut copy, &NEW.parse().unwrap(), false);
        assert_eq!(files, ["/etc/a.pem", "/new/a.key"].map(PathBuf::from));
        assert_eq!(copy["id"].as_str(), Some("b"));
        assert!(!copy.to_string().contains("/old"), "{copy}");
    }

    #[test]
    fn a_box_gets_the_former_bounds_with_its_own_port_and_cores() {
        let of_box = |text: &str, port: &str, core: &str| -> Table {
            let inline = Inline::new("ward0", port).unwrap();
            let cores = [(core.to_owned(), "192.0.2.5:7200".to_owned())];
            settings(text, &inline, &cores).parse().unwrap()
        };
        let mut copy = of_box("bounds.ports = ['104']", "eth1", "core-1");
        let new = of_box(NEW, "enp2s0", "core-2");
        let plain = NEW.parse().unwrap();
        assert_eq!(other_kind(&copy, &new), None);
        assert!(other_kind(&copy, &plain).is_some() && other_kind(&plain, &new).is_some());
        fit_to_host(&mut copy, &new, false);
        assert_eq!(copy["inline"], new["inline"]);
        assert_eq!(copy["core"], new["core"]);
        assert_eq!(copy["bounds"]["ports"][0].as_str(), Some("104"));
    }

    #[test]
    fn the_ops_address_stays_if_it_is_usable_and_no_port_was_given() {
        for (stored, has_port, expected) in [
            ("127.0.0.1:9", false, "127.0.0.1:9"),
            ("127.0.0.1:9", true, "127.0.0.1:7203"),
            ("nowhere", false, "127.0.0.1:7203"),
        ] {
            let mut copy: Table = format!("ops.listen = '{stored}'").parse().unwrap();
            fit_to_host(&mut copy, &NEW.parse().unwrap(), has_port);
            assert_eq!(copy["ops"]["listen"].as_str(), Some(expected));
        }
    }
}
