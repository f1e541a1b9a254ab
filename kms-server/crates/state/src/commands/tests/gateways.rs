//! AnnounceGateway.

use super::*;

#[test]
fn the_address_of_a_gateway_is_the_announced_one() {
    let mut state = State::begun();
    state.refuse(announce("core"), Refusal::IdentityNotFound);
    state
        .run(token(1, Role::Gateway, "core", u64::MAX))
        .unwrap();
    state.run(consume(1, 1, Role::Gateway)).unwrap();
    state.run(announce("core")).unwrap();
    assert_eq!(state.index.gateway("core").unwrap().pid, 7);
    assert_eq!(state.index.gateways().count(), 1);
}
