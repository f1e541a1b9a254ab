//! The profiles `tls` of `ward up`: its options, and `DIR/tls.toml`, which has what they gave last.
//!
//! Only paths are saved. The gateways read the files, also after they were renewed.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;

use clap::Args;
use clap::builder::{PathBufValueParser, TypedValueParser};
use gateway_proxy::config::file::{
    CertificateFiles, LegacyTls, RouteProfile, ServerTls, ServiceProfile, TlsProfileSection,
};
use gateway_proxy::socket::tls::files::{self, CertificateDates, FilesError};
use gateway_proxy::socket::tls::pinned;
use serde::{Deserialize, Serialize};

use crate::error::{Failure, Reason};
use crate::layout::Layout;
use crate::output::print_note;
use crate::time::local;

/// TLS with devices and servers.
#[derive(Args, Debug)]
pub(crate) struct TlsArguments {
    /// The certificate that the edge shows to devices, then its issuers, as PEM. Routes with
    /// `--profile tls` use it. A later start remembers the path.
    #[arg(long, value_name = "FILE", requires = "tls_key", value_parser = absolute())]
    tls_cert: Option<PathBuf>,
    /// The private key of --tls-cert, as PEM.
    #[arg(long, value_name = "FILE", requires = "tls_cert", value_parser = absolute())]
    tls_key: Option<PathBuf>,
    /// Require of these devices a certificate from this authority, as PEM.
    #[arg(long, value_name = "FILE", requires = "tls_cert", value_parser = absolute())]
    tls_client_ca: Option<PathBuf>,
    /// The authority of servers that speak TLS, as PEM. Services with `--profile tls` use it. A
    /// later start remembers the path. For a self-signed server, use --server-cert.
    #[arg(long, value_name = "FILE", value_parser = absolute())]
    server_ca: Option<PathBuf>,
    /// Instead of --server-ca: the server's own certificate, such as a self-signed one, as PEM.
    /// Only its key is compared.
    #[arg(long, value_name = "FILE", conflicts_with = "server_ca", value_parser = absolute())]
    server_cert: Option<PathBuf>,
    /// Forget what the options for TLS gave at an earlier start. Routes and services with
    /// `--profile tls` then fail.
    #[arg(long)]
    forget_tls: bool,
}

