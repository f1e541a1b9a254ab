"""Sends frames of many kinds through a box in both directions, and prints those that arrive.

The interfaces `device` and `wall` are the far ends of its cables. A line has the direction, the
peer, the kind of packet, its ports, and the form of its headers.
"""
import ipaddress
import itertools
import os
import re
import socket
import struct
from collections.abc import Iterator

PEERS = ["10.3.0.7", "10.3.0.8", "10.3.1.7", "10.1.0.4", "fd00:3::7", "fd00:3::8", "fd00:4::7"]
PORTS = [2574, 2575, 2576, 2580, 2581]
DHCP = {4: (68, 67), 6: (546, 547)}
ICMP_TYPES = {4: [0, 3, 8, 11], 6: [1, 2, 128, 129, 135]}
FORMS = ["plain", "tagged", "options", "fragment"]


def transports(version: int) -> Iterator[tuple[str, int, bytes]]:
    pairs = [(40000, port) for port in PORTS] + [DHCP[version]]
    for source, destination in pairs + [pair[::-1] for pair in pairs]:
        ports = struct.pack("!HH", source, destination)
        yield f"udp {source}>{destination}", 17, ports + struct.pack("!HH", 72, 0)
        for name, flags in [("syn", 0x02), ("ack", 0x10)]:
            header = ports + struct.pack("!IIBBHHH", 1, 1, 0x50, flags, 512, 0, 0)
            yield f"{name} {source}>{destination}", 6, header

    for kind in ICMP_TYPES[version]:
        yield f"icmp {kind}", 1 if version == 4 else 58, bytes([kind]) + bytes(7)
    yield "gre -", 47, bytes(4)


def ipv4(addresses: bytes, protocol: int, body: bytes, form: str) -> bytes:
    options = bytes([1] * 4) if form == "options" else b""
    length = 20 + len(options)
    offset = 100 if form == "fragment" else 0
    start = struct.pack("!BxHHHBB", 0x40 + length // 4, length + len(body), 1, offset, 64, protocol)

    checksum = 0xFFFF - int.from_bytes(start + addresses + options, "big") % 0xFFFF
    return b"\x08\x00" + start + struct.pack("!H", checksum) + addresses + options + body


def ipv6(addresses: bytes, protocol: int, body: bytes, form: str) -> bytes:
    if form == "options":
        protocol, body = 60, bytes([protocol, 0, 1, 4, 0, 0, 0, 0]) + body
    if form == "fragment":
        protocol, body = 44, struct.pack("!BxHI", protocol, 800, 1) + body
    return b"\x86\xdd" + struct.pack("!IHBB", 6 << 28, len(body), protocol, 64) + addresses + body


def frames(direction: str) -> Iterator[bytes]:
    for peer, form in itertools.product(map(ipaddress.ip_address, PEERS), FORMS):
        device = ipaddress.ip_address("10.1.0.64" if peer.version == 4 else "fd00:1::64")
        source, destination = (device, peer) if direction == "out" else (peer, device)
        packet = ipv4 if peer.version == 4 else ipv6
        tag = b"\x81\x00\x00\x07" if form == "tagged" else b""

        for name, protocol, header in transports(peer.version):
            label = f"[{direction} {peer} {name} {form}]".encode().ljust(64)
            yield tag + packet(source.packed + destination.packed, protocol, header + label, form)

    for name, ether_type in [("eapol", 0x888E), ("other", 0x88B5), ("arp", 0x0806)]:
        yield struct.pack("!H28x", ether_type) + f"[{direction} - {name} - plain]".encode()


def open_link(name: str) -> socket.socket:
    all_protocols, force_receive_buffer = 3, 33
    link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    link.setsockopt(socket.SOL_SOCKET, force_receive_buffer, 1 << 24)
    link.bind((name, all_protocols))
    link.settimeout(60)
    return link


def exchange(direction: str, start: str, end: str) -> None:
    with open_link(start) as sender, open_link(end) as receiver:
        # No host has this address, so the bridge sends each frame to its other port.
        addresses = bytes.fromhex("020000000001") + sender.getsockname()[4]
        batches = frames(direction)
        # Every port passes ARP.
        last = struct.pack("!H28x", 0x0806) + b"end of batch"

        # In batches that fit into the kernel's queue.
        while batch := list(itertools.islice(batches, 100)):
            for frame in [*batch, last]:
                sender.send(addresses + frame)

            while not (frame := receiver.recv(2048)).endswith(last):
                label = re.search(rb"\[((?:in|out) [ -~]+)\]", frame)
                if label and frame.startswith(addresses):
                    print(label[1].decode())


# Frames keep their order on one processor.
os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
exchange("out", "device", "wall")
exchange("in", "wall", "device")
