//! TCP's urgent data: a server that reads it in line finds it in its place, and one that reads it
//! separately sees what it sees on a direct connection. Gateways of a release that does not know it
//! forward it in line.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};

use rustix::net::{RecvFlags, SendFlags, recv, send};
use socket2::SockRef;

use crate::pair::{Setup, accept, nobody, until};

/// What a reader finds: the stream, and what was urgent in it.
type Saw = (Vec<u8>, Vec<u8>);

/// `AB`, an urgent `C`, `DE`, each once the one before it has arrived.
fn speak(mut from: TcpStream, to: TcpStream, in_line: bool) -> Saw {
    SockRef::from(&to).set_out_of_band_inline(in_line).unwrap();
    from.set_nodelay(true).unwrap();
    let mut stream = Vec::new();
    let mut urgent = Vec::new();
    let mut receive = |stream_bytes: usize, urgent_bytes: usize| {
        until("it has arrived", || {
            let awaits_urgent = urgent.len() < urgent_bytes;
            receive_some(&to, awaits_urgent, &mut stream, &mut urgent);
            (stream.len() >= stream_bytes && urgent.len() >= urgent_bytes).then_some(())
        });
    };
    let apart = usize::from(!in_line);
    from.write_all(b"AB").unwrap();
    receive(2, 0);
    send(&from, b"C", SendFlags::OOB).unwrap();
    receive(3 - apart, apart);
    from.write_all(b"DE").unwrap();
    receive(5 - apart, apart);
    from.shutdown(Shutdown::Write).unwrap();
    to.set_nonblocking(false).unwrap();
    (&to).read_to_end(&mut stream).unwrap();
    (stream, urgent)
}

fn receive_some(to: &TcpStream, awaits_urgent: bool, stream: &mut Vec<u8>, urgent: &mut Vec<u8>) {
    to.set_nonblocking(true).unwrap();
    if awaits_urgent {
        let mut byte = [0];
        if matches!(recv(to, &mut byte, RecvFlags::OOB), Ok((_, 1))) {
            urgent.extend_from_slice(&byte);
        }
        // A read that passes the mark would take the byte away.
        return;
    }
    let mut buffer = [0; 16];
    match (&*to).read(&mut buffer) {
        Ok(count) => stream.extend_from_slice(&buffer[..count]),
        Err(error) => assert_eq!(error.kind(), ErrorKind::WouldBlock),
    }
}

fn direct(in_line: bool) -> Saw {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let device = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    speak(device, accept(&listener), in_line)
}

// Mutation: a gateway that reads as everybody does, past the urgent byte.
#[test]
fn an_urgent_byte_is_read_as_on_a_direct_connection() {
    for in_line in [true, false] {
        let expected = direct(in_line);
        assert_eq!(expected.0.len() + expected.1.len(), 5);
        for (replay_kib, plain) in [(0, false), (1024, false), (0, true)] {
            let pair = Setup {
                replay_kib,
                plain,
                dialled: plain.then(nobody),
                ..Setup::default()
            }
            .start();
            let (device, server) = pair.connect();
            assert_eq!(
                speak(device, server, in_line),
                expected,
                "{replay_kib} {plain}"
            );
            let (device, server) = pair.connect();
            assert_eq!(
                speak(server, device, in_line),
                expected,
                "{replay_kib} {plain}"
            );
        }
    }
}

// Mutation: a frame that an older gateway does not know ends the tunnel.
#[test]
fn an_older_gateway_forwards_it_in_line() {
    for old in [[true, false], [false, true], [true, true]] {
        let pair = Setup {
            old,
            ..Setup::default()
        }
        .start();
        let (device, server) = pair.connect();
        assert_eq!(speak(device, server, true), (b"ABCDE".to_vec(), Vec::new()));
    }
}

/// All of it is there before anything is read, so that no event reports the rest.
#[test]
fn bytes_after_an_urgent_byte_are_forwarded() {
    for protocol in ["tcp", "hl7"] {
        let pair = Setup {
            protocol,
            ..Setup::default()
        }
        .start();
        let mut device = pair.device();
        device.write_all(b"AB").unwrap();
        send(&device, b"C", SendFlags::OOB).unwrap();
        device.write_all(b"DE").unwrap();
        let mut server = accept(&pair.server);
        SockRef::from(&server).set_out_of_band_inline(true).unwrap();
        let mut received = [0; 5];
        server.read_exact(&mut received).unwrap();
        assert_eq!(&received, b"ABCDE");
    }
}
