//! Passes on to a core what its guard table has dropped.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use gateway_proxy::firewall::{DroppedAnswer, DroppedAnswers};

use super::answers::IPPROTO_UDP;
use crate::host::firewall::netlink::nftables::{Element, counted_elements, counters};
use crate::host::firewall::status_file::StatusFile;

pub(crate) struct DropRecorder {
    file: StatusFile,
    /// What the file has.
    packets: u64,
}

impl DropRecorder {
    pub(crate) fn new(state_dir: &Path) -> Self {
        Self {
            file: StatusFile::in_memory(DroppedAnswers::path(state_dir)),
            packets: DroppedAnswers::load(state_dir).map_or(0, |dropped| dropped.packets),
        }
    }

    /// Writes the file if the table's count has changed.
    pub(crate) fn record(&mut self, table: &str) -> io::Result<()> {
        let packets = counters(table)?.values().sum();
        if packets == self.packets {
            return Ok(());
        }

        let dropped = DroppedAnswers {
            boot_id: sys::clock::boot_id(),
            read_s: sys::clock::boottime().as_secs(),
            packets,
            recent: counted_elements(table)?.iter().filter_map(answer).collect(),
        };
        self.file.write(&serde_json::to_vec(&dropped)?)?;
        self.packets = packets;
        Ok(())
    }
}

fn answer(element: &Element) -> Option<DroppedAnswer> {
    parse::<16>(element).or_else(|| parse::<4>(element))
}

/// Reads the key of a flow whose addresses have so many bytes.
fn parse<const BYTES: usize>(element: &Element) -> Option<DroppedAnswer>
where
    IpAddr: From<[u8; BYTES]>,
{
    let (server, rest) = element.key.split_first_chunk::<BYTES>()?;
    let ([transport, ..], rest) = rest.split_first_chunk::<4>()?;
    let (device, ports) = rest.split_first_chunk::<BYTES>()?;
    let port = |at: usize| Some(u16::from_be_bytes(*ports.get(at..)?.first_chunk()?));

    Some(DroppedAnswer {
        is_udp: *transport == IPPROTO_UDP,
        server: SocketAddr::new(IpAddr::from(*server), port(0)?),
        device: SocketAddr::new(IpAddr::from(*device), port(4)?),
        packets: element.packets,
    })
}
