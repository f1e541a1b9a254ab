//! What passes the rules of a route does not depend on how the bytes arrive, and is how the stream
//! begins; there is nothing in it that a framer could not follow, and no HL7 message that the
//! rules do not list.
#![no_main]

use std::io::IoSliceMut;
use std::sync::Arc;
use std::task::Poll;

use archive::tap::FlowInfo;
use common::ids::FlowId;
use gateway_proxy::memory::MemoryReservation;
use gateway_proxy::socket::filter::FilteredReader;
use protocols::filter::{FilterViolation, ViolationReason};
use protocols::message_framer::MessageFramer;
use protocols::protocol::Protocol;
use protocols::rules::{AllowList, Rules, SopClass};

fn rules() -> Rules {
    let sop_classes = ["Verification", "CTImageStorage"].map(|it| it.parse::<SopClass>().unwrap());
    Rules {
        hl7: AllowList(Some(vec!["ORU^*".parse().unwrap()])),
        sop_classes: AllowList(Some(sop_classes.into())),
        mqtt_publish: AllowList(Some(vec!["a/#".parse().unwrap()])),
        mqtt_subscribe: AllowList(Some(vec!["a/+".parse().unwrap()])),
        http: AllowList(Some(vec!["GET /a/*".parse().unwrap()])),
        ..Rules::default()
    }
}

/// Whether the rules let this HL7 message pass; acknowledgements of frames are none.
fn is_listed(kind: &str) -> bool {
    kind.starts_with("ORU") || kind.starts_with("COMMIT-")
}

/// Shows a stream in pieces of this size, and its end. Returns what passes, and what is refused.
fn outcome(
    protocol: Protocol,
    mut stream: &[u8],
    piece: usize,
) -> (Vec<u8>, Option<FilterViolation>) {
    let flow = FlowInfo {
        flow: FlowId::random(),
        device: "mon-1".parse().unwrap(),
        protocol,
        service: "lab".parse().unwrap(),
        incarnations: None,
    };
    let share = MemoryReservation::of(&Arc::default());
    let mut reader = FilteredReader::new(flow, Arc::new(rules()), share).unwrap();
    let mut passed = Vec::new();
    loop {
        let decided = reader.poll_decided(|buffer| {
            let count = piece.min(buffer.len()).min(stream.len());
            buffer[..count].copy_from_slice(&stream[..count]);
            stream = &stream[count..];
            Poll::Ready(Ok(count))
        });
        let Poll::Ready(Ok(count @ 1..)) = decided else {
            return (passed, reader.refused().cloned());
        };
        let mut buffer = vec![0; count];
        reader.read(&mut [IoSliceMut::new(&mut buffer)]);
        passed.extend(buffer);
    }
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let Some((piece, stream)) = bytes.split_first() else {
        return;
    };
    for protocol in [
        Protocol::Hl7,
        Protocol::Dicom,
        Protocol::Mqtt,
        Protocol::Http,
    ] {
        let whole = outcome(protocol, stream, usize::MAX);
        assert!(whole == outcome(protocol, stream, usize::from(*piece).max(1)));
        let (passed, refused) = whole;
        assert!(refused.is_none_or(|refused| refused.reason != ViolationReason::Bug));
        assert!(stream.starts_with(&passed));
        let [mut framer, _] = MessageFramer::both_directions(protocol);
        let mut rest = &passed[..];
        while !rest.is_empty() {
            rest = &rest[framer.cut_last(rest).used..];
            let mut label = framer.label_so_far().pairs();
            let kind = label.find(|(name, _)| *name == "ward:message");
            assert!(protocol != Protocol::Hl7 || kind.is_none_or(|it| is_listed(it.1)));
        }
        assert_eq!(framer.anomalies().degraded, 0);
    }
});