/// The files of both profiles, by absolute paths.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TlsProfiles {
    servers: Option<ServerTrust>,
    devices: Option<DeviceTls>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum ServerTrust {
    Ca(PathBuf),
    Pinned(PathBuf),
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct DeviceTls {
    client_ca: Option<PathBuf>,
    certificate: CertificateFiles,
}

impl TlsArguments {
    /// What was given now; fails if a gateway could not use it.
    pub(super) fn checked(&self) -> Result<TlsProfiles, Failure> {
        let pair = self.tls_cert.clone().zip(self.tls_key.clone());
        let authority = self.server_ca.clone().map(ServerTrust::Ca);
        let given = TlsProfiles {
            servers: authority.or(self.server_cert.clone().map(ServerTrust::Pinned)),
            devices: pair.map(|(chain, key)| DeviceTls {
                client_ca: self.tls_client_ca.clone(),
                certificate: CertificateFiles { chain, key },
            }),
        };

        given.check()?;
        Ok(given)
    }

    /// Completes what was `given` with what an earlier start has saved.
    pub(super) fn with_saved(
        &self,
        given: TlsProfiles,
        layout: &Layout,
    ) -> Result<TlsProfiles, Failure> {
        if self.forget_tls {
            return Ok(given);
        }

        let saved = TlsProfiles::load(layout)?;
        let had_client_ca = saved
            .devices
            .as_ref()
            .is_some_and(|it| it.client_ca.is_some());
        if had_client_ca && self.tls_cert.is_some() && self.tls_client_ca.is_none() {
            let sentence = "an earlier start required certificates of devices: give \
                            --tls-client-ca again, or add --forget-tls, which also forgets an \
                            earlier --server-ca or --server-cert";
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }

        let profiles = TlsProfiles {
            servers: given.servers.or(saved.servers),
            devices: given.devices.or(saved.devices),
        };
        // A saved file that is lost must not stop the devices without TLS.
        if let Err(failure) = profiles.check() {
            let why = failure.sentence();
            print_note(format_args!(
                "warning: what uses the profile `{NAME}` of an earlier start may fail: {why}"
            ));
        }
        Ok(profiles)
    }
}

impl TlsProfiles {
    /// The edge's `[tls.NAME]`.
    pub(super) fn sections(&self) -> BTreeMap<String, TlsProfileSection> {
        named(self.devices.clone().map(|devices| TlsProfileSection {
            certificates: vec![devices.certificate],
            client_ca: devices.client_ca,
            also_plain: false,
            weak: LegacyTls::default(),
        }))
    }

    pub(super) fn route_profiles(&self) -> BTreeMap<String, RouteProfile> {
        named(self.devices.as_ref().map(|_| RouteProfile {
            tls: Some(NAME.to_owned()),
            ..RouteProfile::default()
        }))
    }

    pub(super) fn service_profiles(&self) -> BTreeMap<String, ServiceProfile> {
        let (ca, pinned) = match self.servers.clone() {
            None => return BTreeMap::new(),
            Some(ServerTrust::Ca(path)) => (Some(path), None),
            Some(ServerTrust::Pinned(path)) => (None, Some(path)),
        };

        named(Some(ServiceProfile {
            tls: Some(ServerTls {
                ca,
                pinned,
                server_name: None,
                certificate: None,
                minimum: None,
            }),
            ..ServiceProfile::default()
        }))
    }

    /// Says which profiles there are, and how they are used.
    pub(super) fn print(&self) {
        if let Some(DeviceTls {
            client_ca,
            certificate,
        }) = &self.devices
        {
            let chain = certificate.chain.display();
            print_note(format_args!(
                "TLS for devices: `ward route add … --profile {NAME}` uses {chain}"
            ));
            if let Some(ca) = client_ca {
                print_note(format_args!(
                    "  devices need a certificate from {}",
                    ca.display()
                ));
            }
            let dates = files::facts(&certificate.chain).ok();
            if let Some(problem) = dates.and_then(|it| date_problem(&it, sys::clock::wall_ms())) {
                print_note(format_args!("warning: {chain} {problem}"));
            }
        }

        if let Some(ServerTrust::Ca(path) | ServerTrust::Pinned(path)) = &self.servers {
            print_note(format_args!(
                "TLS to servers: `ward service add … --profile {NAME}` trusts {}",
                path.display()
            ));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.devices.is_none() && self.servers.is_none()
    }

    /// Saves them for the next start, durably.
    pub(super) fn store(&self, layout: &Layout) -> Result<(), Failure> {
        // The same command still starts on a full disk.
        if Self::load(layout).is_ok_and(|saved| saved == *self) {
            return Ok(());
        }

        let text = toml::to_string(self);
        let text = text.map_err(|error| Failure::with_reason("INTERNAL", &error))?;
        sys::file::write_atomic(
            &layout.tls_file(),
            format!("{HEAD}{text}").as_bytes(),
            0o600,
        )
        .map_err(|error| Failure::io("the file of the TLS options", &error))
    }

    fn load(layout: &Layout) -> Result<Self, Failure> {
        let path = layout.tls_file();
        let text = match sys::text::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Self::default()),
            Err(error) => {
                let what = format!("cannot read {}", path.display());
                return Err(Failure::io(what, &error));
            }
        };

        toml::from_str(&text).map_err(|error| {
            let sentence = format!(
                "{} cannot be understood ({}): correct it, or start with --forget-tls",
                path.display(),
                error.message()
            );
            Failure::new(Reason::INVALID_ARGUMENT, sentence)
        })
    }

    /// Reads the files as the gateways will.
    fn check(&self) -> Result<(), Failure> {
        if let Some(devices) = &self.devices {
            let certified = files::certified(&devices.certificate);
            certified.map_err(|error| unusable("--tls-cert with --tls-key", error))?;

            if let Some(ca) = &devices.client_ca {
                files::authorities(ca).map_err(|error| unusable("--tls-client-ca", error))?;
            }
        }

        match &self.servers {
            None => {}
            Some(ServerTrust::Ca(path)) => {
                files::authorities(path).map_err(|error| unusable("--server-ca", error))?;
            }
            Some(ServerTrust::Pinned(path)) => {
                pinned::check(path).map_err(|error| unusable("--server-cert", error))?;
            }
        }
        Ok(())
    }
}

/// Only a warning, since this machine's clock may be wrong.
fn date_problem(dates: &CertificateDates, now_ms: u64) -> Option<String> {
    if dates.not_after_ms < now_ms {
        return Some(format!(
            "expired at {}; renew it",
            local(dates.not_after_ms)
        ));
    }

    (now_ms < dates.not_before_ms).then(|| {
        format!(
            "is not valid before {}, and devices refuse it until then; check this machine's clock, \
             or use another certificate",
            local(dates.not_before_ms)
        )
    })
}

/// The gateways have another working directory at a later start. Links are not followed, since a
/// renewal may change them.
fn absolute() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(std::path::absolute)
}

fn named<T>(profile: Option<T>) -> BTreeMap<String, T> {
    BTreeMap::from_iter(profile.map(|it| (NAME.to_owned(), it)))
}

fn unusable(option: &str, error: FilesError) -> Failure {
    let why = if let FilesError::Unreadable(cause) = error {
        cause.message().to_owned()
    } else {
        sys::terminal::chain(&error)
    };
    Failure::new(Reason::INVALID_ARGUMENT, why).of(option)
}

/// Of both profiles.
const NAME: &str = "tls";

const HEAD: &str = "# Written by `ward up`; a start without its options for TLS uses these.\n";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_warned_of_before_and_after_its_dates() {
        let dates = CertificateDates {
            not_before_ms: 2_000,
            not_after_ms: 4_000,
            names: Vec::new(),
        };
        let problem = |now_ms| date_problem(&dates, now_ms);

        assert!(problem(1_999).unwrap().starts_with("is not valid before"));
        assert_eq!(problem(2_000).or(problem(4_000)), None);
        assert!(problem(4_001).unwrap().starts_with("expired at"));
    }
}
