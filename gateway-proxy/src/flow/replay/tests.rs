//! However often a tunnel is cut, and at whichever byte: what was sent is delivered once, in order,
//! and ends as it ended. Without sockets: both sides' books, and real frames between them.

use common::ids::FlowId;
use proptest::prelude::*;

use super::*;
use crate::tunnel::frame::{self, ControlFrame, FlowNumber};
use crate::tunnel::receive::{Frame, Parser, ReceiveState, TunnelSide};

/// One side of a flow, as its pumps keep it.
struct Side {
    end: TunnelSide,
    inbox: ReceiveState,
    parser: Parser,
    replay: ReplayBuffer,
    /// What its local connection sends in all.
    stream: Vec<u8>,
    has_ended: bool,
    /// What its local connection has got.
    delivered: Vec<u8>,
    received_end: bool,
    /// On its way to the other side.
    wire: Vec<u8>,
}

const NUMBER: FlowNumber = FlowNumber(1);

impl Side {
    fn new(end: TunnelSide, stream: Vec<u8>, bytes_max: usize) -> Self {
        Self {
            end,
            inbox: ReceiveState::new(end),
            parser: Parser::default(),
            replay: ReplayBuffer::new(bytes_max),
            stream,
            has_ended: false,
            delivered: Vec::new(),
            received_end: false,
            wire: Vec::new(),
        }
    }

    /// The inbox of the next tunnel, once both sides have agreed.
    fn join(&mut self) {
        (self.inbox, self.parser) = (ReceiveState::new(self.end), Parser::default());
        self.wire.clear();
        if self.end == TunnelSide::Edge {
            self.inbox.begin();
            put(&mut self.inbox, ControlFrame::OpenOk);
        } else {
            let flow = FlowId::random();
            let key = frame::ResumeKey::random();
            let resume = frame::Resume {
                flow,
                key,
                offset: 0,
            };
            put(&mut self.inbox, ControlFrame::Resume(resume));
            self.inbox.accept().unwrap();
        }
        let flow = self.inbox.flow().unwrap();
        flow.resume_at(self.delivered.len() as u64).unwrap();
    }

    fn write_frame(&mut self, control: &ControlFrame) {
        frame::write(NUMBER, control, &mut self.wire);
    }

    /// Sends what the local connection sends next, as far as it may.
    fn send(&mut self, most: usize) {
        let sent = self.replay.sent() as usize;
        let count = most
            .min(self.replay.capacity())
            .min(self.stream.len() - sent);
        if count > 0 {
            self.replay.push(&self.stream[sent..][..count]);
            self.write_data(self.stream[sent..][..count].to_vec());
        } else if sent == self.stream.len() && !self.has_ended {
            self.has_ended = true;
            self.write_frame(&ControlFrame::Fin {
                offset: sent as u64,
            });
        }
    }

    fn write_data(&mut self, bytes: Vec<u8>) {
        let header = frame::data_header(NUMBER, bytes.len());
        self.wire.extend_from_slice(&header);
        self.wire.extend_from_slice(&bytes);
    }

    fn receive(&mut self, mut bytes: &[u8]) {
        while let Some(item) = self.parser.next(&mut bytes).unwrap() {
            self.inbox.put(item).unwrap();
        }
        let flow = self.inbox.flow().unwrap();
        self.delivered.extend_from_slice(flow.data.filled());
        flow.data.consume(flow.data.len());
        self.received_end |= flow.fin;
        if let Some(offset) = flow.take_delivered() {
            self.replay.delivered(offset).unwrap();
        }
    }

    /// What a flow sends first over another tunnel.
    fn catch_up(&mut self, offset: u64) -> bool {
        if !self.replay.resume_at(offset) {
            return false;
        }
        let unacknowledged: Vec<_> = self.replay.unacknowledged().map(<[u8]>::to_vec).collect();
        unacknowledged
            .into_iter()
            .for_each(|piece| self.write_data(piece));
        if self.has_ended {
            let offset = self.replay.sent();
            self.write_frame(&ControlFrame::Fin { offset });
        }
        true
    }
}

fn put(inbox: &mut ReceiveState, control: ControlFrame) {
    let item = Frame::Control {
        flow: NUMBER,
        control,
    };
    inbox.put(item).unwrap();
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Send(bool, usize),
    /// So many bytes of the wire arrive.
    Receive(bool, usize),
    Receipt(bool),
    Cut,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        6 => (any::<bool>(), 1..900_usize).prop_map(|(side, most)| Step::Send(side, most)),
        6 => (any::<bool>(), 1..900_usize).prop_map(|(side, most)| Step::Receive(side, most)),
        2 => any::<bool>().prop_map(Step::Receipt),
        1 => Just(Step::Cut),
    ];
    prop::collection::vec(step, 0..200)
}

