//! A device that connects again and again, all at once.

use std::time::Duration;

use gateway_proxy::limits::DIALS_PER_DEVICE_MAX;

use crate::pair::{Setup, until};

/// Others' messages would wait behind all of its handshakes, at both gateways.
///
/// Mutation: a tunnel is made without a place.
#[test]
fn a_device_makes_few_tunnels_at_a_time() {
    let (relay, pair) = Setup::default().relayed();
    // Nobody answers, so that each holds its permit until it times out.
    relay.fall_silent();
    let crowd: Vec<_> = (0..2 * DIALS_PER_DEVICE_MAX)
        .map(|_| pair.device())
        .collect();
    until("as many tunnels are being made as may be", || {
        (relay.connections() >= DIALS_PER_DEVICE_MAX).then_some(())
    });
    let more = testkit::wait::within(Duration::from_millis(300), || {
        Some(relay.connections()).filter(|count| *count != DIALS_PER_DEVICE_MAX)
    });
    assert_eq!(more, None);
    drop(crowd);
}
