#!/usr/bin/env python3
"""Makes the frozen vectors of segment format 2 from docs/reference/formats.md, and prints them as
they are in vectors/segment.json. All that is random in a real segment is fixed here, so this code
must never encrypt real data.
"""

import hashlib
import json
import struct
import zlib

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

import ward_formats as formats


def counted(first, count):
    """Bytes that are easy to make in any language."""
    return bytes((first + n) % 256 for n in range(count))


DATA_KEY = counted(0x00, 32)
DATA_KEY_ID = counted(0x30, 16)
SEGMENT_ID = counted(0x50, 16)
FLOW = counted(0xF0, 16)
BEGUN_MS = 1_700_000_000_000
LAST_MS = BEGUN_MS + 900
DEVICE = "mon-1"
WRAP_CONTEXT = {"ward:dk": DATA_KEY_ID.hex(), "ward:device": DEVICE, "ward:kind": "object"}

# What `b3sum` prints for the second segment: Python has no BLAKE3.
BLAKE3_ROOT = "f9912f9e206c8df493b464a67287d20c51a61798cb4aa127c69f9229cc1df979"


def with_checksum(data):
    return data + struct.pack(">I", zlib.crc32(data))


def prefixed(data):
    return struct.pack(">H", len(data)) + data


def context_of(direction):
    return WRAP_CONTEXT | {"ward:direction": direction, "ward:protocol": "hl7"}


class Segment:
    """A segment of one device and flow, and what its index needs."""

    def __init__(self, root_hash):
        self.data = b"WSEG" + struct.pack(">BBxx16sQ", 2, root_hash, SEGMENT_ID, BEGUN_MS)
        self.runs = {}
        self.records = []
        self.ids = []
        self.outline = []
        self.sealed_sizes = []
        self.fragment_bytes = 0

    def offset(self):
        return struct.pack(">Q", len(self.data))

    def entry(self, kind, subject, body, flags=0, outlined=None):
        header = struct.pack(">BBxxI16s", kind, flags, len(body), subject)
        outlined = outlined or body
        length = struct.pack(">I", len(outlined))
        self.outline.append((kind, self.offset() + header + length + outlined))
        self.data += with_checksum(header + body)

    def run(self, slot, first_byte, direction):
        run_id = counted(first_byte, 12) + bytes(4)
        salt = counted(first_byte + 0x10, 24)
        context = formats.encode_context(context_of(direction))
        info = formats.RUN_NAME + salt + run_id + DATA_KEY_ID + context
        key, _, commitment = formats.derive(DATA_KEY, info)
        self.runs[slot] = run_id, key
        self.ids.append(run_id + self.offset())
        body = struct.pack(">H", slot) + DATA_KEY_ID + salt + commitment + context
        self.entry(formats.RUN, run_id, body)

    def record(self, slot, number, offset, plain, complete=True):
        run_id, key = self.runs[slot]
        at_ms = BEGUN_MS + 100 * len(self.records)
        fields = formats.RECORD, complete, len(plain), slot, number, FLOW, offset
        header = struct.pack(">BBHHI16sQ", *fields) + at_ms.to_bytes(6)
        nonce = (int.from_bytes(counted(number, 12)) ^ at_ms).to_bytes(12)
        sealed = nonce + AESGCM(key).encrypt(nonce, plain, header)
        self.outline.append((formats.RECORD, self.offset() + header))
        self.sealed_sizes.append(len(sealed))
        self.data += with_checksum(header + sealed)
        self.records.append(
            {
                "object_id": (run_id[:12] + number.to_bytes(4)).hex(),
                "flow": FLOW.hex(),
                "offset": offset,
                "at_ms": at_ms,
                "complete": complete,
                "plaintext": plain.hex(),
            }
        )

    def gap(self, first, end):
        fields = struct.pack(">B6QI", 1, BEGUN_MS, LAST_MS - 1, first, end, 0, 0, 0)
        self.entry(formats.GAP, FLOW, fields + prefixed(DEVICE.encode()))

    def whole_object(self, offset, plain):
        object_id = counted(0x20, 16)
        context = context_of("to-service") | {"ward:flow": FLOW.hex(), "ward:offset": str(offset)}
        context["ward:time"] = "2023-11-14T22:13:20.899Z"
        prologue = formats.make_prologue(object_id, DATA_KEY_ID, context)
        sealed = formats.seal_object(DATA_KEY, counted(0x40, 24), prologue, plain)
        trailer = struct.pack(">QQB", len(plain), LAST_MS - 1, 1)
        self.ids.append(object_id + self.offset())
        self.sealed_sizes.append(len(sealed))

        start = len(self.data)
        flags = formats.FIRST | formats.LAST
        self.entry(formats.FRAGMENT, object_id, sealed + trailer, flags, prologue + trailer)
        self.fragment_bytes += len(self.data) - start

    def mark(self):
        self.data += with_checksum(bytes([formats.SHORT_MARK]) + LAST_MS.to_bytes(6))

    def index(self, root):
        summary = struct.pack(">16s3Q32sI", SEGMENT_ID, len(self.data), BEGUN_MS, LAST_MS, root, 1)
        summary += prefixed(DEVICE.encode())
        summary += struct.pack(">QQI", len(self.sealed_sizes), sum(self.sealed_sizes), 0)
        is_full = 2 * self.fragment_bytes >= len(self.data)
        outline = b"".join(part for kind, part in self.outline if is_full or kind == formats.GAP)
        lengths = struct.pack(">IIQ", len(summary), len(self.ids), len(outline))
        front = b"WIDX" + bytes([2, is_full, 0, 0]) + lengths + summary
        return with_checksum(front) + with_checksum(b"".join(sorted(self.ids)) + outline)

    def vector(self, comment, root):
        return {
            "comment": comment,
            "data_key_id": DATA_KEY_ID.hex(),
            "data_key": DATA_KEY.hex(),
            "segment": self.data.hex(),
            "root": root,
            "side_car": side_car().hex(),
            "index": self.index(bytes.fromhex(root)).hex(),
            "records": self.records,
        }


