//! The headers of a TCP segment in an Ethernet frame. What is written here never has a payload.

use std::net::{IpAddr, SocketAddr};

use crate::host::firewall::netlink::message::field;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Segment {
    pub(super) from: Endpoint,
    pub(super) to: Endpoint,
    pub(super) sequence: u32,
    pub(super) acknowledgement: u32,
    pub(super) flags: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Endpoint {
    /// Of the host, or of the router before it.
    pub(super) mac: [u8; 6],
    pub(super) address: SocketAddr,
}

impl Segment {
    /// `None` if it is cut short, is not TCP, or has extension headers of IPv6.
    pub(super) fn parse(ethernet: &[u8], packet: &[u8]) -> Option<Self> {
        let first = *packet.first()?;
        let (source, destination, tcp) = match first >> 4 {
            4 if packet.get(9) == Some(&TCP) => (
                IpAddr::from(field::<4>(packet, 12)?),
                IpAddr::from(field::<4>(packet, 16)?),
                packet.get(usize::from(first & 0xf) * 4..)?,
            ),
            6 if packet.get(6) == Some(&TCP) => (
                IpAddr::from(field::<16>(packet, 8)?),
                IpAddr::from(field::<16>(packet, 24)?),
                packet.get(40..)?,
            ),
            _ => return None,
        };

        Some(Self {
            from: Endpoint {
                mac: field(ethernet, 6)?,
                address: SocketAddr::new(source, u16::from_be_bytes(field(tcp, 0)?)),
            },
            to: Endpoint {
                mac: field(ethernet, 0)?,
                address: SocketAddr::new(destination, u16::from_be_bytes(field(tcp, 2)?)),
            },
            sequence: u32::from_be_bytes(field(tcp, 4)?),
            acknowledgement: u32::from_be_bytes(field(tcp, 8)?),
            flags: *tcp.get(13)?,
        })
    }

    /// The resets for a receiver that has not got this segment. It accepts only the exact sequence
    /// number (RFC 5961, 3.2), and that of a keepalive is one too low.
    pub(super) fn resets_for_receiver(self) -> [Self; 2] {
        [0, 1].map(|offset| Self {
            sequence: self.sequence.wrapping_add(offset),
            flags: RST | (self.flags & ACK),
            ..self
        })
    }

    /// The answer of a host that does not know the connection (RFC 9293, 3.10.7.1).
    pub(super) fn reset_for_sender(self) -> Self {
        Self {
            from: self.to,
            to: self.from,
            sequence: self.acknowledgement,
            acknowledgement: 0,
            flags: RST,
        }
    }

    pub(super) fn frame(self) -> Vec<u8> {
        let addresses = [self.from, self.to]
            .map(|end| octets(end.address.ip()))
            .concat();
        let mut frame = [self.to.mac, self.from.mac].concat();

        if self.to.address.is_ipv4() {
            // 40 bytes in all, not to be fragmented.
            let header = [0x45, 0, 0, 40, 0, 0, 0x40, 0, HOP_LIMIT, TCP];
            frame.extend(ETHERTYPE_IPV4);
            frame.extend(header);
            frame.extend(checksum(&[&header, &addresses]));
        } else {
            frame.extend(ETHERTYPE_IPV6);
            frame.extend([0x60, 0, 0, 0, 0, TCP_HEADER_BYTES, TCP, HOP_LIMIT]);
        }
        frame.extend(&addresses);
        frame.extend(self.tcp_header(&addresses));

        frame
    }

    fn tcp_header(self, addresses: &[u8]) -> Vec<u8> {
        let data_offset = (TCP_HEADER_BYTES / 4) << 4;
        let window = [0, 0];
        let urgent_pointer = [0, 0];

        let mut header = Vec::new();
        header.extend(self.from.address.port().to_be_bytes());
        header.extend(self.to.address.port().to_be_bytes());
        header.extend(self.sequence.to_be_bytes());
        header.extend(self.acknowledgement.to_be_bytes());
        header.extend([data_offset, self.flags]);
        header.extend(window);

        // The pseudo-headers of both families have this sum.
        let sum = checksum(&[addresses, &[0, TCP, 0, TCP_HEADER_BYTES], &header]);
        header.extend(sum);
        header.extend(urgent_pointer);

        header
    }
}

fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().into(),
        IpAddr::V6(address) => address.octets().into(),
    }
}

/// RFC 1071, for parts of even lengths.
fn checksum(parts: &[&[u8]]) -> [u8; 2] {
    let mut sum = 0_u16;
    for pair in parts.iter().flat_map(|part| part.as_chunks::<2>().0) {
        let (low, has_overflowed) = sum.overflowing_add(u16::from_be_bytes(*pair));
        sum = low + u16::from(has_overflowed);
    }
    (!sum).to_be_bytes()
}

pub(super) const ACK: u8 = 0x10;
const RST: u8 = 0x04;
const TCP: u8 = 6;
const TCP_HEADER_BYTES: u8 = 20;
const HOP_LIMIT: u8 = 64;
const ETHERTYPE_IPV4: [u8; 2] = [0x08, 0x00];
const ETHERTYPE_IPV6: [u8; 2] = [0x86, 0xdd];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_is_that_of_the_example_in_rfc_1071() {
        let bytes = [0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7];
        assert_eq!(checksum(&[&bytes]), [!0xdd, !0xf2]);
    }

    #[test]
    fn a_segment_is_read_as_written_unless_it_ends_before_its_flags() {
        for [from, to] in [
            ["10.1.0.64:40000", "10.3.0.7:2575"],
            ["[fd00::64]:9", "[fd00::7]:104"],
        ] {
            let segment = Segment {
                from: Endpoint {
                    mac: [2; 6],
                    address: from.parse().unwrap(),
                },
                to: Endpoint {
                    mac: [4; 6],
                    address: to.parse().unwrap(),
                },
                sequence: u32::MAX,
                acknowledgement: 7,
                flags: ACK,
            };
            let frame = segment.frame();
            let (ethernet, packet) = frame.split_at(14);

            assert_eq!(Segment::parse(ethernet, packet), Some(segment));
            for length in 0..packet.len() - 6 {
                assert_eq!(Segment::parse(ethernet, &packet[..length]), None);
            }
            assert_eq!(
                segment.resets_for_receiver().map(|it| it.sequence),
                [u32::MAX, 0]
            );
        }
    }
}
