//! The tables `[[siem]]` of `collector.toml`: as they are written, and as they are checked.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use common::error::Error;
use common::ids::is_id;
use net::address::HostPort;
use rustls::pki_types::ServerName;
use serde::{Deserialize, Serialize};

use super::format::Format;
use super::limits::{
    CONFIRM_SECONDS_DEFAULT, DESTINATIONS_MAX, FILE_MIB, FILE_MIB_DEFAULT, MESSAGE_BYTES,
    NAME_BYTES_MAX, SECONDS, TIMEOUT_SECONDS_DEFAULT,
};
use super::record::StreamKind;

/// One table as it is written.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SiemSection {
    /// 1 to 32 of `a-z0-9-._`. Progress is stored under this name.
    name: String,
    /// The receiver's `HOST:PORT`. Give this or `file`.
    syslog: Option<String>,
    /// A file with one record a line, created with mode 0640. The systemd unit may write only to
    /// the collector's folder and `/var/log/ward`.
    file: Option<PathBuf>,
    /// The format of the records; default `ocsf`.
    format: Option<Format>,
    /// What is sent; by default everything.
    streams: Option<Vec<StreamKind>>,
    /// Whether a new destination also gets what is stored already; default `beginning`.
    start: Option<Start>,
    /// The longest message, 2048 to 65536; by default 7600 plus the header.
    message_max_bytes: Option<usize>,
    /// How the receiver finds the end of a message; default `octet-counting`.
    framing: Option<Framing>,
    /// True by default. Plain TCP is permitted only to loopback.
    tls: Option<bool>,
    /// What counts as delivered; default `close`. Use `tcp` for a receiver that never closes a
    /// connection.
    confirm_by: Option<ConfirmBy>,
    /// PEM file of the receiver's authority, or of its own certificate; by default the system's
    /// authorities.
    ca_file: Option<PathBuf>,
    /// The name in the receiver's certificate; by default the host. It is not checked for a
    /// certificate in `ca_file` without alternative names.
    server_name: Option<String>,
    /// PEM file, for a receiver that demands a client certificate.
    certificate_file: Option<PathBuf>,
    /// PEM file with that certificate's key.
    key_file: Option<PathBuf>,
    /// How long the receiver needs to store a record safely, 1 to 300; default 5.
    confirm_seconds: Option<u64>,
    /// For connecting, writing and closing, 1 to 300; default 30.
    timeout_seconds: Option<u64>,
    /// The size at which the file is renamed to `FILE.1`; default 256. With logrotate, set it above
    /// what the file reaches.
    file_max_mib: Option<u64>,
}

/// Where a new destination begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Start {
    Beginning,
    Now,
}

/// How a receiver finds the end of a message (RFC 6587, 3.4). Both end it with a line feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Framing {
    OctetCounting,
    Lines,
}

/// What shows that a receiver has records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum ConfirmBy {
    /// It has closed their connection after us.
    Close,
    /// Its kernel has acknowledged them.
    Tcp,
}

/// The checked settings of a destination.
#[derive(Clone, Debug)]
pub struct DestinationConfig {
    /// Its cursors are stored under this name.
    pub name: String,
    pub(super) target: Target,
    pub(super) format: Format,
    pub(super) streams: Vec<StreamKind>,
    pub(super) start: Start,
    /// Of a record with its header and framing.
    pub(super) message_bytes_max: Option<usize>,
}

#[derive(Clone, Debug)]
pub(super) enum Target {
    Syslog(SyslogConfig),
    File(FileConfig),
}

#[derive(Clone, Debug)]
pub(super) struct SyslogConfig {
    pub(super) address: HostPort,
    pub(super) framing: Framing,
    pub(super) confirm_by: ConfirmBy,
    /// False only on loopback.
    pub(super) has_tls: bool,
    pub(super) server_name: ServerName<'static>,
    /// Without it, the authorities of the system.
    pub(super) ca_file: Option<PathBuf>,
    /// The files of the certificate chain and of its key.
    pub(super) client: Option<(PathBuf, PathBuf)>,
    /// How long the receiver must go on running after it has read a record.
    pub(super) confirm: Duration,
    /// For a connection with its handshake, for the writing of a batch, and for a close.
    pub(super) timeout: Duration,
}

