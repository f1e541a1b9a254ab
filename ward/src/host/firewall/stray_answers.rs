//! Passes on to a gateway the answers that a table has counted outside its flows.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use gateway_proxy::firewall::{StrayAnswer, StrayAnswers};

use super::netlink::nftables::{Element, counted_elements, counters};
use super::router::IPPROTO_UDP;
use super::status_file::StatusFile;

pub(crate) struct AnswerRecorder {
    file: StatusFile,
    /// What the file has.
    packets: u64,
}

impl AnswerRecorder {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self {
            packets: StrayAnswers::load(&path).map_or(0, |answers| answers.packets),
            file: StatusFile::in_memory(path),
        }
    }

    /// Writes the file if the table's count has changed.
    pub(crate) fn record(&mut self, table: &str) -> io::Result<()> {
        let packets = counters(table)?.values().sum();
        if packets == self.packets {
            return Ok(());
        }

        let answers = StrayAnswers {
            boot_id: sys::clock::boot_id(),
            read_s: sys::clock::boottime().as_secs(),
            packets,
            recent: counted_elements(table)?.iter().filter_map(answer).collect(),
        };
        self.file.write(&serde_json::to_vec(&answers)?)?;
        self.packets = packets;
        Ok(())
    }
}

fn answer(element: &Element) -> Option<StrayAnswer> {
    parse::<16>(element).or_else(|| parse::<4>(element))
}

/// Reads the key of a flow whose addresses have so many bytes.
fn parse<const BYTES: usize>(element: &Element) -> Option<StrayAnswer>
where
    IpAddr: From<[u8; BYTES]>,
{
    let (server, rest) = element.key.split_first_chunk::<BYTES>()?;
    let ([transport, ..], rest) = rest.split_first_chunk::<4>()?;
    let (device, ports) = rest.split_first_chunk::<BYTES>()?;
    let port = |at: usize| Some(u16::from_be_bytes(*ports.get(at..)?.first_chunk()?));

    Some(StrayAnswer {
        is_udp: *transport == IPPROTO_UDP,
        server: SocketAddr::new(IpAddr::from(*server), port(0)?),
        device: SocketAddr::new(IpAddr::from(*device), port(4)?),
        packets: element.packets,
    })
}
