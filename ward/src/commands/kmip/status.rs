//! `ward kmip status`.

use common::status::Status;
use common::text::{first_of, grouped};
use common::time::date;
use kms_client::Client;
use kms_client::kmip::{DescribeKmipRequest, DescribeKmipResponse, call};
use net::identity::not_after_ms;
use net::tls::PinnedCertificate;
use rustls_pki_types::CertificateDer;
use serde::Serialize;
use sys::terminal::visible_value;

use crate::error::Failure;
use crate::output::{Format, Output, print};
use crate::text::Table;

pub(super) async fn describe(client: &Client) -> Result<DescribeKmipResponse, Failure> {
    Ok(call(client, DescribeKmipRequest {}).await?)
}

pub(super) async fn show(client: &Client, format: Format) -> Result<(), Failure> {
    let described = describe(client).await?;
    let certificate = CertificateView::of(&described);

    let listeners = described
        .listeners
        .into_iter()
        .map(|listener| ListenerView {
            id: listener.id,
            address: listener.address,
            scopes: listener.scopes,
            status: listener.status.unwrap_or_default().into(),
        });
    let scopes = described.scopes.into_iter().map(|scope| ScopeView {
        name: scope.name,
        live: scope.live,
        destroyed: scope.destroyed,
        quota: scope.quota,
    });
    let view = StatusView {
        status: described.status.map(Status::from),
        certificate,
        listeners: listeners.collect(),
        scopes: scopes.collect(),
    };
    print(format, &view)
}

#[derive(Serialize)]
struct StatusView {
    /// `None` while there is no client.
    status: Option<Status>,
    certificate: Option<CertificateView>,
    listeners: Vec<ListenerView>,
    scopes: Vec<ScopeView>,
}

#[derive(Serialize)]
pub(super) struct CertificateView {
    names: Vec<String>,
    not_after_ms: u64,
    issued_by_ward: bool,
}

#[derive(Serialize)]
struct ListenerView {
    id: String,
    address: String,
    scopes: Vec<String>,
    status: Status,
}

#[derive(Serialize)]
struct ScopeView {
    name: String,
    live: u32,
    destroyed: u32,
    quota: u32,
}

#[derive(Serialize)]
pub(super) struct Granted {
    pub(super) policy: String,
}

impl CertificateView {
    pub(super) fn of(described: &DescribeKmipResponse) -> Option<Self> {
        let own = CertificateDer::from(&described.chain.first()?[..]);
        Some(Self {
            names: PinnedCertificate::read(&own)?.host_names,
            not_after_ms: not_after_ms(&own).unwrap_or_default(),
            issued_by_ward: described.issued,
        })
    }
}

impl Output for CertificateView {
    fn text(&self) -> String {
        let source = if self.issued_by_ward {
            "issued by Ward"
        } else {
            "imported"
        };
        let names = self.names.join(", ");
        let names = visible_value(if names.is_empty() { "no host" } else { &names });
        format!(
            "certificate: {source} for {names}, valid until {}\n",
            date(self.not_after_ms)
        )
    }
}

impl Output for StatusView {
    fn text(&self) -> String {
        let mut text = match &self.status {
            Some(status) => format!("kmip: {status}\n"),
            None => "kmip: there is no client; add one with `ward kmip client add`\n".to_owned(),
        };
        text += &match &self.certificate {
            Some(certificate) => certificate.text(),
            None => "certificate: none; run `ward kmip certificate issue`\n".to_owned(),
        };

        if !self.listeners.is_empty() {
            let mut table = Table::new(&["LISTENER", "ADDRESS", "SCOPES", "STATE"]);
            for it in &self.listeners {
                let scopes = first_of(&it.scopes, SCOPES_SHOWN);
                table.row([
                    it.id.clone(),
                    it.address.clone(),
                    scopes,
                    it.status.to_string(),
                ]);
            }
            text += &format!("\n{}", table.text());
        }

        if !self.scopes.is_empty() {
            let mut table = Table::new(&["SCOPE", "OBJECTS", "DESTROYED", "QUOTA"]);
            for it in &self.scopes {
                let counts = [it.live, it.destroyed, it.quota].map(|count| grouped(count.into()));
                table.row(std::iter::once(it.name.clone()).chain(counts));
            }
            text += &format!("\n{}", table.text());
        }
        text
    }
}

impl Output for Granted {
    fn text(&self) -> String {
        format!("{}\n", self.policy)
    }
}

pub(super) const SCOPES_SHOWN: usize = 5;