/// A file with one record a line.
#[derive(Clone, Debug)]
pub(super) struct FileConfig {
    pub(super) path: PathBuf,
    pub(super) bytes_max: u64,
}

/// Checks all tables; relative paths start at `folder`. Adds what is wrong to `problems`.
pub(crate) fn destinations(
    sections: &[SiemSection],
    folder: &Path,
    problems: &mut Vec<String>,
) -> Vec<DestinationConfig> {
    if sections.len() > DESTINATIONS_MAX {
        problems.push(format!("`[[siem]]` may occur {DESTINATIONS_MAX} times"));
    }
    let mut checked: Vec<DestinationConfig> = Vec::new();
    for section in sections {
        let distinct = |new: DestinationConfig| {
            if checked.iter().any(|it| it.collides(&new)) {
                Err(Error::invalid(
                    "another table has the same `name` or `file`",
                ))
            } else {
                Ok(new)
            }
        };
        match section.checked(folder).and_then(distinct) {
            Ok(destination) => checked.push(destination),
            Err(problem) => problems.push(format!("[[siem]] {:?}: {problem}", section.name)),
        }
    }
    checked
}

impl SiemSection {
    fn checked(&self, folder: &Path) -> Result<DestinationConfig, Error> {
        if !is_id(&self.name, NAME_BYTES_MAX) {
            return Err(Error::invalid(format!(
                "`name` is 1 to {NAME_BYTES_MAX} of a-z 0-9 - . _"
            )));
        }
        if self.streams.as_ref().is_some_and(Vec::is_empty) {
            return Err(Error::invalid(
                "`streams` needs one of \"events\", \"findings\", \"audit\"",
            ));
        }
        if self
            .message_max_bytes
            .is_some_and(|it| !MESSAGE_BYTES.contains(&it))
        {
            let (min, max) = MESSAGE_BYTES.into_inner();
            return Err(Error::invalid(format!(
                "`message_max_bytes` must be from {min} to {max}"
            )));
        }
        let target = match (&self.syslog, &self.file) {
            (Some(address), None) => Target::Syslog(self.syslog(address, folder)?),
            (None, Some(path)) => Target::File(self.file(folder.join(path))?),
            (Some(_), Some(_)) | (None, None) => {
                return Err(Error::invalid(
                    "write either `syslog = \"HOST:PORT\"` or `file = \"PATH\"`",
                ));
            }
        };
        Ok(DestinationConfig {
            name: self.name.clone(),
            target,
            format: self.format.unwrap_or(Format::Ocsf),
            streams: self.streams.as_deref().unwrap_or(&StreamKind::ALL).to_vec(),
            start: self.start.unwrap_or(Start::Beginning),
            message_bytes_max: self.message_max_bytes,
        })
    }

    fn syslog(&self, address: &str, folder: &Path) -> Result<SyslogConfig, Error> {
        if self.file_max_mib.is_some() {
            return Err(Error::invalid(
                "`file_max_mib` belongs to `file`, not to `syslog`",
            ));
        }
        let address: HostPort = address
            .parse()
            .map_err(|error| Error::invalid(format!("`syslog`: {error}")))?;
        if address.port() == 0 {
            return Err(Error::invalid(
                "`syslog` needs a port other than 0; the usual one is 6514",
            ));
        }
        let has_tls = self.tls.unwrap_or(true);
        if !has_tls {
            self.check_plain(address.host())?;
        }
        let name = self.server_name.as_deref().unwrap_or(address.host());
        let server_name = ServerName::try_from(name.to_owned()).map_err(|_| {
            Error::invalid(
                "set `server_name` to the DNS name or IP address in the receiver's certificate",
            )
        })?;
        let client = match (&self.certificate_file, &self.key_file) {
            (Some(chain), Some(key)) => Some((folder.join(chain), folder.join(key))),
            (None, None) => None,
            (Some(_), None) | (None, Some(_)) => {
                return Err(Error::invalid(
                    "write both `certificate_file` and `key_file`, or neither",
                ));
            }
        };
        let confirm = self.confirm_seconds.unwrap_or(CONFIRM_SECONDS_DEFAULT);
        let timeout = self.timeout_seconds.unwrap_or(TIMEOUT_SECONDS_DEFAULT);
        Ok(SyslogConfig {
            address,
            framing: self.framing.unwrap_or(Framing::OctetCounting),
            confirm_by: self.confirm_by.unwrap_or(ConfirmBy::Close),
            has_tls,
            server_name,
            ca_file: self.ca_file.as_ref().map(|file| folder.join(file)),
            client,
            confirm: seconds("confirm_seconds", confirm)?,
            timeout: seconds("timeout_seconds", timeout)?,
        })
    }

