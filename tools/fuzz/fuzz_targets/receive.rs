//! No peer makes a tunnel's state panic, hold two flows' bytes as one, or take bytes after a FIN.
#![no_main]

use gateway_proxy::tunnel::frame::FlowNumber;
use gateway_proxy::tunnel::receive::{Parser, PeerRequest, ReceiveState, TunnelSide};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let Some((&choice, mut bytes)) = bytes.split_first() else {
        return;
    };
    let end = if choice & 1 == 0 {
        TunnelSide::Core
    } else {
        TunnelSide::Edge
    };
    let mut state = ReceiveState::new(end);
    if end == TunnelSide::Edge {
        assert_eq!(state.begin(), Some(FlowNumber(1)));
    }
    let mut parser = Parser::default();
    while let Ok(Some(item)) = parser.next(&mut bytes) {
        if state.put(item).is_err() {
            return;
        }
        if end == TunnelSide::Core && choice & 2 != 0 {
            let accepted = state.accept();
            if let Some((_, PeerRequest::Resume(_))) = accepted
                && let Some(flow) = state.flow()
                && flow.resume_at(7).is_err()
            {
                return;
            }
        }
        if let Some(flow) = state.flow() {
            assert!(flow.data.len() as u64 <= flow.received);
            if flow.fin && choice & 4 != 0 {
                state.end();
            }
        }
    }
});
