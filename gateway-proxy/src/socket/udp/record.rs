//! A datagram in a flow's stream, and the clock by which its age is known.
//!
//! ```text
//!   | length: u16 | time in ms: u32 | 0 to 65 507 bytes |    a datagram
//!   |    0xffff   | time in ms: u32 |                        the sender's clock
//! ```
//!
//! A datagram's time is that of its arrival, by the clock of the gateway that receives the record.
//! The sender knows that clock only from records that took some time, so it always estimates it too
//! early: a datagram may seem older than it is, but not newer. Times of the sender's own clock
//! would not prove that, since the first record of a session may be the delayed one.

use crate::limits::UDP_CLOCK_WINDOW_MS;

/// No `Debug`: it has the bytes of a message.
pub struct Record<'a> {
    /// It wraps after 49 days.
    pub time_ms: u32,
    /// `None` where the record only reports the clock.
    pub datagram: Option<&'a [u8]>,
}

impl<'a> Record<'a> {
    /// The record at the beginning of these bytes, if they have all of it.
    pub fn first(bytes: &'a [u8]) -> Option<Self> {
        let (length, rest) = bytes.split_first_chunk::<2>()?;
        let (time_ms, rest) = rest.split_first_chunk::<4>()?;
        let datagram = match u16::from_be_bytes(*length) {
            CLOCK => None,
            length => Some(rest.get(..usize::from(length))?),
        };
        let time_ms = u32::from_be_bytes(*time_ms);
        Some(Self { time_ms, datagram })
    }

    pub fn header(&self) -> [u8; HEADER_BYTES] {
        let length = self.datagram.map_or(CLOCK, |bytes| bytes.len() as u16);
        let mut header = [0; HEADER_BYTES];
        header[..2].copy_from_slice(&length.to_be_bytes());
        header[2..].copy_from_slice(&self.time_ms.to_be_bytes());
        header
    }

    /// Its size in the stream.
    pub fn bytes(&self) -> usize {
        HEADER_BYTES + self.datagram.map_or(0, <[u8]>::len)
    }

    /// The age of a received datagram.
    pub(crate) fn age_ms(&self, now_ms: u64) -> u32 {
        let age_ms = (now_ms as u32).wrapping_sub(self.time_ms);
        // Rounding and drift can make it negative.
        age_ms.cast_signed().max(0).cast_unsigned()
    }
}

/// How far the other gateway's clock is ahead of ours, at least.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PeerClock {
    /// By the fastest record of this window and of the one before. Older ones do not count, since
    /// clocks drift.
    offsets_ms: [u32; 2],
    window_began_ms: u64,
}

impl PeerClock {
    /// What is known after a record of the peer's clock has arrived.
    pub(crate) fn after(known: Option<Self>, peer_ms: u32, now_ms: u64) -> Self {
        let offset_ms = peer_ms.wrapping_sub(now_ms as u32);
        let (offsets_ms, window_began_ms) = match known {
            None => ([offset_ms; 2], now_ms),
            Some(known) if now_ms >= known.window_began_ms + UDP_CLOCK_WINDOW_MS => {
                ([offset_ms, known.offsets_ms[0]], now_ms)
            }
            Some(known) => {
                let [current, former] = known.offsets_ms;
                ([larger(current, offset_ms), former], known.window_began_ms)
            }
        };
        Self {
            offsets_ms,
            window_began_ms,
        }
    }

    /// Converts a time of our clock.
    pub(crate) fn time_ms(&self, own_ms: u32) -> u32 {
        own_ms.wrapping_add(larger(self.offsets_ms[0], self.offsets_ms[1]))
    }
}

/// Reads whether a core wants a session to persist. It requests that by repeating its first record
/// of the clock, and withdraws it by repeating a later one. Older gateways ignore repetitions.
#[derive(Default)]
pub(crate) struct PersistenceSignal {
    /// The offset after the last record of the clock, and its time.
    last: Option<(u64, u32)>,
}

