//! Receives the segments that a rule of nftables logs to a group (`nfnetlink_log`).

use std::io;
use std::os::fd::OwnedFd;

use rustix::io::{Errno, read, write};
use rustix::net::{AddressFamily, SocketFlags, SocketType, netlink, socket_with};

use super::segment::{Segment, field};

pub(super) struct PacketLog(OwnedFd);

pub(super) struct Logged {
    pub(super) segment: Segment,
    /// Whether it has a mark, as what a route takes does.
    pub(super) is_marked: bool,
}

impl PacketLog {
    /// Fails if another process has the group.
    pub(super) fn bind(group: u16) -> io::Result<Self> {
        let socket = socket_with(
            AddressFamily::NETLINK,
            SocketType::RAW,
            SocketFlags::CLOEXEC,
            Some(netlink::NETFILTER),
        )?;
        write(&socket, &bind_request(group))?;

        let mut answer = [0; MESSAGE_BYTES_MAX];
        read(&socket, &mut answer)?;

        // A packet may come before the acknowledgement, whose error code is 0.
        let code = field(&answer, NETLINK_HEADER_BYTES).map_or(0, i32::from_ne_bytes);
        if message_type(&answer) == Some(NLMSG_ERROR) && code != 0 {
            return Err(io::Error::from_raw_os_error(-code));
        }
        Ok(Self(socket))
    }

    /// Waits for the next segment. The rule needs `queue-threshold 1`, so that each comes alone.
    pub(super) fn receive(&self) -> io::Result<Logged> {
        let mut message = [0; MESSAGE_BYTES_MAX];

        loop {
            let length = match read(&self.0, &mut message) {
                // After an overflow, the socket still works.
                Err(Errno::INTR | Errno::NOBUFS) => continue,
                result => result?,
            };
            if let Some(logged) = message.get(..length).and_then(parse) {
                return Ok(logged);
            }
        }
    }
}

fn bind_request(group: u16) -> Vec<u8> {
    let sequence_and_port = [0; 8];
    let family_and_version = [0; 2];
    let attribute_bytes = 5_u16;

    let rest = [
        NFULNL_MSG_CONFIG.to_ne_bytes().as_slice(),
        &NLM_F_REQUEST_AND_ACK.to_ne_bytes(),
        &sequence_and_port,
        &family_and_version,
        &group.to_be_bytes(),
        &attribute_bytes.to_ne_bytes(),
        &NFULA_CFG_CMD.to_ne_bytes(),
        &[NFULNL_CFG_CMD_BIND, 0, 0, 0],
    ]
    .concat();

    let length = (size_of::<u32>() + rest.len()) as u32;
    [length.to_ne_bytes().as_slice(), &rest].concat()
}

fn parse(message: &[u8]) -> Option<Logged> {
    if message_type(message)? != NFULNL_MSG_PACKET {
        return None;
    }
    let attributes = message.get(NETLINK_HEADER_BYTES + NETFILTER_HEADER_BYTES..)?;
    let ethernet = attribute(attributes, NFULA_HWHEADER)?;
    let packet = attribute(attributes, NFULA_PAYLOAD)?;

    Some(Logged {
        segment: Segment::parse(ethernet, packet)?,
        is_marked: attribute(attributes, NFULA_MARK).is_some(),
    })
}

fn message_type(message: &[u8]) -> Option<u16> {
    field(message, 4).map(u16::from_ne_bytes)
}

/// Each attribute has its whole length, its type, its value, and padding.
fn attribute(mut attributes: &[u8], kind: u16) -> Option<&[u8]> {
    loop {
        let length = usize::from(u16::from_ne_bytes(field(attributes, 0)?));
        let value = attributes.get(4..length)?;
        if u16::from_ne_bytes(field(attributes, 2)?) == kind {
            return Some(value);
        }
        attributes = attributes.get(length.next_multiple_of(4)..)?;
    }
}

const MESSAGE_BYTES_MAX: usize = 1024;
const NETLINK_HEADER_BYTES: usize = 16;
const NETFILTER_HEADER_BYTES: usize = 4;

// From linux/netlink.h and linux/netfilter/nfnetlink_log.h. Message types include their subsystem.
const NLMSG_ERROR: u16 = 2;
const NLM_F_REQUEST_AND_ACK: u16 = 5;
const NFULNL_MSG_PACKET: u16 = 0x400;
const NFULNL_MSG_CONFIG: u16 = 0x401;
const NFULNL_CFG_CMD_BIND: u8 = 1;
const NFULA_CFG_CMD: u16 = 1;
const NFULA_MARK: u16 = 2;
const NFULA_PAYLOAD: u16 = 9;
const NFULA_HWHEADER: u16 = 16;
