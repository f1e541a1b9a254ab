//! Attempts to use a port with any credentials and any variant of TLS.

use std::error::Error;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::Full;
use hyper::client::conn::http2::handshake;
use hyper_util::rt::{TokioExecutor, TokioIo};
use net::crypto_provider::provider;
use net::tls::{ALPN_H2, ALPN_TUNNEL, server_name};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, DigitallySignedStruct, SignatureScheme};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::Report;
use super::credentials::TestCredentials;
use crate::peers::{hl7, raw_http};
use crate::site::settings::RESULTS;

/// A port that authenticates clients.
pub(super) struct TestedPort {
    pub(super) name: &'static str,
    pub(super) address: SocketAddr,
    pub(super) request: TestedRequest,
}

/// A request that only an authorized client gets answered.
#[derive(Clone, Copy)]
pub(super) enum TestedRequest {
    /// An answer of the server to a device's message.
    Message,
    /// A flow to the server.
    Open,
    /// The answer to a call.
    Call(&'static str),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientVariant {
    /// As the port expects it.
    Usual,
    OtherName,
    /// Naming no protocol, where one is agreed.
    NoProtocol,
    OtherProtocol,
    Tls12,
}

/// Every authorized client must be served.
pub(super) async fn authorized(
    doors: &[TestedPort],
    credentials: &[TestCredentials],
    report: &mut Report,
) {
    for port in doors {
        let theirs = credentials
            .iter()
            .filter(|client| client.admitted_at == Some(port.name));
        for client in theirs {
            if let Err(reason) = attempt(port, client, ClientVariant::Usual).await {
                let client = format!("{} at {}: {reason}", client.name, port.name);
                report.wrongly_refused.push(client);
            }
        }
    }
}

/// All credentials in all variants, except where they are authorized.
pub(super) async fn unauthorized(
    doors: &[TestedPort],
    credentials: &[TestCredentials],
    report: &mut Report,
) {
    let variants = [
        ClientVariant::Usual,
        ClientVariant::OtherName,
        ClientVariant::NoProtocol,
        ClientVariant::OtherProtocol,
        ClientVariant::Tls12,
    ];
    for port in doors {
        for client in credentials {
            for variant in variants {
                if is_authorized(port, client, variant) {
                    continue;
                }
                match attempt(port, client, variant).await {
                    Err(reason) => *report.refused.entry((port.name, reason)).or_default() += 1,
                    Ok(()) => {
                        let how = format!("{} at {}, {variant:?}", client.name, port.name);
                        report.wrongly_served.push(how);
                    }
                }
            }
        }
    }
}

/// Whether the client must be served. Ward's own ports require their protocol and TLS 1.3; the
/// requested server name does not matter. A hospital's devices may use any variant.
fn is_authorized(port: &TestedPort, client: &TestCredentials, variant: ClientVariant) -> bool {
    let is_polite = match port.request {
        TestedRequest::Message => true,
        TestedRequest::Open | TestedRequest::Call(_) => {
            matches!(variant, ClientVariant::Usual | ClientVariant::OtherName)
        }
    };
    client.admitted_at == Some(port.name) && is_polite
}

/// Sends the request of a port; returns why it was refused.
async fn attempt(
    port: &TestedPort,
    client: &TestCredentials,
    variant: ClientVariant,
) -> Result<(), String> {
    let answer = timeout(TIMEOUT, async {
        let tls = connect(port, client, variant).await?;
        match port.request {
            TestedRequest::Message => {
                send_and_expect(tls, &hl7::message("M1", "DOE^JANE"), b"\rMSA|AA|M1\r").await
            }
            TestedRequest::Open => open(tls).await,
            TestedRequest::Call(path) => call(tls, path).await,
        }
    });
    let no_answer = || Err("silence".to_owned());
    answer.await.unwrap_or_else(|_| no_answer())
}

async fn connect(
    port: &TestedPort,
    client: &TestCredentials,
    variant: ClientVariant,
) -> Result<TlsStream<TcpStream>, String> {
    let is_old = variant == ClientVariant::Tls12;
    let version = if is_old { &TLS12 } else { &TLS13 };
    let config = ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[version]);
    let config = config.expect("ring has both").dangerous();
    let config = config.with_custom_certificate_verifier(Arc::new(AnyServer));
    let mut config = config.with_client_cert_resolver(Arc::new(client.clone()));
    let usual: &[u8] = match port.request {
        TestedRequest::Message => b"",
        TestedRequest::Open => ALPN_TUNNEL,
        TestedRequest::Call(_) => ALPN_H2,
    };
    let protocol = match variant {
        ClientVariant::NoProtocol => b"",
        ClientVariant::OtherProtocol => &b"http/1.1"[..],
        ClientVariant::Usual | ClientVariant::OtherName | ClientVariant::Tls12 => usual,
    };
    if !protocol.is_empty() {
        config.alpn_protocols = vec![protocol.to_vec()];
    }
    let other = ServerName::try_from("kms.hospital").expect("a name");
    let is_other_name = variant == ClientVariant::OtherName;
    let name = if is_other_name { other } else { server_name() };
    let stream = TcpStream::connect(port.address).await;
    let stream = stream.expect("it listens");
    let tls = TlsConnector::from(Arc::new(config));
    tls.connect(name, stream)
        .await
        .map_err(|error| refusal(&error))
}

