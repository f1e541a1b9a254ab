//! The traffic of the box's device and its server. It has threads of its own, so it also flows
//! while a step runs.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use socket2::SockRef;
use strum::IntoEnumIterator;

use crate::network::namespaces::Network;
use crate::scenario::sequences::inline::{DEVICE, Message, NEIGHBOUR, Name, SERVER, Stream};
use crate::scenario::sequences::model::InlineState;

/// Dropping it ends its threads.
pub(crate) struct Streams(Arc<Mutex<Shared>>);

struct Shared {
    state: InlineState,
    epoch: usize,
    interval: Duration,
    /// For each stream, the epoch of the newest request that was answered.
    answered: BTreeMap<Stream, usize>,
    has_ended: bool,
}

impl Streams {
    pub(super) fn start(network: &Network) -> Self {
        let streams = Self(Arc::new(Mutex::new(Shared {
            state: InlineState::new(),
            epoch: 0,
            interval: INTERVAL,
            answered: BTreeMap::new(),
            has_ended: false,
        })));

        for stream in Stream::iter() {
            let spawn = |host: &'static str, work: fn(&Endpoint) -> io::Result<()>| {
                let shared = Arc::clone(&streams.0);
                let endpoint = Endpoint {
                    shared,
                    stream,
                    host,
                };
                let run = move || work(&endpoint).expect("the port is free on a new host");

                network.within(host, || drop(thread::spawn(run)));
            };

            if stream.is_from_server() {
                spawn(DEVICE, Endpoint::receive);
                spawn(NEIGHBOUR, Endpoint::receive);
                spawn(SERVER, Endpoint::send);
            } else {
                spawn(SERVER, Endpoint::receive);
                spawn(DEVICE, Endpoint::send);
            }
        }
        streams
    }

    /// After a step: sends what `state` has, with names of a new epoch.
    pub(crate) fn begin_epoch(&self, state: &InlineState) {
        let mut shared = lock(&self.0);

        shared.state = state.clone();
        shared.epoch += 1;
    }

    pub(crate) fn epoch(&self) -> usize {
        lock(&self.0).epoch
    }

    /// Whether a request that was sent after the last step has been answered.
    pub(crate) fn is_answered(&self, stream: Stream) -> bool {
        let shared = lock(&self.0);

        shared.answered.get(&stream) == Some(&shared.epoch)
    }

    /// Sends much more often around `work`, to hit a gap of a few milliseconds.
    pub(super) fn in_burst<T>(&self, work: impl FnOnce() -> T) -> T {
        lock(&self.0).interval = BURST_INTERVAL;
        thread::sleep(INTERVAL);

        let result = work();

        thread::sleep(INTERVAL);
        lock(&self.0).interval = INTERVAL;
        result
    }
}

impl Drop for Streams {
    fn drop(&mut self) {
        lock(&self.0).has_ended = true;
    }
}

/// One end of a stream. It ignores failures to send: the checks notice what does not arrive.
#[derive(Clone)]
struct Endpoint {
    shared: Arc<Mutex<Shared>>,
    stream: Stream,
    host: &'static str,
}

impl Endpoint {
    fn send(&self) -> io::Result<()> {
        if self.stream.is_udp() {
            return self.send_datagrams();
        }

        while self.pause() {
            drop(self.send_on_connection());
        }
        Ok(())
    }

    fn send_datagrams(&self) -> io::Result<()> {
        let socket = self.bind(self.stream.sender_port())?;
        let mut datagram = [0; DATAGRAM_BYTES_MAX];

        while self.pause() {
            while let Ok(length) = socket.recv(&mut datagram) {
                self.note_answer(&datagram[..length]);
            }

            if let Some((request, destination)) = self.next_request() {
                send_to(&socket, request, destination);
            }
        }
        Ok(())
    }

    /// A connection has several requests, so that steps meet both open and new connections.
    fn send_on_connection(&self) -> io::Result<()> {
        let Some((_, destination)) = self.next_request() else {
            return Ok(());
        };
        let mut connection = TcpStream::connect_timeout(&destination, TIMEOUT)?;
        connection.set_read_timeout(Some(TIMEOUT))?;
        let mut answers = BufReader::new(connection.try_clone()?);

        for (request, _) in (0..REQUESTS_PER_CONNECTION).map_while(|_| self.next_request()) {
            connection.write_all(request.to_string().as_bytes())?;

            let mut line = Vec::new();
            while answers.read_until(b'\n', &mut line)? > 0 && !self.note_answer(&line) {
                line.clear();
            }
            if !self.pause() {
                break;
            }
        }
        Ok(())
    }

