//! The settings of a node, from `node.toml`.
//!
//! [`ConfigFile`] is the text, [`Config`] the checked values; no port is bound before the whole
//! of it is checked. `ward up` writes the file with [`ConfigFile::to_toml`].

mod backup;
mod check;
mod file;

use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

pub use backup::BackupSchedule;
pub use file::{
    AdvertiseSection, BackupSection, ConfigFile, FileSealSection, ListenSection, LogSection,
    MembershipSection, PeerSection, SealSection,
};
pub use net::address::{AddressError, HostPort};
use thiserror::Error;

use crate::containment::LEASE;
pub use crate::raft::TimerFactor;
use crate::raft::limits::{PROMOTION_DELAY, SNAPSHOT_ENTRIES};
use crate::seal::{SealSettings, TokenSettings};
use crate::state::{Addresses, DESTRUCTION_WAIT_MIN_S};

/// A node's settings, checked.
#[derive(Clone, Debug)]
pub struct Config {
    pub data_dir: PathBuf,
    pub listen: Listen,
    /// The addresses for others, where they differ from those that it binds.
    pub advertise: Advertise,
    /// The seals that it opens by itself; without one it is sealed until people enter shares.
    pub seals: SealSettings,
    pub backup: Option<BackupSchedule>,
    /// Where to look for other members first; once known, the membership in Raft counts.
    pub peers: Vec<PeerHint>,
    /// How long a new node must keep up without interruption before it votes.
    pub promotion_delay: Duration,
    /// How many entries after a snapshot the next one is written.
    pub snapshot_entries: u64,
    /// How long a gateway's lease runs. Not configurable: every node of a cluster grants the same.
    pub lease: Duration,
    /// Stretches the timers of Raft, and the deadlines that must outlast them. Not configurable.
    pub timer_factor: TimerFactor,
    /// The shortest waiting period of a destruction, in seconds. Not configurable.
    pub destruction_wait_min_s: u32,
    /// Whether one operator may change a service that is in use, and approve firmware.
    pub one_machine: bool,
    /// Whether peers without the hybrid key exchange are refused.
    pub require_hybrid_key_exchange: bool,
}

/// The four listeners of a node. Port 0 lets the system choose.
#[derive(Clone, Debug)]
pub struct Listen {
    /// Clients, mutual TLS.
    pub api: HostPort,
    /// Other nodes, mutual TLS by public key.
    pub peer: HostPort,
    /// Joiners, who have no certificate yet.
    pub join: HostPort,
    /// Health and metrics, plain HTTP: use an address that only operators can reach.
    pub ops: HostPort,
}

/// What is announced to others instead of the bound address.
#[derive(Clone, Debug, Default)]
pub struct Advertise {
    pub api: Option<HostPort>,
    pub peer: Option<HostPort>,
    pub join: Option<HostPort>,
}

/// Where a member was last known to be.
#[derive(Clone, Debug)]
pub struct PeerHint {
    /// The N of `node-N`.
    pub node_id: u64,
    /// Its peer listener.
    pub address: HostPort,
}

#[derive(Debug, Error)]
pub enum ConfigError {
    #[error("the configuration {path} cannot be read: check that it exists and its owner")]
    Read {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("the configuration {path} is not understood: {detail}")]
    Syntax {
        path: PathBuf,
        /// Line, column and what was expected.
        detail: String,
    },
    /// Port 0 would be announced to the cluster.
    #[error(
        "the {listener} listener's port is 0, so its address cannot be advertised: set \
         listen.{listener} or advertise.{listener} to a fixed port"
    )]
    PortUnknown {
        /// `api`, `peer` or `join`.
        listener: &'static str,
    },
    /// An unspecified address would be announced to the cluster.
    #[error(
        "the {listener} listener would be advertised as the wildcard address, to which clients \
         cannot connect: set advertise.{listener} to the name or address by which others reach \
         this host"
    )]
    AddressUnknown {
        /// `api`, `peer` or `join`.
        listener: &'static str,
    },
    /// A learner would never vote.
    #[error("membership.steady_s is {found}: set it to at most {max} seconds, or leave it out")]
    PromotionDelay { found: u64, max: u64 },
    /// Snapshots all the time, or hardly ever.
    #[error(
        "log.snapshot_entries is {found}: set it to {min} at least and {max} at most, or leave it out"
    )]
    SnapshotEntries { found: u64, min: u64, max: u64 },
    #[error("[backup]: {detail}")]
    Backup {
        /// What is wrong, and what to do.
        detail: String,
    },
    #[error("the configuration's {field} is not usable")]
    Address {
        field: &'static str,
        /// What is wrong with it.
        #[source]
        source: AddressError,
    },
}

