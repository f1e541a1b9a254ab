//! Flows whose tunnel is lost continue on the next one, with nothing lost, repeated or out of
//! order; where they cannot, both ends are reset. The relay cuts, resets and blackholes the path.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use gateway_proxy::admission::DeviceTable;
use gateway_proxy::limits::MEMORY_DEFAULT_BYTES;
use kms_client::model::ContainLevel;
use routes::check::REPLAY_KIB_MAX;

use crate::authority::Authority;
use crate::bytes::both_directions;
use crate::contain::{allow, due, fill, order, receives_reset};
use crate::pair::{Pair, Setup, accept, device_tls, pass, reset_when_dropped, until};
use crate::relay::Relay;

/// A pair whose flows keep what they send, as those of HL7 and DICOM do.
pub(crate) fn resumable() -> Setup {
    Setup {
        replay_kib: 1024,
        ..Setup::default()
    }
}

const CUTS: [fn(&Relay); 2] = [Relay::reset, Relay::cut_all];

/// A message and its answer.
pub(crate) fn exchange(device: &mut TcpStream, server: &mut TcpStream, number: u8) {
    pass(device, server, &[number; 2000]);
    pass(server, device, &[number, 1]);
}

/// The flow ends cleanly, from both sides.
pub(crate) fn finish(mut device: TcpStream, mut server: TcpStream) {
    device.shutdown(Shutdown::Write).unwrap();
    assert_eq!(server.read(&mut [0]).unwrap(), 0);
    pass(&mut server, &mut device, b"the last word");
    drop(server);
    assert_eq!(device.read(&mut [0]).unwrap(), 0);
}

#[track_caller]
pub(crate) fn is_reset(tcp: &mut TcpStream) {
    let error = tcp.read(&mut [0]).expect_err("it ended cleanly");
    assert_eq!(error.kind(), ErrorKind::ConnectionReset);
}

// Mutation: what is sent again is what was read next.
#[test]
fn a_flow_outlives_its_tunnels() {
    for cut in CUTS {
        let (relay, pair) = resumable().relayed();
        let (mut device, mut server) = pair.connect();
        for number in 0..20 {
            exchange(&mut device, &mut server, number);
            cut(&relay);
        }
        finish(device, server);
    }
}

#[test]
fn a_flow_towards_the_device_outlives_its_tunnels() {
    let (relay, pair) = Setup {
        reverse: Some(None),
        ..resumable()
    }
    .relayed();
    let mut server = TcpStream::connect(pair.reverse).unwrap();
    let mut device = accept(&pair.device_server);
    for number in 0..5 {
        exchange(&mut server, &mut device, number);
        relay.reset();
    }
    finish(server, device);
}

/// Messages, images either way and endings, while the path is cut all the time.
#[test]
fn nothing_is_lost_on_a_path_that_is_cut_all_the_time() {
    let (relay, pair) = resumable().relayed();
    let [messages, images] = [(); 2].map(|()| {
        let (mut device, mut server) = pair.connect();
        // A flow without any answer for the edge yet would start again, with another connection to
        // the server.
        exchange(&mut device, &mut server, 0);
        (device, server)
    });
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut cuts = CUTS.iter().cycle();
            while !is_over.load(Ordering::Relaxed) {
                let before = relay.passed();
                cuts.next().unwrap()(&relay);
                until("something passes again", || {
                    let passes = relay.passed() > before + 300_000;
                    (passes || is_over.load(Ordering::Relaxed)).then_some(())
                });
            }
        });
        let messages = scope.spawn(|| {
            let (mut device, mut server) = messages;
            for number in 0..=255 {
                exchange(&mut device, &mut server, number);
            }
            finish(device, server);
        });
        let images = scope.spawn(|| both_directions(images, 8 << 20, 300_000));
        let done = (messages.join(), images.join());
        is_over.store(true, Ordering::Relaxed);
        done.0.unwrap();
        done.1.unwrap();
    });
}