    fn next_request(&self) -> Option<(Name, SocketAddr)> {
        let shared = lock(&self.shared);
        let stream = self.stream;
        let request = Name {
            stream,
            message: Message::Request,
            epoch: shared.epoch,
        };

        shared
            .state
            .is_sent(stream)
            .then(|| (request, stream.destination(shared.state.host_number)))
    }

    /// Returns whether this is the ordinary answer of the intended receiver.
    fn note_answer(&self, bytes: &[u8]) -> bool {
        let is_answer =
            |name: &Name| name.message == Message::Answer && name.is_longest(bytes.len());
        let Some(answer) = Name::find(bytes).filter(is_answer) else {
            return false;
        };

        let mut shared = lock(&self.shared);
        let newest = shared.answered.entry(self.stream).or_default();
        *newest = answer.epoch.max(*newest);
        true
    }

    fn receive(&self) -> io::Result<()> {
        if self.stream.is_udp() {
            return self.answer_datagrams();
        }

        let listener = TcpListener::bind((self.stream.any_address(), self.stream.port()))?;
        SockRef::from(&listener).set_read_timeout(Some(TIMEOUT))?;

        while !lock(&self.shared).has_ended {
            if let Ok((connection, _)) = listener.accept() {
                let endpoint = self.clone();
                thread::spawn(move || endpoint.answer_connection(connection));
            }
        }
        Ok(())
    }

    fn answer_connection(&self, mut connection: TcpStream) -> io::Result<()> {
        connection.set_read_timeout(Some(TIMEOUT))?;
        let mut requests = BufReader::new(connection.try_clone()?);
        let mut newest: Option<Name> = None;

        while !lock(&self.shared).has_ended {
            let mut line = Vec::new();
            let message = match requests.read_until(b'\n', &mut line) {
                Ok(0) => break,
                Ok(_) => self.ordinary_answer(),
                Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error),
                Err(_) if self.also_answers(Message::Late) => Message::Late,
                Err(_) => continue,
            };

            newest = Name::find(&line).or(newest);
            if let Some(request) = newest {
                connection.write_all(request.with(message).to_string().as_bytes())?;
            }
        }
        Ok(())
    }

    fn answer_datagrams(&self) -> io::Result<()> {
        let socket = self.bind(self.stream.port())?;
        let other_socket = self.bind(0)?;
        let mut datagram = [0; DATAGRAM_BYTES_MAX];
        let mut senders: Vec<(SocketAddr, Name)> = Vec::new();

        while self.pause() {
            while let Ok((length, sender)) = socket.recv_from(&mut datagram) {
                let name = Name::find(&datagram[..length]);
                let Some(request) = name.filter(|name| name.is_longest(length)) else {
                    continue;
                };

                send_to(&socket, request.with(self.ordinary_answer()), sender);
                if self.also_answers(Message::FromOtherPort) {
                    send_to(&other_socket, request.with(Message::FromOtherPort), sender);
                }
                if self.also_answers(Message::ToOwnPort) {
                    let own_port = (sender.ip(), self.stream.sender_port()).into();
                    send_to(&socket, request.with(Message::ToOwnPort), own_port);
                }

                senders.retain(|(known, _)| *known != sender);
                senders.insert(0, (sender, request));
                senders.truncate(LATE_RECIPIENTS_MAX);
            }

            if self.also_answers(Message::Late) {
                for (sender, request) in &senders {
                    send_to(&socket, request.with(Message::Late), *sender);
                }
            }
        }
        Ok(())
    }

    fn ordinary_answer(&self) -> Message {
        if self.host == NEIGHBOUR {
            Message::FromNeighbour
        } else {
            Message::Answer
        }
    }

    fn also_answers(&self, message: Message) -> bool {
        let state = &lock(&self.shared).state;

        self.host != NEIGHBOUR
            && state.routes.contains_key(&self.stream)
            && state.further_answers.contains(&message)
    }

    fn bind(&self, port: u16) -> io::Result<UdpSocket> {
        let socket = UdpSocket::bind((self.stream.any_address(), port))?;

        socket.set_nonblocking(true)?;
        Ok(socket)
    }

    /// Returns whether the sequence still runs.
    fn pause(&self) -> bool {
        let interval = lock(&self.shared).interval;
        thread::sleep(interval);

        !lock(&self.shared).has_ended
    }
}

fn send_to(socket: &UdpSocket, name: Name, destination: SocketAddr) {
    for datagram in name.datagrams() {
        drop(socket.send_to(datagram.as_bytes(), destination));
    }
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().expect("no thread panicked")
}

pub(super) const INTERVAL: Duration = Duration::from_millis(120);
const BURST_INTERVAL: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_secs(2);

const REQUESTS_PER_CONNECTION: usize = 20;
const DATAGRAM_BYTES_MAX: usize = 4096;

/// The present session, and two that have ended.
const LATE_RECIPIENTS_MAX: usize = 3;