impl Config {
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        Self::from_file(ConfigFile::load(path)?)
    }

    /// Checks what was written.
    pub fn from_file(file: ConfigFile) -> Result<Self, ConfigError> {
        let advertise = file.advertise.unwrap_or_default();
        Ok(Self {
            data_dir: file.data_dir.clone(),
            listen: Listen {
                api: address("listen.api", &file.listen.api)?,
                peer: address("listen.peer", &file.listen.peer)?,
                join: address("listen.join", &file.listen.join)?,
                ops: address("listen.ops", &file.listen.ops)?,
            },
            advertise: Advertise {
                api: optional("advertise.api", advertise.api.as_deref())?,
                peer: optional("advertise.peer", advertise.peer.as_deref())?,
                join: optional("advertise.join", advertise.join.as_deref())?,
            },
            seals: SealSettings {
                file: file.seal.file.map(|file| file.path),
                pkcs11: file.seal.pkcs11.map(|token| TokenSettings {
                    data_dir: Some(file.data_dir),
                    ..token
                }),
            },
            backup: file.backup.as_ref().map(BackupSchedule::of).transpose()?,
            peers: file
                .peers
                .iter()
                .map(|peer| {
                    let address = address("peers.address", &peer.address)?;
                    Ok(PeerHint {
                        node_id: peer.node_id,
                        address,
                    })
                })
                .collect::<Result<_, ConfigError>>()?,
            promotion_delay: promotion_delay(file.membership.as_ref())?,
            snapshot_entries: snapshot_entries(file.log.as_ref())?,
            lease: LEASE,
            timer_factor: TIMER_FACTOR.get().copied().unwrap_or(TimerFactor::ONE),
            destruction_wait_min_s: DESTRUCTION_WAIT_MIN_S,
            one_machine: file.one_machine,
            require_hybrid_key_exchange: file.require_hybrid_key_exchange,
        })
    }
}

impl Config {
    /// Refuses port 0 in addresses for others: they could never reach a node that joins, and the
    /// node could not correct it before they do.
    pub(crate) fn check_advertised(&self) -> Result<(), ConfigError> {
        let announced = [
            ("api", &self.advertise.api, &self.listen.api),
            ("peer", &self.advertise.peer, &self.listen.peer),
            ("join", &self.advertise.join, &self.listen.join),
        ];
        for (listener, advertised, bound) in announced {
            if advertised.as_ref().unwrap_or(bound).port() == 0 {
                return Err(ConfigError::PortUnknown { listener });
            }
        }
        Ok(())
    }

    /// The addresses for others, as far as they are configured: port 0 remains 0 until it is bound.
    pub(crate) fn addresses(&self) -> Addresses {
        let announced = |advertised: &Option<HostPort>, bound: &HostPort| {
            advertised.as_ref().unwrap_or(bound).to_string()
        };
        Addresses {
            api: announced(&self.advertise.api, &self.listen.api),
            peer: announced(&self.advertise.peer, &self.listen.peer),
            join: announced(&self.advertise.join, &self.listen.join),
        }
    }
}

/// Sets the factor of all settings that this process loads later. The first call counts. No program
/// of the product calls it.
pub fn set_timer_factor_for_tests(factor: TimerFactor) {
    TIMER_FACTOR.get_or_init(|| factor);
}

static TIMER_FACTOR: OnceLock<TimerFactor> = OnceLock::new();

fn promotion_delay(section: Option<&MembershipSection>) -> Result<Duration, ConfigError> {
    let written = section.and_then(|section| section.steady_s);
    match written {
        None => Ok(PROMOTION_DELAY),
        Some(found) if found > PROMOTION_DELAY_S_MAX => Err(ConfigError::PromotionDelay {
            found,
            max: PROMOTION_DELAY_S_MAX,
        }),
        Some(seconds) => Ok(Duration::from_secs(seconds)),
    }
}

fn snapshot_entries(section: Option<&LogSection>) -> Result<u64, ConfigError> {
    let min = SNAPSHOT_ENTRIES_MIN;
    let max = SNAPSHOT_ENTRIES_MAX;
    match section.and_then(|section| section.snapshot_entries) {
        None => Ok(SNAPSHOT_ENTRIES),
        Some(found) if (min..=max).contains(&found) => Ok(found),
        Some(found) => Err(ConfigError::SnapshotEntries { found, min, max }),
    }
}

/// With fewer, a node does little else.
const SNAPSHOT_ENTRIES_MIN: u64 = 50;

/// With more, the log fills the disk.
const SNAPSHOT_ENTRIES_MAX: u64 = 1_000_000;

/// An hour: whoever replaces a node should see it vote.
const PROMOTION_DELAY_S_MAX: u64 = 3_600;

fn address(field: &'static str, text: &str) -> Result<HostPort, ConfigError> {
    text.parse()
        .map_err(|source| ConfigError::Address { field, source })
}

fn optional(field: &'static str, text: Option<&str>) -> Result<Option<HostPort>, ConfigError> {
    text.map(|text| address(field, text)).transpose()
}
