//! Passes listeners from one process to another, over the admin socket: one message each, of one
//! byte that names the owner, with the descriptor attached (`SCM_RIGHTS` of unix(7)).

use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::net::TcpListener;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
};
use tokio::io::Interest;
use tokio::net::UnixStream;

use crate::socket::InheritedListeners;
use crate::socket::udp::Port;

/// A service manager has it too.
const MANAGERS: u8 = b'm';
/// Only the gateway has it.
const OWN: u8 = b'o';
/// A UDP port, which only the gateway has.
const UDP: u8 = b'u';
const END: u8 = b'.';

pub(super) async fn send(stream: &UnixStream, listeners: &InheritedListeners) -> io::Result<()> {
    for (listener, is_managers) in listeners.iter() {
        let whose = if is_managers { MANAGERS } else { OWN };
        let send = || send_one(stream, whose, Some(listener.as_fd()));
        stream.async_io(Interest::WRITABLE, send).await?;
    }
    for port in listeners.ports().values() {
        let send = || send_one(stream, UDP, Some(port.socket().as_fd()));
        stream.async_io(Interest::WRITABLE, send).await?;
    }
    let send = || send_one(stream, END, None);
    stream.async_io(Interest::WRITABLE, send).await
}

fn send_one(stream: &UnixStream, tag: u8, listener: Option<BorrowedFd<'_>>) -> io::Result<()> {
    let descriptor = listener.map(|listener| [listener]);
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut ancillary = SendAncillaryBuffer::new(&mut space);
    if let Some(descriptor) = &descriptor {
        ancillary.push(SendAncillaryMessage::ScmRights(descriptor));
    }
    let flags = SendFlags::NOSIGNAL | SendFlags::DONTWAIT;
    sendmsg(stream, &[IoSlice::new(&[tag])], &mut ancillary, flags)?;
    Ok(())
}

/// Receives them all, known by the addresses where they are bound.
pub(super) async fn receive(stream: &UnixStream) -> io::Result<InheritedListeners> {
    let mut listeners = InheritedListeners::default();
    loop {
        let received = stream.async_io(Interest::READABLE, || receive_one(stream));
        match received.await? {
            (tag @ (MANAGERS | OWN), Some(descriptor)) => {
                let tcp = TcpListener::from(descriptor);
                listeners.add(tcp.local_addr()?, tcp, tag == MANAGERS);
            }
            (UDP, Some(descriptor)) => {
                let port = Port::new(descriptor.into())?;
                listeners.ports_mut().insert(port.address(), port);
            }
            (END, None) => return Ok(listeners),
            _ => return Err(io::Error::other("it does not hand over its listeners")),
        }
    }
}

/// One byte at a time: what belongs to the next one stays where it is.
fn receive_one(stream: &UnixStream) -> io::Result<(u8, Option<OwnedFd>)> {
    let mut tag = [0];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut ancillary = RecvAncillaryBuffer::new(&mut space);
    let flags = RecvFlags::DONTWAIT | RecvFlags::CMSG_CLOEXEC;
    let received = recvmsg(
        stream,
        &mut [IoSliceMut::new(&mut tag)],
        &mut ancillary,
        flags,
    )?;
    if received.bytes == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    let mut descriptor = None;
    for message in ancillary.drain() {
        if let RecvAncillaryMessage::ScmRights(mut descriptors) = message {
            descriptor = descriptors.next();
        }
    }
    Ok((tag[0], descriptor))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_listener_arrives_with_its_owner() {
        let (here, there) = UnixStream::pair().unwrap();
        let mut handed = InheritedListeners::default();
        let mut addresses = Vec::new();
        for is_managers in [true, false, false] {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let address = listener.local_addr().unwrap();
            handed.add(address, listener, is_managers);
            addresses.push(address);
        }
        let (sent, received) = tokio::join!(send(&here, &handed), receive(&there));
        sent.unwrap();
        let mut received = received.unwrap();
        assert_eq!(received.left(), addresses);
        received.retain_managed();
        assert_eq!(received.left(), addresses[..1]);
        // The other end goes away in the middle.
        drop(here);
        assert!(receive(&there).await.is_err());
    }
}
