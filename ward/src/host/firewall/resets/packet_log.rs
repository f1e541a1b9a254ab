//! Receives the segments that a rule of nftables logs to a group (`nfnetlink_log`).

use std::io;

use rustix::io::Errno;

use super::segment::Segment;
use crate::host::firewall::netlink::message::{Message, attribute};
use crate::host::firewall::netlink::nftables::HEADER_BYTES;
use crate::host::firewall::netlink::socket::Socket;

pub(super) struct PacketLog(Socket);

pub(super) struct Logged {
    pub(super) segment: Segment,
    /// Whether it has a mark, as what a route takes does.
    pub(super) is_marked: bool,
}

impl PacketLog {
    /// Fails if another process has the group.
    pub(super) fn bind(group: u16) -> io::Result<Self> {
        let family_and_version = [0; 2];
        let mut request = [family_and_version, group.to_be_bytes()].concat();
        request.extend(attribute(NFULA_CFG_CMD, &[NFULNL_CFG_CMD_BIND]));

        let mut socket = Socket::netfilter()?;
        socket.execute(NFULNL_MSG_CONFIG, &request)?;
        Ok(Self(socket))
    }

    /// Waits for the next segment. The rule needs `queue-threshold 1`, so that each comes alone.
    pub(super) fn receive(&mut self) -> io::Result<Logged> {
        loop {
            let mut messages = match self.0.receive() {
                Err(Errno::NOBUFS) => continue,
                result => result?,
            };
            if let Some(logged) = messages.find_map(parse) {
                return Ok(logged);
            }
        }
    }
}

fn parse(message: Message<'_>) -> Option<Logged> {
    if message.kind != NFULNL_MSG_PACKET {
        return None;
    }
    let attributes = message.attributes(HEADER_BYTES);
    let ethernet = attributes.get(NFULA_HWHEADER)?;
    let packet = attributes.get(NFULA_PAYLOAD)?;

    Some(Logged {
        segment: Segment::parse(ethernet, packet)?,
        is_marked: attributes.get(NFULA_MARK).is_some(),
    })
}

// From linux/netfilter/nfnetlink_log.h. Message types include their subsystem.
const NFULNL_MSG_PACKET: u16 = 0x400;
const NFULNL_MSG_CONFIG: u16 = 0x401;
const NFULNL_CFG_CMD_BIND: u8 = 1;
const NFULA_CFG_CMD: u16 = 1;
const NFULA_MARK: u16 = 2;
const NFULA_PAYLOAD: u16 = 9;
const NFULA_HWHEADER: u16 = 16;