impl PersistenceSignal {
    /// Takes the record of the clock at this offset of the stream. `None` if it changes nothing.
    pub(crate) fn read(&mut self, offset: u64, time_ms: u32) -> Option<bool> {
        let record_bytes = HEADER_BYTES as u64;
        match self.last.replace((offset + record_bytes, time_ms)) {
            None => Some(false),
            Some(last) => (last == (offset, time_ms)).then_some(offset == record_bytes),
        }
    }
}

/// Of two numbers that wrap.
fn larger(one: u32, other: u32) -> u32 {
    if one.wrapping_sub(other).cast_signed() > 0 {
        one
    } else {
        other
    }
}

pub const HEADER_BYTES: usize = 6;

const CLOCK: u16 = u16::MAX;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_read_only_when_it_is_whole() {
        for datagram in [None, Some(&[][..]), Some(&[7; 65_507][..])] {
            let written = Record {
                time_ms: 0x0102_0304,
                datagram,
            };
            let stream = [&written.header()[..], datagram.unwrap_or_default(), b"next"].concat();
            let read = Record::first(&stream).unwrap();
            assert!(read.datagram == datagram && read.time_ms == 0x0102_0304);
            assert_eq!(&stream[read.bytes()..], b"next");
            assert!(Record::first(&stream[..read.bytes() - 1]).is_none());
        }
    }

    #[test]
    fn only_the_repetition_of_the_first_clock_requests_persistence() {
        let read = |clocks: &[(u64, u32)]| {
            let mut signal = PersistenceSignal::default();
            clocks.iter().fold(None, |known, &(offset, time_ms)| {
                signal.read(offset, time_ms).or(known)
            })
        };
        assert_eq!(read(&[(0, 7), (6, 9)]), Some(false));
        assert_eq!(read(&[(0, 7), (6, 7), (12, 9), (40, 9)]), Some(true));
        assert_eq!(read(&[(0, 7), (6, 7), (12, 9), (18, 9)]), Some(false));
    }

    /// The age that a receiver finds, given records of its clock as pairs of when they were sent
    /// and how long they took. All times are the sender's, and the receiver's clock wraps early.
    fn age_ms(clocks: &[(u64, u64)], arrived_ms: u32, delivered_ms: u64) -> u32 {
        let ahead_ms = u64::from(u32::MAX) - 1_500;
        let clock = clocks.iter().fold(None, |known, &(sent_ms, took_ms)| {
            let peer_ms = (sent_ms + ahead_ms) as u32;
            Some(PeerClock::after(known, peer_ms, sent_ms + took_ms))
        });
        let record = Record {
            time_ms: clock.unwrap().time_ms(arrived_ms),
            datagram: None,
        };
        record.age_ms(delivered_ms + ahead_ms)
    }

    #[test]
    fn a_datagram_never_seems_newer_than_it_is() {
        // The first one of a session, delayed in the tunnel.
        assert_eq!(age_ms(&[(1_000, 0)], 1_000, 6_000), 5_000);
        // It arrived before there was a tunnel.
        assert_eq!(age_ms(&[(6_000, 2)], 1_000, 6_004), 5_006);
        // A slow record of the clock counts only until there is a faster one.
        assert_eq!(age_ms(&[(1_000, 900)], 3_000, 3_001), 901);
        assert_eq!(age_ms(&[(1_000, 900), (2_000, 1)], 3_000, 3_001), 2);
        assert_eq!(age_ms(&[(1_000, 1), (2_000, 900)], 3_000, 3_001), 2);
        // A fast one counts for two windows.
        let clocks = [(1_000, 1), (40_000, 9), (80_000, 9)];
        assert_eq!(age_ms(&clocks[..2], 90_000, 90_000), 1);
        assert_eq!(age_ms(&clocks, 90_000, 90_000), 9);
    }
}
