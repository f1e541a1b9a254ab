//! MAC addresses from the kernel's neighbour table of IPv4. That of IPv6 needs a netlink socket,
//! which the gateway's systemd unit does not permit.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, Read};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::limits::{NEIGHBOUR_TABLE_AGE_MAX, NEIGHBOUR_TABLE_BYTES_MAX};

/// The table, read when it is needed.
#[derive(Default)]
pub(super) struct Neighbours {
    macs: HashMap<IpAddr, String>,
    read_at: Option<Instant>,
}

impl Neighbours {
    /// The MAC address of a host on a network of this gateway, in lower case with colons. The table
    /// is read once for each `now`.
    pub(super) fn current_mac(&mut self, ip: IpAddr, now: Instant) -> Option<&str> {
        self.mac(ip, now, Duration::ZERO)
    }

    /// The same from a table that may be a few seconds old, for an address that is known.
    pub(super) fn recent_mac(&mut self, ip: IpAddr, now: Instant) -> Option<&str> {
        self.mac(ip, now, NEIGHBOUR_TABLE_AGE_MAX)
    }

    fn mac(&mut self, ip: IpAddr, now: Instant, age_max: Duration) -> Option<&str> {
        if ip.is_loopback() || ip.is_ipv6() {
            return None;
        }
        if self.read_at.is_none_or(|read_at| read_at + age_max < now) {
            // Without the table there are no MAC addresses.
            let table = read_table().unwrap_or_default();
            self.macs = table.lines().filter_map(entry).collect();
            self.read_at = Some(now);
        }
        self.macs.get(&ip).map(String::as_str)
    }
}

fn read_table() -> io::Result<String> {
    io::read_to_string(File::open("/proc/self/net/arp")?.take(NEIGHBOUR_TABLE_BYTES_MAX))
}

/// A complete entry of an Ethernet neighbour.
fn entry(line: &str) -> Option<(IpAddr, String)> {
    let mut columns = line.split_ascii_whitespace();
    let [ip, hardware, flags, mac] = [(); 4].map(|()| columns.next());
    let flags = u32::from_str_radix(flags?.strip_prefix("0x")?, 16).ok()?;
    let mac = mac.filter(|_| hardware == Some("0x1") && flags & COMPLETE != 0)?;
    Some((ip?.parse().ok()?, mac.to_owned()))
}

/// `ATF_COM`
const COMPLETE: u32 = 0x2;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_entries_count() {
        let table = "IP address  HW type  Flags  HW address  Mask  Device\n\
            10.7.0.9  0x1  0x2  00:a0:37:07:76:96  *  eth0\n\
            10.7.0.8  0x1  0x0  00:00:00:00:00:00  *  eth0\n";
        let found: Vec<_> = table.lines().filter_map(entry).collect();
        let expected = (IpAddr::from([10, 7, 0, 9]), "00:a0:37:07:76:96".to_owned());
        assert_eq!(found, [expected]);
    }
}
