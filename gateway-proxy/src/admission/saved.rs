//! What a gateway saves of its orders, its lease and the policies about flows, so that it can
//! continue after a restart without the KMS, neither longer nor with more rights than before. The
//! control runtime writes and reads it.
//!
//! No secret is in it. A lease and the ends of policies are times on `CLOCK_BOOTTIME`, so that they
//! end with the machine's run. After a reboot only devices without an offline allowance are served,
//! and no permit with an end counts, until the KMS grants another lease (ADR 0108).

use std::collections::HashSet;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use common::criticality::Criticality;
use common::generation::Generation;
use common::ids::DeviceId;
use kms_client::model::ContainLevel;
use net::identity::Incarnation;
use routes::flow_policy::is_ending_permit;
use serde::{Deserialize, Serialize};

use super::lease::nanoseconds;
use super::{ContainmentState, DeviceTable, PolicyEnds};
use crate::limits::{CONTAINMENT_FILE_BYTES_MAX, LEASE_LAG_DIVISOR, LEASE_LAG_MAX};

#[derive(Clone, Debug)]
pub struct SavedStateFile {
    path: PathBuf,
    boot_id: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SavedState {
    /// The generation of the cluster that all of it is from.
    pub generation: Generation,
    /// The end of the lease, where there was one in this run of the machine.
    pub until: Option<Duration>,
    /// Whether there ever was a lease. Without one, the rest may be incomplete.
    pub had_lease: bool,
    /// The edge group that the lease has named.
    pub group: Option<String>,
    pub containments: Vec<(DeviceId, ContainmentState)>,
    /// The policies that decide flows, if the KMS has sent any.
    pub policies: Option<Arc<[String]>>,
    /// When those of them end that do.
    pub policy_ends: PolicyEnds,
    /// Incarnations whose certificates are refused, the last one of each identity.
    pub former: Vec<Incarnation>,
}

impl SavedState {
    /// The state to save, for the devices served here; and the containment of the others, which a
    /// restart does not bring back.
    pub fn of(
        device_table: &DeviceTable,
        served: &HashSet<DeviceId>,
    ) -> (Self, Vec<(DeviceId, ContainmentState)>) {
        // First, so that no lease is saved with orders or policies that are older.
        let until = device_table.lease().until();
        let had_lease = device_table.lease().was_granted();
        let is_served = |(device, _): &(DeviceId, ContainmentState)| served.contains(device);
        // Before the incarnations, which are replaced first when the generation changes.
        let (generation, all) = device_table.snapshot();
        let (containments, others) = all.into_iter().partition(is_served);
        let (policies, policy_ends) = device_table.0.authorizer.texts_and_ends();
        let policies =
            policies.map(|texts| policy_ends.without_ended(&texts, sys::clock::boottime()));
        let saved = Self {
            generation,
            until,
            had_lease,
            group: device_table.group(),
            containments,
            policies,
            policy_ends,
            former: device_table.former().all(),
        };
        (saved, others)
    }

