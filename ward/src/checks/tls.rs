//! `ward gateway --check` for the TLS certificate files of local connections: Ward does not renew
//! them, and a device or server cannot connect once they have expired.

use std::path::{Path, PathBuf};
use std::time::Duration;

use gateway_proxy::config::CertificateFiles;
use gateway_proxy::config::file::ConfigFile;
use gateway_proxy::socket::tls::files::{self, CertificateDates};
use gateway_proxy::socket::tls::pinned;

use crate::report::Report;
use crate::time::shown;

pub(super) fn report(report: &mut Report, written: &ConfigFile) {
    for (name, segment) in &written.tls {
        for (at, own) in segment.certificates.iter().enumerate() {
            let subject = format!("tls.{name}.certificates[{at}]");
            if certificate(report, &subject, own).is_some_and(|facts| facts.names.is_empty()) {
                let finding = format!("{} has no name", own.chain.display());
                let remedy = "most devices look for the name that they connect to: let the \
                              authority write it as a subjectAltName";
                report.warn(&subject, finding, remedy);
            }
        }
        if let Some(path) = &segment.client_ca {
            trusted(report, &format!("tls.{name}.client_ca"), path);
        }
    }
    let services = written.services.iter().enumerate();
    let services = services.map(|(at, service)| (format!("service[{at}]"), &service.tls));
    let profiles = written.service_profiles.iter();
    let profiles = profiles.map(|(name, it)| (format!("service_profile.{name}"), &it.tls));
    for (section, tls) in services.chain(profiles) {
        let Some(tls) = tls else {
            continue;
        };
        if let Some(path) = &tls.ca {
            trusted(report, &format!("{section}.tls.ca"), path);
        }
        if let Some(path) = &tls.pinned {
            let subject = format!("{section}.tls.pinned");
            match pinned::check(path) {
                Ok(found) => report.ok(&subject, format!("{} holds {found}", path.display())),
                Err(error) => report.error(&subject, &error),
            }
        }
        if let Some(own) = &tls.certificate {
            certificate(report, &format!("{section}.tls.certificate"), own);
        }
    }
}

/// All certificates and keys that the settings name.
pub(super) fn paths(written: &ConfigFile) -> Vec<&PathBuf> {
    let mut paths: Vec<&PathBuf> = Vec::new();
    let mut own: Vec<&CertificateFiles> = Vec::new();
    for segment in written.tls.values() {
        paths.extend(&segment.client_ca);
        own.extend(&segment.certificates);
    }

    let services = written.services.iter().map(|it| &it.tls);
    let profiles = written.service_profiles.values().map(|it| &it.tls);
    for tls in services.chain(profiles).flatten() {
        paths.extend(tls.ca.iter().chain(&tls.pinned));
        own.extend(&tls.certificate);
    }

    paths.extend(own.into_iter().flat_map(|it| [&it.chain, &it.key]));
    paths
}

/// Checks a certificate that the gateway presents, its key and its dates.
fn certificate(
    report: &mut Report,
    subject: &str,
    own: &CertificateFiles,
) -> Option<CertificateDates> {
    let facts = match files::certified(own).and_then(|_| files::facts(&own.chain)) {
        Ok(facts) => facts,
        Err(error) => {
            report.error(subject, &error);
            return None;
        }
    };
    dates(report, subject, &own.chain, &facts, sys::clock::wall_ms());
    Some(facts)
}

fn dates(report: &mut Report, subject: &str, path: &Path, facts: &CertificateDates, now_ms: u64) {
    let path = path.display();
    let until = shown(facts.not_after_ms);
    let left_ms = facts.not_after_ms.saturating_sub(now_ms);
    let remedy = "renew it in its place: the gateway reads it again by itself";

    if left_ms == 0 {
        report.fail(subject, format!("{path} ended at {until}"), remedy);
    } else if now_ms < facts.not_before_ms {
        let finding = format!("{path} is not valid before {}", shown(facts.not_before_ms));
        let remedy = "peers refuse it until then: check this host's clock, or put a certificate \
                      that is valid now in its place";
        report.warn(subject, finding, remedy);
    } else if Duration::from_millis(left_ms) < SOON {
        report.warn(subject, format!("{path} ends at {until}"), remedy);
    } else {
        report.ok(subject, format!("{path} is valid until {until}"));
    }
}

fn trusted(report: &mut Report, subject: &str, path: &Path) {
    match files::certificates(path) {
        Ok(found) => report.ok(subject, format!("{} holds {}", path.display(), found.len())),
        Err(error) => report.error(subject, &error),
    }
}

/// Enough time to request a new certificate.
const SOON: Duration = Duration::from_secs(14 * 24 * 3600);
