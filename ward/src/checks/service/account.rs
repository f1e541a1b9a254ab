//! The user of a service, and a thread with that user's rights. The kernel then decides about each
//! access, also with ACLs and on network shares.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;
use std::{io, panic};

use rustix::process::{Gid, Uid, geteuid};
use rustix::thread::{self, CapabilitySet};

use super::unit::Unit;

pub(super) struct Account {
    /// As `chown` takes it.
    pub(super) name: String,
    uid: Uid,
    gid: Gid,
    groups: Vec<Gid>,
    capabilities: CapabilitySet,
}

impl Account {
    /// Fails with `InvalidInput` if the host lacks the unit's user or one of its groups.
    pub(super) fn of_unit(unit: &Unit) -> io::Result<Self> {
        if unit.value("DynamicUser") == "yes" {
            return Err(io::Error::other("its unit has DynamicUser="));
        }

        let user = unit.value("User");
        let mut account = Self::named(if user.is_empty() { "root" } else { user })?;
        if !unit.value("Group").is_empty() {
            account.gid = group_id(unit.value("Group"))?;
        }
        for group in unit.list("SupplementaryGroups") {
            account.groups.push(group_id(group)?);
        }

        account.capabilities = unit.capabilities();
        Ok(account)
    }

    /// Without a unit: for root the owner of `folder`, and otherwise the caller.
    pub(super) fn of_folder(folder: &Path) -> io::Result<Self> {
        let metadata = folder.metadata()?;
        let uid = if geteuid().is_root() {
            Uid::from_raw(metadata.uid())
        } else {
            geteuid()
        };

        let name = uid.as_raw().to_string();
        Ok(Self::named(&name).unwrap_or(Self {
            name,
            uid,
            gid: Gid::from_raw(metadata.gid()),
            groups: Vec::new(),
            capabilities: ASSUMED_CAPABILITIES,
        }))
    }

    fn named(user: &str) -> io::Result<Self> {
        let id = |option: &str| query("id", option, user);
        let groups = id("-G")?;
        let groups = groups.split(' ').map(|it| number(it).map(Gid::from_raw));

        Ok(Self {
            name: id("-un")?,
            uid: Uid::from_raw(number(&id("-u")?)?),
            gid: Gid::from_raw(number(&id("-g")?)?),
            groups: groups.collect::<io::Result<_>>()?,
            capabilities: ASSUMED_CAPABILITIES,
        })
    }

    /// Runs `work` as this user. The rights of the calling thread do not change.
    pub(super) fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> io::Result<T> {
        if self.uid == geteuid() {
            return Ok(work());
        }
        if !geteuid().is_root() {
            return Err(io::Error::other(format!("it runs as {}", self.name)));
        }

        let as_user = || self.apply_to_thread().map(|()| work());
        let joined = std::thread::scope(|scope| scope.spawn(as_user).join());
        joined.unwrap_or_else(|cause| panic::resume_unwind(cause))
    }

    fn apply_to_thread(&self) -> io::Result<()> {
        thread::set_keep_capabilities(true)?;
        thread::set_thread_groups(&self.groups)?;
        thread::set_thread_res_gid(self.gid, self.gid, self.gid)?;
        thread::set_thread_res_uid(self.uid, self.uid, self.uid)?;

        let mut sets = thread::capabilities(None)?;
        sets.permitted &= self.capabilities;
        sets.effective = sets.permitted;
        Ok(thread::set_capabilities(None, sets)?)
    }
}

fn group_id(group: &str) -> io::Result<Gid> {
    let entry = query("getent", "group", group)?;
    number(entry.split(':').nth(2).unwrap_or_default()).map(Gid::from_raw)
}

/// These programs also know the users and groups of a directory service.
fn query(program: &str, what: &str, name: &str) -> io::Result<String> {
    let output = Command::new(program).args([what, "--", name]).output()?;
    if !output.status.success() {
        let problem = format!("this host has no user or group `{name}`");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, problem));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn number(text: &str) -> io::Result<u32> {
    text.parse().map_err(io::Error::other)
}

/// Without a unit they are unknown, and the report says so.
const ASSUMED_CAPABILITIES: CapabilitySet =
    CapabilitySet::NET_BIND_SERVICE.union(CapabilitySet::NET_ADMIN);