/// Says something, and reads until the answer holds what is expected.
async fn send_and_expect(
    mut tls: TlsStream<TcpStream>,
    bytes: &[u8],
    expected: &[u8],
) -> Result<(), String> {
    let written = tls.write_all(bytes).await;
    let mut answer = Vec::new();
    while !crate::network::capture::contains(&answer, expected) {
        match tls.read_buf(&mut answer).await {
            Ok(1..) => {}
            Ok(0) => return Err(written.map_or_else(|error| refusal(&error), |()| "end".into())),
            Err(error) => return Err(refusal(&error)),
        }
    }
    Ok(())
}

/// Opens a flow as an edge does (gateway-proxy/TUNNEL.md).
async fn open(mut tls: TlsStream<TcpStream>) -> Result<(), String> {
    let text = |text: &str| [&[text.len() as u8], text.as_bytes()].concat();
    let body = [
        vec![7; 16],
        text(RESULTS.name),
        text(RESULTS.protocol),
        // Neither address, a key, and nothing retained.
        vec![0; 2],
        vec![7; 16],
        vec![0; 2],
    ]
    .concat();
    let head = [1, 0, 0, body.len() as u8, 0, 0, 0, 1];
    let written = tls.write_all(&[&head, &body[..]].concat()).await;
    let mut answer = [0; 8];
    if let Err(error) = tls.read_exact(&mut answer).await {
        return Err(refusal(written.as_ref().err().unwrap_or(&error)));
    }
    match answer[0] {
        2 => Ok(()),
        3 => {
            let mut rest = vec![0; usize::from(answer[3])];
            let read = tls.read_exact(&mut rest).await;
            read.map_err(|error| refusal(&error))?;
            Err(String::from_utf8_lossy(&rest[2..]).into_owned())
        }
        other => Err(format!("frame {other}")),
    }
}

async fn call(tls: TlsStream<TcpStream>, path: &str) -> Result<(), String> {
    let made = handshake::<_, _, Full<bytes::Bytes>>(TokioExecutor::new(), TokioIo::new(tls)).await;
    let (mut requests, connection) = made.map_err(|error| refusal(&error))?;
    let connection = sys::task::spawn("connection", connection);
    // From here on a refusal may arrive at any moment.
    let answer =
        raw_http::try_send(&mut requests, raw_http::call(path, raw_http::message(&[]))).await;
    if let Some(reason) = answer.reason() {
        return Err(reason);
    }
    let message = String::from_utf8_lossy(&answer.text);
    if message.contains("\"grpc-status\": \"0\"") {
        return Ok(());
    }
    if let Some(status) = answer.status {
        return Err(format!("{status}"));
    }
    // The connection knows why it has ended.
    drop(requests);
    match connection.await {
        Ok(Err(error)) => Err(refusal(&error)),
        Ok(Ok(())) | Err(_) => Err("end".into()),
    }
}

/// The alert that was received, or how else the connection ended.
fn refusal(error: &(dyn Error + 'static)) -> String {
    let mut message = String::new();
    let mut next = Some(error);
    while let Some(error) = next {
        message = error.to_string();
        if let Some((_, alert)) = message.split_once("fatal alert: ") {
            return format!("alert {alert}");
        }
        next = error.source();
    }
    message
}

/// Accepts any server: an attacker does not verify it.
#[derive(Debug)]
struct AnyServer;

impl ServerCertVerifier for AnyServer {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.verify_tls12_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let algorithms = provider().signature_verification_algorithms;
        algorithms.supported_schemes()
    }
}

/// No answer is a refusal as well, but a refusal should be explicit.
const TIMEOUT: Duration = Duration::from_secs(15);
