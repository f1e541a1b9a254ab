//! `collector.toml`: as it is written, and as it is checked.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use common::error::Error;
use common::reason::Reason;
use serde::{Deserialize, Serialize};

use crate::feeds::FeedBounds;
use crate::limits::STORE_MIB_DEFAULT;
use crate::siem::{self, DestinationConfig, SiemSection};

/// The file as it is written. Relative paths start at its folder.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConfigFile {
    /// Where gateways, the tool and the console connect.
    pub listen: SocketAddr,
    /// Permits `0.0.0.0` or `[::]` in `listen`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub any_address: bool,
    /// The folder of its identity; by default that of this file.
    pub identity_dir: Option<PathBuf>,
    /// The folder of its store; by default that of this file.
    pub data_dir: Option<PathBuf>,
    /// Size limit of the store; default 2048. It needs some 20 MiB more on the disk.
    pub store_max_mib: Option<u64>,
    /// IEEE's `oui.csv`, which names the makers of MAC addresses; by default that of the package
    /// ieee-data. `mam.csv`, `oui36.csv` and `iab.csv` beside it are read too.
    pub oui_file: Option<PathBuf>,
    /// Refuses connections to and from processes of Ward without the post-quantum key exchange
    /// X25519MLKEM768, such as earlier releases.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub require_hybrid_key_exchange: bool,
    /// Health and metrics, in plain HTTP; not served without this table.
    pub ops: Option<OpsSection>,
    /// What feeds may request and read. Without this table: any server and any folder.
    pub bounds: Option<BoundsSection>,
    /// A destination for events, findings and audit logs; at most eight. Relative paths start at
    /// the folder of this file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub siem: Vec<SiemSection>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OpsSection {
    /// The address of the pages.
    pub listen: SocketAddr,
    /// Permits `0.0.0.0` or `[::]` in `listen`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub any_address: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BoundsSection {
    /// The servers of feeds, of their links and redirects, and their proxies, each as
    /// `https://HOST` or `http://HOST:PORT`; by default none.
    #[serde(default)]
    pub servers: Vec<String>,
    /// The folders in and below which feeds are followed; by default none.
    #[serde(default)]
    pub folders: Vec<PathBuf>,
}

#[derive(Clone, Debug)]
pub struct Config {
    /// Where gateways, the tool and the console connect.
    pub listen: SocketAddr,
    /// Where the pages are served.
    pub ops: Option<SocketAddr>,
    /// Where events, findings and audit logs are sent.
    pub siem: Vec<DestinationConfig>,
    /// What feeds may request and read.
    pub bounds: FeedBounds,
    /// The folder of its identity.
    pub identity_dir: PathBuf,
    /// The folder of its store.
    pub data_dir: PathBuf,
    /// The size limit of the store.
    pub store_bytes_max: u64,
    /// IEEE's list, if the settings name one.
    pub oui_file: Option<PathBuf>,
    /// Whether peers without the hybrid key exchange are refused.
    pub require_hybrid_key_exchange: bool,
}

impl ConfigFile {
    /// Reads the file.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` when it is missing or malformed.
    pub fn load(path: &Path) -> Result<Self, Error> {
        let text = sys::text::read(path);
        let text = text.map_err(|error| invalid(path, &format!("cannot be read ({error})")))?;
        toml::from_str(&text).map_err(|error| {
            let before = error.span().and_then(|span| text.get(..span.start));
            let line = before.unwrap_or_default().matches('\n').count() + 1;
            invalid(path, &format!("line {line}: {}", error.message()))
        })
    }

    fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        let ops = self.ops.iter();
        let ops = ops.map(|ops| ("ops.listen", ops.listen, ops.any_address));
        for (name, listen, any_address) in ops.chain([("listen", self.listen, self.any_address)]) {
            if listen.port() == 0 {
                problems.push(format!("`{name}` needs a port other than 0"));
            }
            if listen.ip().is_unspecified() && !any_address {
                problems.push(format!(
                    "`{name}` is every address of this host: name one, or add `any_address = true`"
                ));
            }
        }
        if self.ops.as_ref().is_some_and(|it| it.listen == self.listen) {
            problems.push("`listen` and `ops.listen` need different ports".to_owned());
        }
        if (self.store_max_mib).is_some_and(|mib| !(1..=STORE_MIB_MAX).contains(&mib)) {
            problems.push(format!("`store_max_mib` must be from 1 to {STORE_MIB_MAX}"));
        }
        problems
    }
}

impl Config {
    /// Reads and checks the file.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT`, with all its problems.
    pub fn load(path: &Path) -> Result<Self, Error> {
        let file = ConfigFile::load(path)?;
        let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        let folder = absolute.parent().unwrap_or(Path::new("."));
        let mut problems = file.problems();
        let siem = siem::destinations(&file.siem, folder, &mut problems);
        let bounds = file.bounds.map(|bounds| {
            let folders = bounds.folders.iter().map(|it| folder.join(it)).collect();
            FeedBounds::new(&bounds.servers, folders, &mut problems)
        });
        if !problems.is_empty() {
            return Err(invalid(path, &problems.join("; ")));
        }
        let dir = |dir: Option<PathBuf>| dir.map_or(folder.to_owned(), |dir| folder.join(dir));
        Ok(Self {
            listen: file.listen,
            ops: file.ops.map(|ops| ops.listen),
            siem,
            bounds: bounds.unwrap_or_default(),
            identity_dir: dir(file.identity_dir),
            data_dir: dir(file.data_dir),
            store_bytes_max: file.store_max_mib.unwrap_or(STORE_MIB_DEFAULT) << 20,
            oui_file: file.oui_file.map(|file| folder.join(file)),
            require_hybrid_key_exchange: file.require_hybrid_key_exchange,
        })
    }
}

fn invalid(path: &Path, problem: &str) -> Error {
    let message = format!(
        "{}: {problem}; see docs/reference/settings.md",
        path.display()
    );
    Error::new(Reason::InvalidArgument, message)
}

const STORE_MIB_MAX: u64 = 1 << 20;