/// Runs the steps, and then delivers everything. Returns whether the flow could always be resumed.
fn run(sides: &mut [Side; 2], steps: &[Step]) -> bool {
    sides.iter_mut().for_each(Side::join);
    let last = [false, true].map(|side| [Step::Send(side, 900), Step::Receive(!side, 9_000)]);
    let last = [last.concat(), [false, true].map(Step::Receipt).to_vec()].concat();
    let last = last.iter().cycle().take(6 * 100);
    for step in steps.iter().chain(last) {
        match *step {
            Step::Send(side, most) => sides[usize::from(side)].send(most),
            Step::Receive(side, most) => {
                let from = &mut sides[usize::from(!side)].wire;
                let arrived: Vec<u8> = from.drain(..most.min(from.len())).collect();
                sides[usize::from(side)].receive(&arrived);
            }
            Step::Receipt(side) => {
                let side = &mut sides[usize::from(side)];
                let offset = side.delivered.len() as u64;
                side.wire
                    .extend_from_slice(&frame::delivered(NUMBER, offset));
            }
            Step::Cut => {
                sides.iter_mut().for_each(Side::join);
                let offsets = [1, 0].map(|other: usize| sides[other].delivered.len() as u64);
                let mut pairs = sides.iter_mut().zip(offsets);
                if !pairs.all(|(side, offset)| side.catch_up(offset)) {
                    return false;
                }
            }
        }
    }
    true
}

fn streams() -> [Vec<u8>; 2] {
    [3, 7].map(|step: u32| (0..5_000_u32).map(|at| (at * step / 5) as u8).collect())
}

proptest! {
    #![proptest_config(testkit::random::cases(256))]

    // Mutation: what was delivered and not acknowledged is sent again as if it were new.
    #[test]
    fn buffered_bytes_arrive_exactly_once(steps in steps(), bytes_max in 100..4_000_usize) {
        let [one, other] = streams();
        let mut sides = [
            Side::new(TunnelSide::Edge, one.clone(), bytes_max),
            Side::new(TunnelSide::Core, other.clone(), bytes_max),
        ];
        prop_assert!(run(&mut sides, &steps));
        prop_assert!(sides[1].delivered == one && sides[0].delivered == other);
        prop_assert!(sides.iter().all(|side| side.received_end));
    }

    // Mutation: a flow without a buffer is resumed although bytes were lost.
    #[test]
    fn without_a_buffer_bytes_arrive_or_their_loss_is_detected(steps in steps()) {
        let [one, other] = streams();
        let mut sides = [
            Side::new(TunnelSide::Edge, one.clone(), 0),
            Side::new(TunnelSide::Core, other.clone(), 0),
        ];
        let continues = run(&mut sides, &steps);
        prop_assert!(one.starts_with(&sides[1].delivered));
        prop_assert!(other.starts_with(&sides[0].delivered));
        if continues {
            prop_assert!(sides[1].delivered == one && sides[0].delivered == other);
        }
    }
}

#[test]
fn invalid_offsets_of_a_peer_are_refused() {
    let mut replay = ReplayBuffer::new(1000);
    replay.push(&[1; 500]);
    assert_eq!(replay.delivered(501), Err(InvalidOffset));
    assert_eq!(replay.delivered(200), Ok(()));
    assert_eq!(replay.delivered(199), Err(InvalidOffset));
    assert!(!replay.resume_at(199));
    assert!(replay.resume_at(300));
    assert_eq!(replay.unacknowledged().map(<[u8]>::len).sum::<usize>(), 200);
    assert_eq!(replay.capacity(), 800);
}

#[test]
fn without_memory_nothing_is_buffered_until_everything_was_delivered() {
    let mut replay = ReplayBuffer::new(1000);
    replay.push(&[1; 10]);
    replay.disable();
    replay.push(&[2; 10]);
    assert_eq!(replay.capacity(), usize::MAX, "it waits for no ACK");
    assert!(!replay.resume_at(5));
    replay.push(&[3; 10]);
    assert_eq!(replay.unacknowledged().count(), 0);
    assert!(replay.resume_at(30));
    replay.push(&[4; 10]);
    assert!(replay.resume_at(35), "it keeps again");
}

// Mutation: each window ends with whatever is left of it, in a record of its own.
#[test]
fn a_window_does_not_end_with_a_tiny_record() {
    let bytes_max = 1 << 20;
    let mut replay = ReplayBuffer::new(bytes_max);
    replay.push(&vec![1; bytes_max - DATA_BYTES_MAX]);
    assert_eq!(replay.capacity(), DATA_BYTES_MAX);
    replay.push(&[1; 1]);
    assert_eq!(replay.capacity(), 0);
    replay.delivered(bytes_max as u64 / 4).unwrap();
    assert_eq!(replay.capacity(), bytes_max / 4 + DATA_BYTES_MAX - 1);
}