#[test]
fn a_flow_without_replay_resumes_if_nothing_was_in_flight() {
    for cut in CUTS {
        let (relay, pair) = Setup::default().relayed();
        let (mut device, mut server) = pair.connect();
        until("the spare tunnel is there", || {
            (relay.connections() >= 2).then_some(())
        });
        for number in 0..5 {
            exchange(&mut device, &mut server, number);
            let before = relay.connections();
            cut(&relay);
            // What is sent before the edge has noticed would be on its way.
            until("the edge has noticed", || {
                (relay.connections() > before).then_some(())
            });
        }
        finish(device, server);
    }
}

/// A truncated stream never looks like a finished one.
// Mutation: a flow continues after a gap.
#[test]
fn a_flow_without_replay_is_reset_at_both_ends_if_bytes_were_in_flight() {
    let cases = CUTS.into_iter().flat_map(|cut| [(cut, true), (cut, false)]);
    for (cut, from_device) in cases {
        let (relay, pair) = Setup::default().relayed();
        let (mut device, mut server) = pair.connect();
        exchange(&mut device, &mut server, 1);
        relay.forget();
        let before = relay.passed();
        let who = if from_device {
            &mut device
        } else {
            &mut server
        };
        who.write_all(b"half a message").unwrap();
        until("it is on its way", || {
            (relay.passed() > before).then_some(())
        });
        cut(&relay);
        is_reset(&mut device);
        is_reset(&mut server);
    }
}

// Mutation: nothing is requested while a flow has the tunnel.
#[test]
fn a_silently_dead_path_is_left_in_time() {
    let (relay, pair) = resumable().relayed();
    let (mut device, mut server) = pair.connect();
    exchange(&mut device, &mut server, 1);
    let before = relay.connections();
    relay.forget();
    // The server speaks: the edge has nothing to send that could go unanswered.
    server.write_all(b"an alarm").unwrap();
    let mut received = [0; 8];
    device.read_exact(&mut received).unwrap();
    assert_eq!(&received, b"an alarm");
    assert!(relay.connections() > before);
    finish(device, server);
}

/// A flow without a tunnel, and no way to another.
fn between_tunnels() -> (Relay, Pair, TcpStream, TcpStream) {
    let (relay, pair) = resumable().without_timeouts().relayed();
    let (mut device, mut server) = pair.connect();
    exchange(&mut device, &mut server, 1);
    let before = relay.connections();
    relay.fall_silent();
    relay.reset();
    until("the edge dials", || {
        (relay.connections() > before).then_some(())
    });
    (relay, pair, device, server)
}

#[test]
fn an_order_cuts_a_flow_between_its_tunnels_at_either_half() {
    // An order, and the end of the time that the device may be served.
    let ends: [fn(&DeviceTable); 2] = [
        |device_table| order(device_table, 1, ContainLevel::Isolate),
        |device_table| {
            allow(device_table, 1, Duration::ZERO);
            device_table.sweep();
        },
    ];
    for end in ends {
        let (_relay, pair, device, server) = between_tunnels();
        for (device_table, tcp) in [(&pair.edge_devices, &device), (&pair.core_devices, &server)] {
            end(device_table);
            due(device_table);
            receives_reset("leg", tcp);
        }
    }
}

/// The end was reported to the core first, and the edge learns of it from the answer.
#[test]
fn a_flow_that_has_ended_at_the_core_is_not_resumed() {
    let (relay, pair) = resumable().relayed();
    let (mut device, mut server) = pair.connect();
    exchange(&mut device, &mut server, 1);
    // Nothing that the core says reaches the edge on this tunnel.
    relay.forget();
    order(&pair.core_devices, 1, ContainLevel::Isolate);
    due(&pair.core_devices);
    relay.reset();
    is_reset(&mut device);
    is_reset(&mut server);
}

/// With bytes in front of it the kernel does not take the frame that distinguishes a reset from a
/// lost path.
// Mutation: the edge says nothing more, and the core waits for it.
#[test]
fn a_reset_in_the_middle_of_a_stream_is_passed_on_at_once() {
    for replay_kib in [0, 1024] {
        let pair = Setup {
            replay_kib,
            ..Setup::default()
        }
        .without_timeouts()
        .start();
        for _ in 0..5 {
            let (mut device, mut server) = pair.connect();
            let sender = std::thread::spawn(move || {
                device.write_all(&vec![7; 5 << 20]).unwrap();
                reset_when_dropped(&device);
            });
            let end = server.read_to_end(&mut Vec::new()).unwrap_err();
            assert_eq!(end.kind(), ErrorKind::ConnectionReset);
            sender.join().unwrap();
        }
    }
}