    fn check_plain(&self, host: &str) -> Result<(), Error> {
        if host != "localhost" && !host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback()) {
            return Err(Error::invalid(
                "`tls = false` is only for loopback: run a forwarder on 127.0.0.1 or ::1",
            ));
        }
        let files = [&self.ca_file, &self.certificate_file, &self.key_file];
        if self.server_name.is_some() || files.iter().any(|it| it.is_some()) {
            return Err(Error::invalid(
                "`tls = false` takes no certificates and no `server_name`: remove them",
            ));
        }
        Ok(())
    }

    fn file(&self, path: PathBuf) -> Result<FileConfig, Error> {
        let of_syslog = [
            ("framing", self.framing.is_some()),
            ("tls", self.tls.is_some()),
            ("confirm_by", self.confirm_by.is_some()),
            ("ca_file", self.ca_file.is_some()),
            ("server_name", self.server_name.is_some()),
            ("certificate_file", self.certificate_file.is_some()),
            ("key_file", self.key_file.is_some()),
            ("confirm_seconds", self.confirm_seconds.is_some()),
            ("timeout_seconds", self.timeout_seconds.is_some()),
        ];
        if let Some((name, _)) = of_syslog.iter().find(|(_, is_set)| *is_set) {
            return Err(Error::invalid(format!(
                "`{name}` belongs to `syslog`, not to `file`"
            )));
        }
        let mib = self.file_max_mib.unwrap_or(FILE_MIB_DEFAULT);
        if !FILE_MIB.contains(&mib) {
            let max = FILE_MIB.end();
            return Err(Error::invalid(format!(
                "`file_max_mib` must be from 1 to {max}"
            )));
        }
        let bytes_max = mib << 20;
        Ok(FileConfig { path, bytes_max })
    }
}

impl DestinationConfig {
    /// Whether it gets the audit logs, which the collector then must be permitted to read.
    #[must_use]
    pub fn has_audit(&self) -> bool {
        self.streams.contains(&StreamKind::Audit)
    }

    /// The receiver's `HOST:PORT`, or the file's path.
    #[must_use]
    pub fn address(&self) -> String {
        match &self.target {
            Target::Syslog(syslog) => syslog.address.to_string(),
            Target::File(file) => file.path.display().to_string(),
        }
    }

    /// The certificates and the key that it reads.
    #[must_use]
    pub fn pem_files(&self) -> Vec<&PathBuf> {
        let Target::Syslog(syslog) = &self.target else {
            return Vec::new();
        };
        let client = syslog.client.iter().flat_map(|(chain, key)| [chain, key]);
        client.chain(&syslog.ca_file).collect()
    }

    /// The folder in which it writes files.
    #[must_use]
    pub fn folder(&self) -> Option<&Path> {
        match &self.target {
            Target::Syslog(_) => None,
            Target::File(file) => file.path.parent(),
        }
    }

    fn collides(&self, other: &Self) -> bool {
        let targets = (&self.target, &other.target);
        self.name == other.name
            || matches!(targets, (Target::File(one), Target::File(two)) if one.path == two.path)
    }
}

fn seconds(name: &str, seconds: u64) -> Result<Duration, Error> {
    if SECONDS.contains(&seconds) {
        Ok(Duration::from_secs(seconds))
    } else {
        Err(Error::invalid(format!(
            "`{name}` must be from 1 to {}",
            SECONDS.end()
        )))
    }
}
