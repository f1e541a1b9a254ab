//! A gRPC connection over mutual TLS, and unary calls with messages that are declared by hand.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use http::uri::PathAndQuery;
use hyper_util::rt::TokioIo;
use net::tls::CoalescingStream;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::client::Grpc;
use tonic::transport::{Channel, Endpoint};
use tonic_prost::ProstCodec;

pub(super) async fn connect(
    address: SocketAddr,
    config: Arc<ClientConfig>,
) -> Result<Channel, tonic::transport::Error> {
    // The connector below speaks TLS: to tonic it is a plain connection.
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?.tcp_nodelay(true);
    let connector = tower::service_fn(move |_| {
        let connector = TlsConnector::from(Arc::clone(&config));
        async move {
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            let name = ServerName::from(address.ip());
            let stream = connector.connect(name, stream).await?;
            Ok::<_, io::Error>(TokioIo::new(CoalescingStream::new(stream)))
        }
    });
    endpoint.connect_with_connector(connector).await
}

pub(super) async fn unary<Q, A>(
    channel: Channel,
    path: &'static str,
    message: Q,
) -> Result<A, String>
where
    Q: prost::Message + Send + Sync + 'static,
    A: prost::Message + Default + Send + Sync + 'static,
{
    let mut grpc = Grpc::new(channel);
    grpc.ready().await.map_err(|error| error.to_string())?;
    let path = PathAndQuery::from_static(path);
    let codec = ProstCodec::<Q, A>::default();
    let answer = grpc.unary(tonic::Request::new(message), path, codec).await;
    answer
        .map(tonic::Response::into_inner)
        .map_err(|status| status.to_string())
}
