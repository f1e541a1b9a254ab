//! HTTP/2 and plain sockets without the client library, which sends valid requests only.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;

use bytes::Bytes;
use http::{Method, Request, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http2::{SendRequest, handshake};
use hyper_util::rt::{TokioExecutor, TokioIo};
use net::tls::server_name;
use rustls::ClientConfig;
use tokio_rustls::TlsConnector;

use crate::process::wait::DEADLINE;

/// A connection that sends requests as they are.
///
/// # Panics
/// When the connection or the handshake fails.
pub async fn connect(address: &str, config: ClientConfig) -> SendRequest<Full<Bytes>> {
    let stream = tokio::net::TcpStream::connect(address).await;
    let tls = TlsConnector::from(Arc::new(config));
    let stream = tls
        .connect(server_name(), stream.expect("it listens"))
        .await;
    let stream = TokioIo::new(stream.expect("an identity of the cluster"));
    let made = handshake(TokioExecutor::new(), stream).await;
    let (requests, connection) = made.expect("HTTP/2");
    // It ends with the sender of its requests.
    drop(sys::task::spawn("connection", connection));
    requests
}

/// A gRPC call of `path`, which a test changes before it sends it.
///
/// # Panics
/// When the path is none.
pub fn call(path: &str, body: Vec<u8>) -> Request<Full<Bytes>> {
    Request::builder()
        .method(Method::POST)
        .uri(format!("https://node.test{path}"))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(Full::new(Bytes::from(body)))
        .expect("a request")
}

/// The response to a request.
pub struct Answer {
    /// The status of HTTP; `None` when it was cut off before.
    pub status: Option<StatusCode>,
    /// Everything: status, headers, body and trailers, or the error.
    pub text: Vec<u8>,
}

impl Answer {
    /// The reason that a refusal names.
    pub fn reason(&self) -> Option<String> {
        let text = String::from_utf8_lossy(&self.text);
        let (_, behind) = text.split_once("\"ward-reason\": \"")?;
        Some(behind.split('"').next()?.to_owned())
    }
}

/// Sends a request as it is.
///
/// # Panics
/// When the connection has ended before: nothing would be tested.
pub async fn send(
    requests: &mut SendRequest<Full<Bytes>>,
    request: Request<Full<Bytes>>,
) -> Answer {
    requests.ready().await.expect("the connection is open");
    try_send(requests, request).await
}

/// The same over a connection that may have ended: then there is no status.
pub async fn try_send(
    requests: &mut SendRequest<Full<Bytes>>,
    request: Request<Full<Bytes>>,
) -> Answer {
    match requests.send_request(request).await {
        Err(error) => Answer {
            status: None,
            text: format!("{error} {error:?}").into_bytes(),
        },
        Ok(answer) => {
            let status = Some(answer.status());
            let mut text = format!("{} {:?}\n", answer.status(), answer.headers()).into_bytes();
            match answer.into_body().collect().await {
                Ok(body) => {
                    text.extend(format!("{:?}\n", body.trailers()).into_bytes());
                    text.extend(body.to_bytes());
                }
                Err(error) => text.extend(format!("{error} {error:?}").into_bytes()),
            }
            Answer { status, text }
        }
    }
}

/// One gRPC message: not compressed, this long, these bytes.
///
/// # Panics
/// When it is longer than gRPC allows.
pub fn message(bytes: &[u8]) -> Vec<u8> {
    let length = u32::try_from(bytes.len()).expect("short enough");
    [&[0], &length.to_be_bytes()[..], bytes].concat()
}

/// A field of a protocol buffer with these bytes.
pub fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    let mut field = vec![number << 3 | 2];
    let mut length = bytes.len();
    while length >= 0x80 {
        field.push((length & 0x7f) as u8 | 0x80);
        length >>= 7;
    }
    field.push(length as u8);
    field.extend_from_slice(bytes);
    field
}

/// Sends bytes over their own connection, which the server must close; returns what comes back.
///
/// # Panics
/// When the port is closed, or the connection stays open.
pub fn exchange_plaintext(address: SocketAddr, bytes: &[u8]) -> Vec<u8> {
    let mut answer = Vec::new();
    let mut stream = TcpStream::connect(address).expect("it listens");
    stream.set_read_timeout(Some(DEADLINE)).expect("a socket");
    // This direction stays open: an HTTP server may not answer a client that has closed it. Being
    // cut off is a valid answer.
    drop(stream.write_all(bytes));
    if let Err(error) = stream.read_to_end(&mut answer) {
        assert!(
            error.kind() != ErrorKind::WouldBlock,
            "{address} keeps the connection open"
        );
    }
    answer
}
