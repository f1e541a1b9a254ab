//! Whose a connection on loopback is: its inode, found among a process's open files in `/proc`.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};

use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, SocketType, netlink};
use rustix::process::Pid;

/// Whether the connections of this process can be identified: only root can do that for a process
/// that hardens itself, as Ward's do.
pub fn can_see_sockets(process: Pid) -> bool {
    fs::read_dir(open_files(process)).is_ok()
}

/// The index of the process that has the connection from `peer` to `here`.
pub fn owner(
    processes: impl Iterator<Item = Pid>,
    peer: SocketAddr,
    here: SocketAddr,
) -> Option<usize> {
    let mut processes = processes.peekable();
    processes.peek()?;
    let name = format!("socket:[{}]", inode(peer.port(), here.port())?);
    processes.into_iter().position(|process| {
        let files = fs::read_dir(open_files(process)).into_iter().flatten();
        let mut links = files
            .flatten()
            .filter_map(|file| fs::read_link(file.path()).ok());
        links.any(|link| link.as_os_str() == name.as_str())
    })
}

fn open_files(process: Pid) -> String {
    format!("/proc/{}/fd", process.as_raw_nonzero())
}

/// The inode of the connection between two ports of loopback, at the end with port `local`.
///
/// The kernel looks up this one connection (sock_diag(7)): `/proc/net/tcp` lists all of the
/// machine, which takes milliseconds for each connection that a cluster opens.
fn inode(local: u16, remote: u16) -> Option<u32> {
    let kernel = net::socket(
        AddressFamily::NETLINK,
        SocketType::RAW,
        Some(netlink::SOCK_DIAG),
    );
    let kernel = kernel.expect("Linux has netlink");
    net::send(&kernel, &request(local, remote), SendFlags::empty()).expect("it is short");
    let mut answer = [0; 256];
    let (length, _) = net::recv(&kernel, &mut answer, RecvFlags::empty()).expect("it is answered");
    let kind = answer.get(4..6)? == SOCK_DIAG_BY_FAMILY.to_ne_bytes();
    let inode = answer[..length].get(INODE)?.first_chunk()?;
    kind.then_some(u32::from_ne_bytes(*inode))
}

/// `struct nlmsghdr`, then `struct inet_diag_req_v2`, of one IPv4 connection in any state.
fn request(local: u16, remote: u16) -> Vec<u8> {
    let loopback = |bytes: &mut Vec<u8>| {
        bytes.extend(Ipv4Addr::LOCALHOST.octets());
        bytes.extend([0; 12]);
    };
    let mut bytes = Vec::with_capacity(REQUEST_BYTES);
    bytes.extend((REQUEST_BYTES as u32).to_ne_bytes());
    bytes.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    bytes.extend(NLM_F_REQUEST.to_ne_bytes());
    bytes.extend([0; 8]);
    bytes.extend([AddressFamily::INET.as_raw() as u8, IPPROTO_TCP, 0, 0]);
    bytes.extend(u32::MAX.to_ne_bytes());
    bytes.extend(local.to_be_bytes());
    bytes.extend(remote.to_be_bytes());
    loopback(&mut bytes);
    loopback(&mut bytes);
    bytes.extend([0; 4]);
    // Whatever its cookie is.
    bytes.extend([0xff; 8]);
    bytes
}

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const IPPROTO_TCP: u8 = 6;
const REQUEST_BYTES: usize = 16 + 56;

/// Where an answer has the inode: last in `struct inet_diag_msg`.
const INODE: std::ops::Range<usize> = 16 + 68..16 + 72;
