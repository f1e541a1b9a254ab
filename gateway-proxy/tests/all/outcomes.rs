//! What a core says of its server during a flow.

use gateway_proxy::tunnel::Tunnel;
use gateway_proxy::tunnel::frame::{self, Reach};
use socket2::SockRef;
use tokio::runtime::Builder;

use crate::authority::Authority;
use crate::life_support::drop_packets;
use crate::pair::{Setup, TIMEOUT, accept, device_tls, newest};
use crate::refusals::{fill_until, open, tunnel};

async fn next_reach(tunnel: &mut Tunnel) -> Reach {
    let has_outcome = |tunnel: &mut Tunnel| tunnel.inbox.flow().unwrap().outcome.is_some();
    fill_until(tunnel, has_outcome).await.unwrap();
    tunnel.take_outcome().unwrap().reach
}

// Mutation: a connection counts as reached for as long as it is open.
#[test]
#[ignore = "ci: slow"]
fn a_core_says_when_its_server_stops_acknowledging_and_when_it_continues() {
    let authority = Authority::new();
    let tls = newest(device_tls(&authority.identity("device", "mon-1")));
    let pair = Setup {
        authority,
        ..Setup::default()
    }
    .start();

    let exchange = async {
        let mut tunnel = tunnel(&pair, tls).await;
        let (number, _) = open(&mut tunnel, "lab").await;
        let server = accept(&pair.server);
        if !drop_packets(&server) {
            return testkit::skip("a silent server (only root may filter packets)");
        }

        let message = [&frame::data_header(number, 5)[..], b"alarm"].concat();
        tunnel.queue_plain(&message).unwrap();
        let unreachable = Reach::Failed("UPSTREAM_UNREACHABLE".to_owned());
        assert_eq!(next_reach(&mut tunnel).await, unreachable);

        SockRef::from(&server).detach_filter().unwrap();
        assert_eq!(next_reach(&mut tunnel).await, Reach::Reached);
    };

    // The kernel doubles its pauses before it sends again, so this has more than the usual time.
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async { tokio::time::timeout(5 * TIMEOUT, exchange).await.unwrap() });
}
