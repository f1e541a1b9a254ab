//! `ward kmip certificate`: what all listeners show to their clients.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use kms_client::Client;
use kms_client::kmip::{DescribeKmipResponse, SetKmipCertificateRequest, call};
use net::identity::certificates_pem;
use net::tls::{PinnedCertificate, pem_file};
use rustls_pki_types::{CertificateDer, UnixTime};

use super::status::{CertificateView, describe};
use crate::error::{Failure, Reason};
use crate::out_file::OutArguments;
use crate::output::{Format, print, print_note};

#[derive(Debug, Subcommand)]
pub(crate) enum CertificateVerb {
    /// Have Ward issue it, valid for 20 years.
    Issue {
        /// Every DNS name and IP address under which clients reach a listener.
        #[arg(value_name = "HOST", required = true)]
        hosts: Vec<String>,
        /// Also if it drops a name of the present certificate, or replaces an imported one.
        #[arg(long)]
        replace: bool,
    },
    /// Store one from your own authority, with its key.
    Import {
        /// In PEM: the certificate, and after it those of its authorities.
        #[arg(long, value_name = "FILE")]
        certificate: PathBuf,
        /// Its private key in PEM, without a password.
        #[arg(long, value_name = "FILE")]
        key: PathBuf,
        /// Also if there is another one. Clients must trust the new one first.
        #[arg(long)]
        replace: bool,
    },
    /// Write the certificate that clients must trust, in PEM.
    Export(OutArguments),
}

pub(super) async fn run(
    client: &Client,
    format: Format,
    verb: CertificateVerb,
) -> Result<(), Failure> {
    let request = match verb {
        CertificateVerb::Export(out) => return out.write(&trusted(client).await?),
        CertificateVerb::Issue { hosts, replace } => SetKmipCertificateRequest {
            names: hosts,
            replace,
            ..SetKmipCertificateRequest::default()
        },
        CertificateVerb::Import {
            certificate,
            key,
            replace,
        } => SetKmipCertificateRequest {
            chain: Vec::from_iter(chain(&certificate)?.iter().map(|it| it.to_vec().into())),
            private_key: pem_file::private_key(&key)?.secret_der().to_vec().into(),
            replace,
            ..SetKmipCertificateRequest::default()
        },
    };
    call(client, request).await?;

    let described = describe(client).await?;
    warn_without_root(&described);
    let stored = CertificateView::of(&described);
    print(format, &stored.ok_or_else(no_certificate)?)
}

/// The last certificate of the listeners' chain, in PEM.
pub(super) async fn trusted(client: &Client) -> Result<String, Failure> {
    let described = describe(client).await?;
    warn_without_root(&described);
    let last = described.chain.last().ok_or_else(no_certificate)?;
    Ok(certificates_pem(&[CertificateDer::from(&last[..])]))
}

fn warn_without_root(described: &DescribeKmipResponse) {
    let last = described.chain.last();
    let last = last.and_then(|last| PinnedCertificate::read(&last[..].into()));

    if last.is_some_and(|last| !last.is_self_issued) {
        print_note(format_args!(
            "warning: the imported chain lacks its root, so `ward kmip certificate export` and \
             ca.pem lack it too. Give clients the root's certificate, or import the chain with it"
        ));
    }
}

/// Clients would refuse a chain that is not valid now, and lose their keys with it.
fn chain(file: &Path) -> Result<Vec<CertificateDer<'static>>, Failure> {
    let chain = pem_file::chain(file)?;
    let now = UnixTime::since_unix_epoch(std::time::Duration::from_millis(sys::clock::wall_ms()));
    let is_valid = |certificate: &CertificateDer<'_>| {
        PinnedCertificate::read(certificate).is_some_and(|it| it.check_dates(now).is_ok())
    };

    if chain.iter().all(is_valid) {
        return Ok(chain);
    }
    let sentence = format!(
        "a certificate in {} is malformed, has expired or is not valid yet",
        file.display()
    );
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

fn no_certificate() -> Failure {
    let sentence = "the listeners have no certificate; run `ward kmip certificate issue` first";
    Failure::new(Reason::INVALID_ARGUMENT, sentence)
}
