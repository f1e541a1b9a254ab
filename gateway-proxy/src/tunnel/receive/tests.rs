//! The rules of a flow: whose turn it is, what adds up, what is stale.

use common::ids::FlowId;
use protocols::protocol::Protocol;

use super::*;

const FIRST: FlowNumber = FlowNumber(1);
const SECOND: FlowNumber = FlowNumber(2);

fn data(flow: FlowNumber, bytes: &'static [u8]) -> Frame<'static> {
    Frame::Data { flow, bytes }
}

fn control(flow: FlowNumber, control: ControlFrame) -> Frame<'static> {
    Frame::Control { flow, control }
}

fn open(flow: FlowNumber) -> Frame<'static> {
    let open = Open {
        flow: FlowId::from_bytes([1; 16]),
        service: "s".parse().unwrap(),
        protocol: Protocol::Tcp,
        source: None,
        destination: None,
        key: ResumeKey::random(),
        replay_kib: 0,
        has_other_cores: false,
    };
    control(flow, ControlFrame::Open(open))
}

fn core_with_a_flow() -> ReceiveState {
    let mut inbox = ReceiveState::new(TunnelSide::Core);
    inbox.put(open(FIRST)).unwrap();
    assert_eq!(inbox.accept().unwrap().0, FIRST);
    inbox
}

#[test]
fn stale_frames_are_dropped_and_counted() {
    let mut inbox = core_with_a_flow();
    inbox.end();
    inbox.put(data(FIRST, b"late")).unwrap();
    inbox
        .put(control(FIRST, ControlFrame::Fin { offset: 4 }))
        .unwrap();
    inbox
        .put(control(
            FIRST,
            ControlFrame::Abort {
                reason: "RESET".into(),
            },
        ))
        .unwrap();
    assert_eq!(inbox.stale, 3);
    inbox.put(open(SECOND)).unwrap();
    inbox.accept().unwrap();
    inbox.put(data(FIRST, b"later still")).unwrap();
    inbox.put(data(SECOND, b"new")).unwrap();
    assert_eq!(inbox.flow().unwrap().data.filled(), b"new");
    assert_eq!(inbox.stale, 4);
}

#[test]
fn a_peer_may_abort_the_connection_itself() {
    let mut edge = ReceiveState::new(TunnelSide::Edge);
    edge.offer();
    let reason = "SERVICE_UNKNOWN".to_owned();
    let unwanted = ControlFrame::Abort { reason };
    edge.put(control(FlowNumber::CONNECTION, unwanted)).unwrap();
    assert_eq!(edge.aborted.as_deref(), Some("SERVICE_UNKNOWN"));
    assert_eq!(edge.stale, 0);
}

#[test]
fn the_next_open_may_arrive_before_the_last_flow_was_finished() {
    let mut inbox = core_with_a_flow();
    inbox
        .put(control(FIRST, ControlFrame::Fin { offset: 0 }))
        .unwrap();
    inbox
        .put(control(FIRST, ControlFrame::Ack { offset: 0 }))
        .unwrap();
    inbox.put(open(SECOND)).unwrap();
    inbox.put(data(SECOND, b"pipelined")).unwrap();
    assert_eq!(inbox.flow().unwrap().acknowledged, Some(0));
    inbox.end();
    assert_eq!(inbox.accept().unwrap().0, SECOND);
    assert_eq!(inbox.flow().unwrap().data.filled(), b"pipelined");
}

#[test]
fn a_flow_cannot_be_opened_during_another() {
    let mut inbox = core_with_a_flow();
    assert_eq!(inbox.put(open(SECOND)), Err(ProtocolViolation::OutOfTurn));
}

#[test]
fn only_an_edge_resumes_a_flow_and_waits_for_the_answer() {
    let resume = || {
        ControlFrame::Resume(Resume {
            flow: FlowId::random(),
            key: ResumeKey::random(),
            offset: 4,
        })
    };
    let mut core = ReceiveState::new(TunnelSide::Core);
    core.put(control(FIRST, resume())).unwrap();
    assert!(matches!(
        core.accept(),
        Some((FIRST, PeerRequest::Resume(_)))
    ));
    let mut hasty = core;
    hasty.put(data(FIRST, b"of which place?")).unwrap();
    assert_eq!(
        hasty.flow().unwrap().resume_at(7),
        Err(ProtocolViolation::OutOfTurn)
    );
    let mut core = core_with_a_flow();
    core.end();
    core.put(control(SECOND, resume())).unwrap();
    core.accept().unwrap();
    core.flow().unwrap().resume_at(7).unwrap();
    core.put(data(SECOND, b"more")).unwrap();
    core.put(control(SECOND, ControlFrame::Fin { offset: 11 }))
        .unwrap();
    let mut edge = ReceiveState::new(TunnelSide::Edge);
    edge.offer();
    assert_eq!(
        edge.put(control(FIRST, resume())),
        Err(ProtocolViolation::WrongSide)
    );
}

#[test]
fn numbers_only_rise() {
    let mut inbox = core_with_a_flow();
    inbox.end();
    assert_eq!(inbox.put(open(FIRST)), Err(ProtocolViolation::OutOfTurn));
}

#[test]
fn offsets_of_a_stream_must_match() {
    let mut inbox = core_with_a_flow();
    inbox.put(data(FIRST, b"four")).unwrap();
    let short = inbox.put(control(FIRST, ControlFrame::Fin { offset: 3 }));
    assert_eq!(short, Err(ProtocolViolation::BadStream));
    let mut inbox = core_with_a_flow();
    inbox
        .put(control(FIRST, ControlFrame::Fin { offset: 0 }))
        .unwrap();
    assert_eq!(
        inbox.put(data(FIRST, b"x")),
        Err(ProtocolViolation::BadStream)
    );
    let again = inbox.put(control(FIRST, ControlFrame::Fin { offset: 0 }));
    assert_eq!(again, Err(ProtocolViolation::BadStream));
}

#[test]
fn each_side_sends_only_its_own_frames() {
    let mut edge = ReceiveState::new(TunnelSide::Edge);
    let number = edge.begin().unwrap();
    assert_eq!(edge.put(open(SECOND)), Err(ProtocolViolation::WrongSide));
    edge.put(control(number, ControlFrame::OpenOk)).unwrap();
    assert_eq!(
        edge.put(control(number, ControlFrame::OpenOk)),
        Err(ProtocolViolation::Repeated)
    );
    let mut core = core_with_a_flow();
    assert_eq!(
        core.put(control(FIRST, ControlFrame::OpenOk)),
        Err(ProtocolViolation::WrongSide)
    );
}

// Mutation: what was sent stays buffered until the flow has ended, although its end was
// acknowledged.
#[test]
fn the_final_ack_reports_the_delivered_bytes_too() {
    let mut inbox = core_with_a_flow();
    let acks = [
        ControlFrame::Delivered { offset: 3 },
        ControlFrame::Delivered { offset: 4 },
    ];
    for ack in acks {
        inbox.put(control(FlowNumber(1), ack)).unwrap();
    }
    assert_eq!(inbox.flow().unwrap().take_delivered(), Some(4));
    assert_eq!(inbox.flow().unwrap().take_delivered(), None);
    let last = ControlFrame::Ack { offset: 9 };
    inbox.put(control(FlowNumber(1), last)).unwrap();
    assert_eq!(inbox.flow().unwrap().take_delivered(), Some(9));
}
