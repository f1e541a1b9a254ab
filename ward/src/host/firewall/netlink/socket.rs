//! A netlink socket, for requests to the kernel or for its notifications.

use std::io::{self, ErrorKind::Interrupted};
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
        self.request(kind, NLM_F_ACK, body, |_| {})
    }

    /// Requests a list, and returns what `parse` makes of its entries.
    pub(crate) fn dump<T>(
        &mut self,
        kind: u16,
        body: &[u8],
        parse: impl Fn(Message<'_>) -> Option<T>,
    ) -> io::Result<Vec<T>> {
        let mut attempts = 1;
        loop {
            let mut entries = Vec::new();
            let take = |entry: Message<'_>| entries.extend(parse(entry));

            match self.request(kind, NLM_F_DUMP, body, take) {
                Err(error) if error.kind() == Interrupted && attempts < DUMP_ATTEMPTS_MAX => {
                    attempts += 1;
                }
                result => return result.map(|()| entries),
            }
        }
    }

    /// Requests one answer, and returns what `parse` makes of it.
    pub(crate) fn get<T>(
        &mut self,
        kind: u16,
        body: &[u8],
        parse: impl Fn(Message<'_>) -> Option<T>,
    ) -> io::Result<T> {
        let mut answer = None;
        self.request(kind, NLM_F_ACK, body, |it| answer = parse(it))?;
        answer.ok_or_else(|| io::ErrorKind::InvalidData.into())
    }

    /// Fails with `Interrupted` if a list has changed while it was sent, and may lack entries.
    fn request(
        &mut self,
        kind: u16,
        flags: u16,
        body: &[u8],
        mut take: impl FnMut(Message<'_>),
    ) -> io::Result<()> {
        let flags = NLM_F_REQUEST | flags;
        write(&self.fd, &Message { kind, flags, body }.encode())?;

        let mut is_interrupted = false;
        loop {
            for message in self.receive()? {
                is_interrupted |= message.flags & NLM_F_DUMP_INTR != 0;
                match message.outcome() {
                    Some(Ok(())) if is_interrupted => return Err(Interrupted.into()),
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
const DUMP_ATTEMPTS_MAX: usize = 10;

const NLM_F_REQUEST: u16 = 1;
const NLM_F_ACK: u16 = 4;
const NLM_F_DUMP_INTR: u16 = 0x10;
const NLM_F_DUMP: u16 = 0x300;

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixDatagram;

    use super::*;

    const ENTRY: u16 = 16;
    const DONE: u16 = 3;

    /// The entries of a list, if the kernel answers its requests with these entries and flags.
    fn dumped(answers: &[(&[u8], u16)]) -> io::Result<Vec<u8>> {
        let (own, kernel) = UnixDatagram::pair().unwrap();
        let mut socket = Socket {
            fd: own.into(),
            datagram: vec![0; DATAGRAM_BYTES_MAX],
        };

        for &(entries, flags) in answers {
            let encode = |kind, flags, body: &[u8]| Message { kind, flags, body }.encode();
            let entries = entries
                .iter()
                .flat_map(|it| encode(ENTRY, flags, &[*it; 4]));
            let answer: Vec<_> = entries.chain(encode(DONE, 0, &[0; 4])).collect();
            kernel.send(&answer).unwrap();
        }
        socket.dump(ENTRY, &[], |message| message.body.first().copied())
    }

    #[test]
    fn a_list_that_has_changed_meanwhile_is_requested_again() {
        let changed: (&[u8], u16) = (&[1], NLM_F_DUMP_INTR);
        assert_eq!(dumped(&[changed, (&[1, 2], 0)]).unwrap(), [1, 2]);

        let error = dumped(&[changed; DUMP_ATTEMPTS_MAX]).unwrap_err();
        assert_eq!(error.kind(), Interrupted);
    }
}
