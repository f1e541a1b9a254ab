//! Spare tunnels of many devices, towards a core that accepts connections and answers none.

use futures::FutureExt;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpListener;

use super::*;
use crate::limits::SPARE_DIALS_MAX;

fn pool(health: &Arc<CoreHealth>) -> Arc<TunnelPool> {
    let config = ClientConfig::builder_with_provider(net::tls::provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(RootCertStore::empty());
    let credentials = Credentials::default();
    credentials.replace(Arc::new(config.with_no_client_auth()));
    let connector = CoreConnector::new(
        &"mon-1".parse().unwrap(),
        credentials,
        health.clone(),
        Timeouts::default(),
    );
    Arc::new(TunnelPool::new(connector))
}

// Mutations: spares are made without a permit; a flow's tunnel needs one.
#[tokio::test]
async fn few_spares_are_made_at_a_time_and_no_flow_waits_behind_them() {
    let core = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let health = CoreHealth::new(Core {
        id: "core".parse().unwrap(),
        address: core.local_addr().unwrap().to_string().parse().unwrap(),
    });
    health.record_answer(sys::clock::monotonic());
    let pools: Vec<_> = (0..3 * SPARE_DIALS_MAX).map(|_| pool(&health)).collect();
    pools.iter().for_each(TunnelPool::prewarm);
    let mut accepted = Vec::new();
    while accepted.len() < SPARE_DIALS_MAX {
        accepted.push(core.accept().await.unwrap());
    }
    let is_dialling =
        |it: &&Arc<TunnelPool>| it.connector.dials.available_permits() < DIALS_PER_DEVICE_MAX;
    assert_eq!(pools.iter().filter(is_dialling).count(), SPARE_DIALS_MAX);

    let waiting = pools.iter().find(|it| !is_dialling(it)).unwrap();
    let mut flow = Box::pin(waiting.check_out(crate::limits::HANDSHAKE_TIMEOUT));
    assert!(flow.as_mut().now_or_never().is_none());
    assert!(is_dialling(&waiting));
}
