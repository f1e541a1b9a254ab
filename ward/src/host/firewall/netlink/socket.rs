//! A netlink socket, for requests to the kernel or for its notifications.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::io::{read, retry_on_intr, write};
use rustix::net::netlink::{NETFILTER, SocketAddrNetlink, XFRM};
use rustix::net::{AddressFamily, Protocol, SocketFlags, SocketType, bind, socket_with, sockopt};

use super::message::Message;

pub(crate) struct Socket {
    fd: OwnedFd,
    datagram: Vec<u8>,
}

impl Socket {
    pub(crate) fn netfilter() -> io::Result<Self> {
        Self::open(Some(NETFILTER))
    }

    pub(crate) fn routing() -> io::Result<Self> {
        Self::open(None)
    }

    pub(crate) fn xfrm() -> io::Result<Self> {
        Self::open(Some(XFRM))
    }

    fn open(protocol: Option<Protocol>) -> io::Result<Self> {
        let flags = SocketFlags::CLOEXEC;
        Ok(Self {
            fd: socket_with(AddressFamily::NETLINK, SocketType::RAW, flags, protocol)?,
            datagram: vec![0; DATAGRAM_BYTES_MAX],
        })
    }

    pub(crate) fn subscribe(self, groups: &[u32]) -> io::Result<Self> {
        // Root of a user namespace may not exceed the host's limit.
        sockopt::set_socket_recv_buffer_size_force(&self, QUEUE_BYTES)
            .or_else(|_| sockopt::set_socket_recv_buffer_size(&self, QUEUE_BYTES))?;

        let mask = groups.iter().map(|group| 1_u32 << (group - 1)).sum();
        bind(&self, &SocketAddrNetlink::new(0, mask))?;
        Ok(self)
    }

    /// Waits for a datagram. After `NOBUFS`, messages were lost and the socket still works.
    pub(crate) fn receive(&mut self) -> rustix::io::Result<impl Iterator<Item = Message<'_>>> {
        let length = retry_on_intr(|| read(&self.fd, self.datagram.as_mut_slice()))?;
        Ok(Message::all(&self.datagram[..length]))
    }

    /// Sends a request, and waits for its acknowledgement.
    pub(crate) fn execute(&mut self, kind: u16, body: &[u8]) -> io::Result<()> {
        self.request(Message { kind, body }, NLM_F_ACK, |_| {})
    }

    /// Requests a list, and returns what `parse` makes of its entries.
    pub(crate) fn dump<T>(
        &mut self,
        kind: u16,
        body: &[u8],
        parse: impl Fn(Message<'_>) -> Option<T>,
    ) -> io::Result<Vec<T>> {
        let mut entries = Vec::new();
        self.request(Message { kind, body }, NLM_F_DUMP, |entry| {
            entries.extend(parse(entry));
        })?;
        Ok(entries)
    }

    /// Requests one answer, and returns what `parse` makes of it.
    pub(crate) fn get<T>(
        &mut self,
        kind: u16,
        body: &[u8],
        parse: impl Fn(Message<'_>) -> Option<T>,
    ) -> io::Result<T> {
        let mut answer = None;
        self.request(Message { kind, body }, NLM_F_ACK, |it| answer = parse(it))?;
        answer.ok_or_else(|| io::ErrorKind::InvalidData.into())
    }

    fn request(
        &mut self,
        request: Message<'_>,
        flags: u16,
        mut take: impl FnMut(Message<'_>),
    ) -> io::Result<()> {
        write(&self.fd, &request.encode(NLM_F_REQUEST | flags))?;

        loop {
            for message in self.receive()? {
                match message.outcome() {
                    Some(outcome) => return outcome,
                    None => take(message),
                }
            }
        }
    }
}

impl AsFd for Socket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.fd.as_fd()
    }
}

/// The kernel sends no longer one.
const DATAGRAM_BYTES_MAX: usize = 32 << 10;
/// A transaction of nftables sends all its notifications at once, one for each element of a set.
const QUEUE_BYTES: usize = 8 << 20;

const NLM_F_REQUEST: u16 = 1;
const NLM_F_ACK: u16 = 4;
const NLM_F_DUMP: u16 = 0x300;
