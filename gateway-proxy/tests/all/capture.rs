//! A sink that has no room holds a flow up from its first byte on.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use archive::tap::{FlowInfo, FlowTaps, Tap, TapFactory};
use common::ids::FlowId;
use gateway_proxy::limits::LINGER_STALL_MAX;

use crate::contain::fill;
use crate::pair::{Setup, TIMEOUT, accept, pass, reset, until};

/// Has no capacity until it is opened.
#[derive(Clone, Default)]
struct Shut(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    open: bool,
    /// Bytes, both ways.
    recorded: usize,
    waits: Option<Waker>,
}

impl Shut {
    fn open(&self) {
        let waits = {
            let mut state = self.0.lock().unwrap();
            state.open = true;
            state.waits.take()
        };
        if let Some(waits) = waits {
            waits.wake();
        }
    }

    /// Has no room any more, once so many bytes were recorded.
    fn shut_behind(&self, bytes: usize) {
        until("they were recorded", || {
            let mut state = self.0.lock().unwrap();
            state.open = state.recorded < bytes;
            (!state.open).then_some(())
        });
    }
}

impl TapFactory for Shut {
    fn flow_opened(&self, _flow: &FlowInfo) -> FlowTaps {
        FlowTaps {
            to_service: Box::new(self.clone()),
            to_device: Box::new(self.clone()),
        }
    }

    fn flow_closed(&self, _flow: FlowId, _complete: bool) {}
}

impl Tap for Shut {
    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let mut state = self.0.lock().unwrap();
        if state.open {
            return Poll::Ready(());
        }
        state.waits = Some(context.waker().clone());
        Poll::Pending
    }

    fn record(&mut self, bytes: &[u8]) {
        let mut state = self.0.lock().unwrap();
        assert!(state.open, "there was no room");
        state.recorded += bytes.len();
    }

    fn finished(&mut self) {}
    fn aborted(&mut self) {}
}

// Mutation: what came with the OPEN is forwarded before the tap is checked.
#[test]
fn without_archive_capacity_not_even_the_first_bytes_are_forwarded() {
    let shut = Shut::default();
    let pair = Setup {
        capture: Arc::new(shut.clone()),
        ..Setup::default()
    }
    .start();
    let mut device = pair.device();
    device.write_all(b"MSH|").unwrap();
    let mut server = accept(&pair.server);
    until("the question", || {
        shut.0.lock().unwrap().waits.is_some().then_some(())
    });
    server.set_nonblocking(true).unwrap();
    let read = server.read(&mut [0; 4]);
    assert_eq!(read.unwrap_err().kind(), ErrorKind::WouldBlock);
    server.set_nonblocking(false).unwrap();
    shut.open();
    let mut read = [0; 4];
    server.read_exact(&mut read).unwrap();
    assert_eq!(&read, b"MSH|");
}

const QUESTION: &[u8] = b"question";
const ANSWER: &[u8] = b"answer";

/// Who speaks, through which listener, and what both gateways keep.
#[derive(Clone, Copy, Debug)]
struct Case {
    replay_kib: u16,
    is_reverse: bool,
    from_device: bool,
}

/// Without room for longer than a peer may stall, one end sends as much as is taken of it and
/// resets. Returns how much that was, and how much has arrived.
fn reset_without_capacity(case: Case) -> (u64, u64) {
    let shut = Shut::default();
    shut.open();
    let pair = Setup {
        replay_kib: case.replay_kib,
        reverse: Some(None),
        capture: Arc::new(shut.clone()),
        ..Setup::default()
    }
    .start();
    let (mut device, mut server) = if case.is_reverse {
        let server = TcpStream::connect(pair.reverse).unwrap();
        (accept(&pair.device_server), server)
    } else {
        pair.connect()
    };
    server.set_read_timeout(Some(TIMEOUT)).unwrap();
    pass(&mut device, &mut server, QUESTION);
    pass(&mut server, &mut device, ANSWER);
    shut.shut_behind(QUESTION.len() + ANSWER.len());
    let (mut from, mut to, already_sent) = if case.from_device {
        (device, server, QUESTION.len())
    } else {
        (server, device, ANSWER.len())
    };
    fill(&mut from);
    let taken = sys::tcp::progress(&from).unwrap().acknowledged;
    reset(from);
    let begun = sys::clock::monotonic();
    until("a peer would have stalled", || {
        (begun.elapsed() > LINGER_STALL_MAX + Duration::from_secs(1)).then_some(())
    });
    shut.open();
    let mut arrived = Vec::new();
    let end = to.read_to_end(&mut arrived).unwrap_err();
    assert_eq!(end.kind(), ErrorKind::ConnectionReset, "{case:?}");
    // The kernel counts the SYN of the connection, and what was sent before.
    (taken - already_sent as u64 - 1, arrived.len() as u64)
}

// Mutations: a tunnel that was lost while the archive was full is left as it is; the wait for
// the archive is mistaken for a peer's stall.
#[test]
fn bytes_before_a_reset_wait_for_archive_capacity() {
    std::thread::scope(|scope| {
        for at in 0..8 {
            let case = Case {
                replay_kib: [0, 1024][at % 2],
                is_reverse: at & 2 != 0,
                from_device: at & 4 != 0,
            };
            scope.spawn(move || {
                let (taken, arrived) = reset_without_capacity(case);
                assert!(taken > 0, "{case:?}");
                assert!(arrived >= taken, "{arrived} of {taken} bytes, {case:?}");
            });
        }
    });
}

/// Without replay, TCP's flow control holds the device up as before its server's reset.
// Mutation: the core reads the tunnel, and drops what the device sends.
#[test]
fn a_device_is_slowed_while_bytes_of_its_server_wait_for_archive_capacity() {
    const MORE: usize = 16 << 20;
    let shut = Shut::default();
    shut.open();
    let pair = Setup {
        capture: Arc::new(shut.clone()),
        ..Setup::default()
    }
    .start();
    let (mut device, mut server) = pair.connect();
    pass(&mut device, &mut server, QUESTION);
    pass(&mut server, &mut device, ANSWER);
    shut.shut_behind(QUESTION.len() + ANSWER.len());
    fill(&mut device);
    server.write_all(ANSWER).unwrap();
    reset(server);
    let chunk = vec![7; 1 << 20];
    let mut taken = 0;
    while let Ok(count) = device.write(&chunk) {
        taken += count;
        assert!(taken < MORE, "the core drops it");
    }
    shut.open();
    let mut arrived = Vec::new();
    let end = device.read_to_end(&mut arrived).unwrap_err();
    assert_eq!(end.kind(), ErrorKind::ConnectionReset);
    assert_eq!(arrived, ANSWER);
}