def side_car():
    """Its blob is a placeholder, since only the KMS reads that."""
    prefix = b"WKEY\x02\0\0\0" + SEGMENT_ID
    key = DATA_KEY_ID + prefixed(counted(0, 136)) + prefixed(formats.encode_context(WRAP_CONTEXT))
    return prefix + struct.pack(">II", 1, zlib.crc32(prefix + key)) + key


def messages(root_hash):
    """Two runs, with a skipped number, an empty and an incomplete record, and then a gap."""
    segment = Segment(root_hash)
    segment.run(0, 0xA0, "to-service")
    segment.record(0, 1, 0, b"\x0bMSH|^~\\&|MONITOR\r\x1c\r")
    segment.run(258, 0x60, "to-device")
    segment.record(258, 1, 0, b"\x0bMSH|^~\\&|LAB\rMSA|AA\r\x1c\r")
    segment.record(0, 2, 20, b"")
    segment.record(0, 66_051, 5_000_000_000, b"\x0bMSH", complete=False)
    segment.gap(5_000_000_004, 5_000_000_020)
    return segment


def vectors():
    small = messages(formats.SHA256)
    small.mark()
    mixed = messages(formats.BLAKE3)
    mixed.whole_object(5_000_000_020, counted(0, 700))
    mixed.mark()
    return [
        small.vector("SHA-256; only the gap is outlined", hashlib.sha256(small.data).hexdigest()),
        mixed.vector("BLAKE3; mostly a fragment, so the outline is full", BLAKE3_ROOT),
    ]


if __name__ == "__main__":
    print(json.dumps({"format": "archive segment, version 2", "vectors": vectors()}, indent=2))