    /// Whether it is worth a write, which wears a memory card. A lease that is merely renewed is
    /// saved seldom; its last end is saved once the KMS is away.
    pub fn must_replace(&self, saved: &Self, now: Duration) -> bool {
        let (Some(until), Some(saved_until)) = (self.until, saved.until) else {
            return self != saved;
        };

        // A device with an allowance of 0 needs the KMS after a restart anyway.
        let allowances = self.containments.iter().map(|(_, it)| it.allowance);
        let lags = allowances
            .filter(|it| !it.is_zero())
            .map(|it| it / LEASE_LAG_DIVISOR);
        let lag_max = lags.fold(LEASE_LAG_MAX, Duration::min);
        let may_lag = now < until && (saved_until..saved_until + lag_max).contains(&until);

        let until = if may_lag { saved.until } else { self.until };
        *saved
            != Self {
                until,
                ..self.clone()
            }
    }
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Written {
    version: u32,
    /// Absent in the first generation, so that the first release can read the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    generation: Option<u32>,
    boot_id: String,
    lease_until_ns: u64,
    /// Present if the lease was in an earlier run of the machine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    had_earlier_lease: bool,
    /// Only a member has it. A version without groups then refuses the file, and with it the lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    group: Option<String>,
    /// Nothing in the files of versions before there were any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    flow_policies: Option<Vec<String>>,
    /// Likewise; absent while there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    former_incarnations: Vec<String>,
    #[serde(default, skip_serializing_if = "PolicyEnds::is_empty")]
    policy_ends: PolicyEnds,
    #[serde(default, rename = "device")]
    devices: Vec<Device>,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Device {
    id: String,
    revision: u64,
    epoch: u64,
    level: String,
    services: Vec<String>,
    allowance_s: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    gateway: Option<String>,
    /// Absent if it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    criticality: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_plain_text_ended: bool,
}

impl Written {
    /// Nothing says how much time has passed since another run of the machine. A policy that
    /// forbids until some time gets what was left of it at the last lease.
    fn end_temporary_permits(&mut self) {
        self.policy_ends
            .after_reboot(Duration::from_nanos(self.lease_until_ns));
        if let Some(texts) = &mut self.flow_policies {
            texts.retain(|text| !is_ending_permit(text));
        }
    }
}

const VERSION: u32 = 1;
const LEASE_KEY: &str = "\nlease_until_ns = ";

impl SavedStateFile {
    /// In the folder of what the gateway keeps.
    pub fn new(state_dir: &Path) -> Self {
        Self {
            path: state_dir.join("containment.toml"),
            boot_id: sys::clock::boot_id(),
        }
    }

    /// The saved state. Empty where it cannot be read: nothing is forwarded then before the KMS has
    /// answered.
    pub fn load(&self) -> SavedState {
        self.load_or_report(|_| {})
    }

    /// As [`Self::load`]. If the file cannot be read, `report` gets a line that names it.
    pub fn load_or_report(&self, report: impl FnOnce(String)) -> SavedState {
        match self.read() {
            Ok(Some(saved)) => saved,
            Ok(None) => SavedState::default(),
            Err(error) => {
                tracing::warn!(%error, path = %self.path.display(),
                    "saved containment state not readable; waiting for the KMS");
                report(crate::state_file::unreadable(&self.path, &error));
                SavedState::default()
            }
        }
    }

    fn read(&self) -> io::Result<Option<SavedState>> {
        let size = match std::fs::metadata(&self.path) {
            Ok(metadata) => metadata.len(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        if size > CONTAINMENT_FILE_BYTES_MAX {
            return Err(io::Error::from(io::ErrorKind::FileTooLarge));
        }

        // A predecessor may be renewing the lease. Where locks fail, it replaces the file instead.
        let file = File::open(&self.path)?;
        drop(file.lock_shared());
        let text = io::read_to_string(file)?;

        let mut written: Written = toml::from_str(&text).map_err(malformed)?;
        if written.version != VERSION {
            return Err(malformed("another version's"));
        }
        // An unreadable boot id would not distinguish one boot of the machine from another.
        let same_run = !self.boot_id.is_empty() && written.boot_id == self.boot_id;
        if !same_run {
            written.end_temporary_permits();
        }

        let until = Duration::from_nanos(written.lease_until_ns);
        let generation = written.generation.map(Generation::new).unwrap_or_default();
        let containments = written
            .devices
            .into_iter()
            .map(|it| containment(generation, it));
        let former = written.former_incarnations.iter();
        let former = former.map(|text| text.parse().map_err(malformed));
        Ok(Some(SavedState {
            generation,
            until: (same_run && written.lease_until_ns > 0).then_some(until),
            had_lease: written.lease_until_ns > 0 || written.had_earlier_lease,
            group: written.group,
            containments: containments.collect::<Result<_, _>>()?,
            policies: written.flow_policies.map(Into::into),
            policy_ends: written.policy_ends,
            former: former.collect::<Result<_, _>>()?,
        }))
    }

    /// Saves the lease and the containment.
    ///
    /// # Errors
    /// The disk's. The former file stays then, so that devices are served after a restart, and no
    /// order that it lacks may be acknowledged.
    pub fn save(&self, saved: &SavedState) -> io::Result<()> {
        let written = Written {
            version: VERSION,
            generation: (saved.generation > Generation::FIRST).then(|| saved.generation.number()),
            boot_id: self.boot_id.clone(),
            lease_until_ns: saved.until.map_or(0, nanoseconds),
            had_earlier_lease: saved.had_lease && saved.until.is_none(),
            policy_ends: saved.policy_ends.clone(),
            group: saved.group.clone(),
            flow_policies: saved.policies.as_ref().map(|texts| texts.to_vec()),
            former_incarnations: saved.former.iter().map(ToString::to_string).collect(),
            devices: saved.containments.iter().map(device).collect(),
        };
        let text = toml::to_string(&written).map_err(malformed)?;
        if self.overwrite_lease(&text).unwrap_or(false) {
            return Ok(());
        }

        // The first lease of a new gateway may come before anything else is stored in this folder.
        if let Some(folder) = self.path.parent() {
            sys::file::create_dirs(folder, 0o700)?;
        }
        sys::file::write_atomic(&self.path, text.as_bytes(), 0o600)
    }

    /// Returns whether `text` differs from the file only in the lease's digits, and has written
    /// them then. They need no sync, since no lease outlasts a boot; that spares a memory card.
    fn overwrite_lease(&self, text: &str) -> io::Result<bool> {
        let file = File::options().read(true).write(true).open(&self.path)?;
        file.try_lock()?;
        let stored = io::read_to_string((&file).take(CONTAINMENT_FILE_BYTES_MAX))?;

        let Some([old_start, _, old_end]) = split_at_lease(&stored) else {
            return Ok(false);
        };
        let Some([start, digits, end]) = split_at_lease(text) else {
            return Ok(false);
        };
        if (old_start, old_end, stored.len()) != (start, end, text.len()) {
            return Ok(false);
        }

        file.write_all_at(digits.as_bytes(), (start.len() + LEASE_KEY.len()) as u64)?;
        Ok(true)
    }
}

/// What comes before the lease's key, its digits, and the lines after them.
fn split_at_lease(text: &str) -> Option<[&str; 3]> {
    let (start, rest) = text.split_once(LEASE_KEY)?;
    let (digits, end) = rest.split_once('\n')?;
    Some([start, digits, end])
}

fn device((id, containment): &(DeviceId, ContainmentState)) -> Device {
    Device {
        id: id.as_str().to_owned(),
        revision: containment.revision,
        epoch: containment.epoch,
        level: containment.level.as_str().to_owned(),
        services: containment.services.clone(),
        allowance_s: containment.allowance.as_secs(),
        gateway: containment.gateway.clone(),
        criticality: Some(containment.criticality)
            .filter(|it| *it != Criticality::Unknown)
            .map(|it| it.as_str().to_owned()),
        is_plain_text_ended: containment.is_plain_text_ended,
    }
}

fn containment(generation: Generation, device: Device) -> io::Result<(DeviceId, ContainmentState)> {
    let id = device.id.parse().map_err(malformed)?;
    let containment = ContainmentState {
        generation,
        revision: device.revision,
        epoch: device.epoch,
        level: level(&device.level)?,
        services: device.services,
        allowance: Duration::from_secs(device.allowance_s),
        settled: false,
        gateway: device.gateway,
        criticality: device
            .criticality
            .and_then(|it| it.parse().ok())
            .unwrap_or_default(),
        is_plain_text_ended: device.is_plain_text_ended,
    };
    Ok((id, containment))
}

fn level(text: &str) -> io::Result<ContainLevel> {
    match text {
        "none" => Ok(ContainLevel::None),
        order => order.parse().map_err(malformed),
    }
}

fn malformed(error: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error.to_string())
}
