//! TLS clients without SPIFFE: they look for the address that they connect to in a node's
//! certificate.

use std::sync::Arc;

use kms_server::ca::CertificateRequest;
use net::identity::{IdentityDir, Role, SpiffeId};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::harness::{Cluster, RunningNode, eventually};
use crate::matrix::ClustersOwn;

/// Whether a client finds node `n` of the cluster to be `name`, by the cluster's authority alone.
async fn finds(cluster: &Cluster, n: usize, name: &str) -> bool {
    let operator = IdentityDir::new(cluster.dir.path().join("operator"));
    let mut roots = RootCertStore::empty();
    roots.add(operator.load().unwrap().ca()[0].clone()).unwrap();
    let config = ClientConfig::builder_with_provider(net::tls::provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let address = &cluster.nodes[n - 1].file.listen.api;
    let stream = TcpStream::connect(address).await.unwrap();
    let name = ServerName::try_from(name.to_owned()).unwrap();
    let connected = TlsConnector::from(Arc::new(config)).connect(name, stream);
    connected.await.is_ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_node_is_found_by_its_name_and_its_address() {
    let mut cluster = Cluster::of_one().await;
    cluster.add_node().await;
    for (n, name) in [(1, "node-1.ward.test"), (2, "node-2.ward.test")] {
        for name in [name, "127.0.0.1", "localhost"] {
            assert!(finds(&cluster, n, name).await, "node {n} is not {name}");
        }
    }
    for name in ["node-2.ward.test", "ward.test", "10.0.0.1"] {
        assert!(!finds(&cluster, 1, name).await, "node 1 is {name}");
    }
    cluster.stop().await;
}

// Mutation: a node renews its certificate only when half a year has passed.
#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_of_an_older_version_is_renewed_at_once() {
    let mut cluster = Cluster::of_one().await;
    let file = cluster.nodes[0].file.clone();
    cluster.nodes[0].stop().await;
    let dir = IdentityDir::new(file.data_dir.join("tls"));
    let authority = ClustersOwn::open(&cluster).0;
    let request = CertificateRequest::verify(&dir.create_csr().unwrap()).unwrap();
    let id = SpiffeId::new("ward.test", Role::Node, "1").unwrap();
    let nameless = authority.issue(&request, &id, sys::clock::wall_ms());
    dir.store_certificate(&nameless.unwrap().der, &[authority.certificate().clone()])
        .unwrap();

    cluster.nodes[0] = RunningNode::start(file).await;
    eventually("the certificate has the node's name", || {
        finds(&cluster, 1, "node-1.ward.test")
    })
    .await;
    cluster.stop().await;
}