#[test]
fn a_gateway_that_ends_aborts_its_flows_at_once() {
    let (_relay, mut pair) = resumable().without_timeouts().relayed();
    let (mut device, mut server) = pair.connect();
    exchange(&mut device, &mut server, 1);
    pair.stop_core();
    is_reset(&mut device);
    is_reset(&mut server);
}

#[test]
fn flows_resume_under_a_renewed_certificate() {
    let authority = Authority::new();
    let renewed = device_tls(&authority.identity("device", "mon-1"));
    let (relay, pair) = Setup {
        authority,
        ..resumable()
    }
    .relayed();
    let (mut device, mut server) = pair.connect();
    exchange(&mut device, &mut server, 1);
    pair.credentials.replace(renewed);
    exchange(&mut device, &mut server, 2);
    relay.reset();
    exchange(&mut device, &mut server, 3);
    finish(device, server);
}

/// The records in what was seen: pieces of small messages are whole ones. `None` when something
/// else was seen, such as the handshake of a spare tunnel.
fn records(seen: &[u8]) -> Option<usize> {
    let mut count = 0;
    let mut rest = seen;
    while let [0x17, 3, 3, high, low, ..] = *rest {
        rest = rest.get(5 + usize::from(u16::from_be_bytes([high, low]))..)?;
        count += 1;
    }
    rest.is_empty().then_some(count)
}

// Mutation: each message is acknowledged in a record of its own.
#[test]
fn a_message_and_its_answer_are_a_record_each() {
    const EXCHANGES: usize = 50;
    let (relay, pair) = resumable().relayed();
    let (mut device, mut server) = pair.connect();
    until("nothing but messages passes", || {
        let before = relay.passed();
        for number in 0..EXCHANGES {
            exchange(&mut device, &mut server, number as u8);
        }
        let made = records(&relay.seen()[before..])?;
        // Once a second either side reports what it has not reported with a message.
        (made <= 2 * EXCHANGES + 2).then_some(())
    });
}

/// Both ways at once, through buffers smaller than what is on its way: neither waits for the other.
#[test]
fn bulk_passes_whole_through_small_buffers() {
    for replay_kib in [64, 1024] {
        let pair = Setup {
            replay_kib,
            ..Setup::default()
        }
        .start();
        both_directions(pair.connect(), 16 << 20, 1 << 20);
    }
}

/// The report that its bytes were delivered comes after bytes that it does not read.
// Mutation: the tunnel is not read while the local connection stalls.
#[test]
fn a_device_that_does_not_read_may_still_send() {
    for from_device in [true, false] {
        let pair = resumable().start();
        let (device, server) = pair.connect();
        let (mut sender, mut other) = if from_device {
            (device, server)
        } else {
            (server, device)
        };
        let mut filler = other.try_clone().unwrap();
        fill(&mut filler);
        let bytes = vec![7; 20 << 20];
        let sent = bytes.len();
        let sending = std::thread::spawn(move || {
            sender.write_all(&bytes).unwrap();
            sender
        });
        other.read_exact(&mut vec![0; sent]).unwrap();
        drop(sending.join().unwrap());
    }
}

/// One device's flows have used up the memory that they may have at either gateway.
// Mutation: a side that cannot read the report of delivery waits for it.
#[test]
#[ignore = "ci: slow"]
fn flows_without_memory_continue_as_plain_tcp_does() {
    const SENT: usize = 4 << 20;
    let pair = Setup {
        replay_kib: REPLAY_KIB_MAX,
        ..Setup::default()
    }
    .start();
    let count = MEMORY_DEFAULT_BYTES / (usize::from(REPLAY_KIB_MAX) * 1024) + 2;
    let mut flows: Vec<_> = (0..count).map(|_| pair.connect()).collect();
    for (_, server) in &mut flows {
        fill(server);
    }
    for (mut device, mut server) in flows {
        let sending = std::thread::spawn(move || {
            device.write_all(&vec![7; SENT]).unwrap();
            device
        });
        server.read_exact(&mut vec![0; SENT]).unwrap();
        drop(sending.join().unwrap());
    }
}
