#!/usr/bin/env python3
"""Ward's formats in a second language, written from docs/reference/formats.md alone: what Ward archived can be
read, and what it reads can be written, without Ward.

Needs Python 3.11 and the package cryptography (any version with AESGCM). Keys come from a file,
never from the command line, where other users of the machine could read them:

    ward_formats.py open-object   KEYS           < object > plaintext
    ward_formats.py seal-object   KEYS PROLOGUE  < plaintext > object  (PROLOGUE in hexadecimal)
    ward_formats.py open-stream   KEYS [K=V]...  < stream > plaintext
    ward_formats.py seal-stream   KEYS [K=V]...  < plaintext > stream
    ward_formats.py open-archive  KEYS DIR OUT   writes each object to OUT/OBJECT_ID and lists it

KEYS is a JSON file. `data_keys` maps the ids of data keys to the keys (objects, archive); a stream
needs `key_id`, `key_version` and `key_version_secret`. Everything but numbers is in hexadecimal.

open-archive reads both segment formats, series by series. It authenticates each object, but
compares no root: only `ward archive verify` shows that nothing was removed. It writes all that
opens. If something is damaged or missing, it names that on standard error and exits with 1.
"""

import dataclasses
import hashlib
import hmac
import json
import pathlib
import re
import secrets
import struct
import sys
import zlib

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

CHUNK = 16 * 1024
TAG = 16
COBBLESTONE = b"c2sp.org/chunked-encryption@v1+AEAD_AES_256_GCM\0"
RUN_NAME = b"ward/run/v1\0"
WRAPPED_DATA_KEY, DATA = 1, 2


class OpenFailed(Exception):
    """A wrong key, a wrong context, tampering or truncation: the cause is not disclosed."""


# The exceptions raised for malformed input or a missing key.
REFUSED = (OpenFailed, ValueError, struct.error, KeyError)


def require(holds):
    """Rejects input that violates the format."""
    if not holds:
        raise OpenFailed


def derive(prk, info):
    """HKDF-Expand with SHA-512: key, base nonce, commitment."""
    okm, block = b"", b""
    for n in range(1, 3):
        block = hmac.new(prk, block + info + bytes([n]), hashlib.sha512).digest()
        okm += block
    return okm[:32], okm[32:44], okm[44:76]


def decrypt(key, nonce, sealed, associated):
    """AES-256-GCM."""
    try:
        return AESGCM(key).decrypt(nonce, sealed, associated)
    except InvalidTag as error:
        raise OpenFailed from error


# --- encryption context ---------------------------------------------------------------------------


def encode_context(pairs):
    """The canonical form of an encryption context."""
    out = struct.pack(">H", len(pairs))
    for key, value in sorted((k.encode(), v.encode()) for k, v in pairs.items()):
        out += struct.pack(">H", len(key)) + key + struct.pack(">H", len(value)) + value
    return out


def decode_context(data):
    """The pairs of a canonical encryption context; anything else is a ValueError."""

    def take(at, count):
        if at + count > len(data):
            raise ValueError("cut short")
        return data[at : at + count], at + count

    raw, at = take(0, 2)
    pairs = {}
    for _ in range(struct.unpack(">H", raw)[0]):
        texts = []
        for _ in range(2):
            raw, at = take(at, 2)
            raw, at = take(at, struct.unpack(">H", raw)[0])
            texts.append(raw.decode("utf-8"))
        pairs[texts[0]] = texts[1]
    if encode_context(pairs) != data or len(pairs) > 64 or len(data) > 16 * 1024:
        raise ValueError("not canonical")
    return pairs


# --- ciphertext blob ------------------------------------------------------------------------------


def seal_blob(secret, key_id, key_version, purpose, context, plain):
    """Seals a small secret under a key version."""
    header = bytes([1, 1, purpose, 0]) + key_id + struct.pack(">I", key_version)
    header += secrets.token_bytes(32)
    info = b"ward/blob/v1\0" + header + encode_context(context)
    key, nonce, commitment = derive(secret, info)
    return header + commitment + AESGCM(key).encrypt(nonce, plain, header)


def open_blob(secret, purpose, context, blob):
    """Opens a ciphertext blob."""
    header, commitment, sealed = blob[:56], blob[56:88], blob[88:]
    require(len(blob) >= 104 and header[:4] == bytes([1, 1, purpose, 0]))
    info = b"ward/blob/v1\0" + header + encode_context(context)
    key, nonce, expected = derive(secret, info)
    require(hmac.compare_digest(commitment, expected))
    return decrypt(key, nonce, sealed, header)


# --- object ---------------------------------------------------------------------------------------


def parse_prologue(data):
    """The prologue's bytes, its data key's id and its context."""
    require(len(data) >= 46 and data[:8] == b"WARD\x01\x01\0\0")
    (length,) = struct.unpack_from(">I", data, 8)
    require(46 <= length <= min(len(data), 16_428))
    prologue = data[:length]
    context = decode_context(prologue[44:])
    require(context.get("ward:dk") == prologue[28:44].hex())
    return prologue, prologue[28:44], context


def make_prologue(object_id, data_key_id, context):
    """The prologue of an object; the context gets the data key's id."""
    encoded = encode_context(context | {"ward:dk": data_key_id.hex()})
    length = struct.pack(">I", 44 + len(encoded))
    return b"WARD\x01\x01\0\0" + length + object_id + data_key_id + encoded


def cobblestone_seal(key, salt, context, plain):
    """Cobblestone-256 of the C2SP chunked-encryption specification."""
    key, base, commitment = derive(key, COBBLESTONE + salt + context)
    out = [salt, commitment]
    for number in range(len(plain) // CHUNK + 1):
        nonce = (int.from_bytes(base, "big") ^ number).to_bytes(12, "big")
        at = number * CHUNK
        out.append(AESGCM(key).encrypt(nonce, plain[at : at + CHUNK], None))
    return b"".join(out)


def cobblestone_open(key, context, sealed):
    """Opens what `cobblestone_seal` made; returns only when the last chunk is verified."""
    salt, commitment, body = sealed[:24], sealed[24:56], sealed[56:]
    key, base, expected = derive(key, COBBLESTONE + salt + context)
    require(hmac.compare_digest(commitment, expected))
    plain, number = [], 0
    while True:
        at = number * (CHUNK + TAG)
        chunk = body[at : at + CHUNK + TAG]
        nonce = (int.from_bytes(base, "big") ^ number).to_bytes(12, "big")
        require(len(chunk) >= TAG)
        plain.append(decrypt(key, nonce, chunk, None))
        if len(chunk) < CHUNK + TAG:
            return b"".join(plain)
        number += 1


def seal_object(data_key, salt, prologue, plain):
    """Seals an object as every implementation must: the same salt gives the same bytes."""
    return prologue + cobblestone_seal(data_key, salt, prologue, plain)


def open_object(data_key, data):
    """Opens an object: its context and its plaintext."""
    prologue, _, context = parse_prologue(data)
    return context, cobblestone_open(data_key, prologue, data[len(prologue) :])


# --- stand-alone stream ---------------------------------------------------------------------------


def seal_stream(keys, context, plain):
    """What `ward encrypt` writes."""
    secret, key_id = bytes.fromhex(keys["key_version_secret"]), bytes.fromhex(keys["key_id"])
    data_key, data_key_id = secrets.token_bytes(32), secrets.token_bytes(16)
    context = context | {"ward:dk": data_key_id.hex(), "ward:kind": "stream"}
    blob = seal_blob(secret, key_id, keys["key_version"], WRAPPED_DATA_KEY, context, data_key)
    prologue = make_prologue(secrets.token_bytes(16), data_key_id, context)
    sealed = seal_object(data_key, secrets.token_bytes(24), prologue, plain)
    return b"WSTR\x01" + struct.pack(">H", len(blob)) + blob + sealed


def open_stream(keys, given, stream):
    """Opens a stream. Its wrap context is the caller's pairs plus Ward's own pairs."""
    require(stream[:5] == b"WSTR\x01" and len(stream) >= 7)
    (length,) = struct.unpack_from(">H", stream, 5)
    blob, sealed = stream[7 : 7 + length], stream[7 + length :]
    _, _, context = parse_prologue(sealed)
    wrap_context = given | {k: v for k, v in context.items() if k.startswith("ward:")}
    require(wrap_context.items() <= context.items())
    secret = bytes.fromhex(keys["key_version_secret"])
    data_key = open_blob(secret, WRAPPED_DATA_KEY, wrap_context, blob)
    return open_object(data_key, sealed)[1]


# --- archive --------------------------------------------------------------------------------------

SEGMENT_HEADER, ENTRY_HEADER, RECORD_HEADER = 32, 24, 40
NONCE, CHECKSUM, TRAILER = 12, 4, 17
FRAGMENT, FLOW_OPENED, FLOW_CLOSED, GAP, MARK, RUN, RECORD, SHORT_MARK = range(1, 9)
FIRST, LAST = 1, 2
SHA256, BLAKE3 = 1, 2
LEDGER_HEADER, LEDGER_RECORD = 24, 96
SERIES_SEGMENTS = 2**32

# The kinds of entries in each version of a segment.
KINDS = {
    1: (FRAGMENT, FLOW_OPENED, FLOW_CLOSED, GAP, MARK),
    2: (FRAGMENT, FLOW_OPENED, FLOW_CLOSED, GAP, RUN, RECORD, SHORT_MARK),
}


@dataclasses.dataclass
class Entry:
    """One entry of a segment, without its checksum."""

    header: bytes
    body: bytes

    @property
    def kind(self):
        return self.header[0]

    @property
    def flags(self):
        return self.header[1]

    @property
    def subject(self):
        """The id of the object, flow or run. A record or a short mark has none."""
        return self.header[8:24]

    @property
    def size(self):
        return len(self.header) + len(self.body) + CHECKSUM


def segment_version(data):
    """The version in the header of a segment."""
    magic, version, root_hash, zero = struct.unpack_from(">4sBBH24x", data)
    require(magic == b"WSEG" and zero == 0)
    require((version, root_hash) in ((1, 0), (2, SHA256), (2, BLAKE3)))
    return version


def entry_at(data, at, version):
    """The entry that begins at an offset."""
    kind, flags, short_length, long_length = struct.unpack_from(">BBHI", data, at)
    require(kind in KINDS[version])
    if kind == SHORT_MARK:
        header_bytes, body_bytes = 1, 6
    elif kind == RECORD:
        require(flags <= 1 and short_length <= 16_384)
        header_bytes, body_bytes = RECORD_HEADER, NONCE + short_length + TAG
    else:
        require(flags <= 3 and short_length == 0 and long_length <= 327_697)
        header_bytes, body_bytes = ENTRY_HEADER, long_length
    body = at + header_bytes
    end = body + body_bytes
    require(struct.unpack_from(">I", data, end)[0] == zlib.crc32(data[at:end]))
    return Entry(data[at:body], data[body:end])


def entries(data, version=1):
    """The entries of a segment after its header, up to the first that does not parse."""
    at = 0
    while at < len(data):
        try:
            entry = entry_at(data, at, version)
        except REFUSED:
            return
        yield entry
        at += entry.size


def is_torn(data: bytes, end: int, version: int) -> bool:
    """Whether the bytes from an offset on may be an interrupted write: no whole entry follows."""
    for at in range(end + 1, len(data.rstrip(b"\0"))):
        try:
            entry_at(data, at, version)
        except REFUSED:
            continue
        return False
    return True


def deleted_segments(data: bytes) -> set[int]:
    """The numbers in the file `deletions`, up to the first record that is not complete."""
    numbers, at = set(), 0
    while at + 12 <= len(data):
        length, number = struct.unpack_from(">IQ", data, at)
        end = at + 4 + length
        if data[end : end + CHECKSUM] != struct.pack(">I", zlib.crc32(data[at:end])):
            break
        numbers.add(number)
        at = end + CHECKSUM
    return numbers


def closed_segments(ledger: bytes) -> set[int]:
    """The numbers in a ledger, up to the first record that is cut or has a wrong head."""
    numbers = set()
    head = hashlib.sha256(ledger[:LEDGER_HEADER]).digest()
    for at in range(LEDGER_HEADER, len(ledger), LEDGER_RECORD):
        record = ledger[at : at + LEDGER_RECORD]
        head = hashlib.sha256(head + record[:64]).digest()
        if record[64:] != head:
            break
        numbers.add(int.from_bytes(record[8:16], "big"))
    return numbers


def numbered(names: list[str], suffix: str) -> set[int]:
    """The numbers of the segments that have a file with this suffix."""
    pattern = re.compile(r"[0-9a-f]{16}\." + suffix)
    return {int(name[:16], 16) for name in names if pattern.fullmatch(name)}


def missing_ranges(known: set[int], accounted: set[int]) -> list[tuple[int, int]]:
    """The first and last number of each hole: a series has every position from 1 to its last."""
    ranges = []
    previous = 0
    for number in sorted(known | accounted):
        first = max(previous, number - number % SERIES_SEGMENTS) + 1
        last = number - 1 if number in accounted else number
        if ranges and ranges[-1][1] + 1 == first <= last:
            first, _ = ranges.pop()
        if first <= last:
            ranges.append((first, last))
        previous = number
    return ranges


def side_car(data):
    """The wrapped data keys of a segment: id to blob and wrap context."""
    require(data[:8] in (b"WKEY\x01\0\0\0", b"WKEY\x02\0\0\0"))
    (count,) = struct.unpack_from(">I", data, 24)
    if data[4] == 1:
        keys, end = side_car_keys(data, 28, count)
        covered, checksum = data[:end], data[end:]
    else:
        keys, end = side_car_keys(data, 32, count)
        covered, checksum = data[:24] + data[32:end], data[28:32]
    require(checksum == struct.pack(">I", zlib.crc32(covered)))
    return keys


def side_car_keys(data, at, count):
    """The keys that begin at an offset, and the offset after them."""
    keys = {}
    for _ in range(count):
        key_id, at = data[at : at + 16], at + 16
        parts = []
        for _ in range(2):
            (length,) = struct.unpack_from(">H", data, at)
            parts.append(data[at + 2 : at + 2 + length])
            at += 2 + length
        context = decode_context(parts[1])
        require(context["ward:dk"] == key_id.hex())
        keys[key_id] = parts[0], context
    return keys, at


class FragmentedObject:
    """An object in fragments, which may continue in the next segment of its series."""

    def __init__(self, object_id):
        self.object_id = object_id
        self.parts = []
        self.trailer = None

    def add(self, entry):
        body = entry.body
        if entry.flags & LAST:
            body, self.trailer = body[:-TRAILER], body[-TRAILER:]
        self.parts.append(body)

    def open(self, data_key_for):
        """Its context, its plaintext, and whether it is complete."""
        # Without its last fragment an object cannot be authenticated.
        require(self.trailer is not None)
        length, _, complete = struct.unpack(">QQB", self.trailer)
        sealed = b"".join(self.parts)
        _, data_key_id, context = parse_prologue(sealed)
        _, plain = open_object(data_key_for(data_key_id, context), sealed)
        require(len(plain) == length)
        return context, plain, complete == 1


class Run:
    """What the records of a run have in common."""

    def __init__(self, entry):
        fields = struct.unpack_from(">H16s24s32s", entry.body)
        self.slot, self.data_key_id, self.salt, self.commitment = fields
        self.run_id = entry.subject
        self.context = decode_context(entry.body[74:])
        self.last_number = 0
        require(entry.flags == 0 and self.slot < 32_768 and self.run_id[12:] == bytes(4))
        require(self.context.get("ward:dk") == self.data_key_id.hex())
        require(self.context.keys().isdisjoint({"ward:flow", "ward:offset", "ward:time"}))

    def key(self, data_key):
        """The key of its records, once the commitment is verified."""
        info = RUN_NAME + self.salt + self.run_id + self.data_key_id + encode_context(self.context)
        key, _, expected = derive(data_key, info)
        require(hmac.compare_digest(self.commitment, expected))
        return key


class Record:
    """A whole object in one of the runs that precede it in its segment."""

    def __init__(self, entry, runs):
        length, slot, self.number, offset = struct.unpack_from(">2xHHI16xQ", entry.header)
        require(self.number <= 2**20 and offset + length < 2**64)
        self.entry = entry
        self.run = runs[slot]
        self.object_id = self.run.run_id[:12] + struct.pack(">I", self.number)

    def open(self, data_key_for):
        """Its run's context, its plaintext, and whether it is complete."""
        key = self.run.key(data_key_for(self.run.data_key_id, self.run.context))
        nonce, sealed = self.entry.body[:NONCE], self.entry.body[NONCE:]
        plain = decrypt(key, nonce, sealed, self.entry.header)
        return self.run.context, plain, self.entry.flags == 1


class Archive:
    """The objects of a folder: series by series, each in the order in which they began."""

    def __init__(self, folder, data_keys):
        self.data_keys = data_keys
        self.objects = []
        self.fragmented = {}
        self.wrapped = {}
        self.lacks_side_car = False
        self.warnings = set()
        self.problems = set()
        try:
            self.read_folder(pathlib.Path(folder))
        except OSError as error:
            self.problems.add(f"{error.filename} cannot be read: {error.strerror}")

    def data_key_for(self, data_key_id, context):
        """A data key, for a context that has every pair that the key was wrapped under."""
        # The pairs are lost with a sidecar, but the data key still authenticates the object.
        if data_key_id in self.wrapped or not self.lacks_side_car:
            _, wrap_context = self.wrapped[data_key_id]
            require(wrap_context.items() <= context.items())
        return bytes.fromhex(self.data_keys[data_key_id.hex()])

    def read_folder(self, folder: pathlib.Path) -> None:
        names = [path.name for path in folder.iterdir()]
        present = numbered(names, "seg")
        if not present:
            self.problems.add(f"{folder} has no segments")
        if "incomplete" in names:
            self.problems.add("this was exported from a damaged archive: messages may be missing")

        # Only a gateway's archive has a ledger. All segments of an export are finished.
        is_live = "ledger" in names
        if is_live:
            finished = closed_segments(self.read_file(folder / "ledger") or b"")
            finished |= numbered(names, "idx")
        else:
            finished = present | numbered(names, "keys")

        for number in sorted(present):
            path = folder / f"{number:016x}.seg"
            is_open = number not in finished and number + 1 not in present
            data = self.read_file(path)
            if data is not None:
                self.read_segment(path.name, data, is_open)
                self.read_side_car(path.with_suffix(".keys"), data[8:24])

        deletions = self.read_file(folder / "deletions") if "deletions" in names else None
        for first, last in missing_ranges(finished, present | deleted_segments(deletions or b"")):
            which = "is" if first == last else f"to {last:016x}.seg are"
            self.problems.add(f"{first:016x}.seg {which} missing, and no deletion is recorded")

    def read_file(self, path: pathlib.Path) -> bytes | None:
        try:
            return path.read_bytes()
        except OSError as error:
            self.problems.add(f"{path.name} cannot be read: {error.strerror}")
            return None

    def read_segment(self, name: str, data: bytes, is_open: bool) -> None:
        try:
            version = segment_version(data)
        except REFUSED:
            is_being_created = is_open and len(data) < SEGMENT_HEADER
            found = self.warnings if is_being_created else self.problems
            found.add(f"{name} has no header of a known format, and was skipped")
            return

        runs = {}
        end = SEGMENT_HEADER
        for entry in entries(data[SEGMENT_HEADER:], version):
            end += entry.size
            try:
                self.add(entry, runs)
            except REFUSED:
                self.problems.add(f"{name} has damaged entries, which were skipped")

        if end == len(data):
            return
        if is_open and is_torn(data, end, version):
            self.warnings.add(f"{name} is open, and ends in an unfinished write at byte {end}")
        else:
            self.problems.add(f"{name} is cut or damaged: it cannot be read from byte {end} on")

    def read_side_car(self, path: pathlib.Path, segment_id: bytes) -> None:
        data = self.read_file(path)
        if data is None:
            self.lacks_side_car = True
            return
        try:
            self.wrapped |= side_car(data)
        except REFUSED:
            self.problems.add(f"{path.name} is damaged")
            self.lacks_side_car = True
            return

        # A segment that is cut within its header has only a part of its id.
        if not data[8:24].startswith(segment_id):
            self.problems.add(f"{path.name} and its segment have different ids")

    def add(self, entry, runs):
        if entry.kind == FRAGMENT:
            if entry.subject not in self.fragmented:
                self.fragmented[entry.subject] = FragmentedObject(entry.subject)
                self.objects.append(self.fragmented[entry.subject])
            self.fragmented[entry.subject].add(entry)
        elif entry.kind == RUN:
            run = Run(entry)
            require(run.slot not in runs)
            runs[run.slot] = run
        elif entry.kind == RECORD:
            record = Record(entry, runs)
            require(record.number > record.run.last_number)
            record.run.last_number = record.number
            self.objects.append(record)
        elif entry.kind == GAP and is_omission(entry.body):
            self.warnings.add(f"{entry.body[55:].decode()!r} archives no payloads")


def is_omission(gap):
    """Whether the body of a gap says that its device is set to archive no payloads."""
    *offsets, flows = struct.unpack_from(">17x4QI", gap)
    return flows > 0 and (offsets[0] < offsets[1] or offsets[2] < offsets[3])


def open_archive(keys, folder, out):
    """Writes and lists each object of an archive. A file, object or data key that is damaged or
    missing does not stop the others; the exit code is then 1."""
    archive = Archive(folder, keys["data_keys"])
    for finding in sorted(archive.warnings | archive.problems):
        print(finding, file=sys.stderr)

    all_opened = not archive.problems
    pathlib.Path(out).mkdir(parents=True, exist_ok=True)
    for archived in archive.objects:
        object_id = archived.object_id.hex()
        try:
            context, plain, complete = archived.open(archive.data_key_for)
        except REFUSED:
            print(json.dumps({"object_id": object_id, "opened": False}))
            print(f"object {object_id} is damaged or unfinished, or has no key", file=sys.stderr)
            all_opened = False
            continue
        (pathlib.Path(out) / object_id).write_bytes(plain)
        line = {"object_id": object_id, "opened": True, "bytes": len(plain)}
        line |= {name: context[f"ward:{name}"] for name in ("device", "direction", "protocol")}
        print(json.dumps(line | {"complete": complete}))
    require(all_opened)


# --- command line ---------------------------------------------------------------------------------


def main(arguments):
    """Runs one command; a failure to open writes nothing and exits with 1."""
    verb, keys, *rest = arguments
    keys = json.loads(pathlib.Path(keys).read_text("utf-8"))
    if verb == "open-archive":
        return open_archive(keys, *rest)
    data = sys.stdin.buffer.read()
    if verb == "open-object":
        _, data_key_id, _ = parse_prologue(data)
        result = open_object(bytes.fromhex(keys["data_keys"][data_key_id.hex()]), data)[1]
    elif verb == "seal-object":
        prologue = bytes.fromhex(rest[0])
        data_key = bytes.fromhex(keys["data_keys"][prologue[28:44].hex()])
        result = seal_object(data_key, secrets.token_bytes(24), prologue, data)
    elif verb == "open-stream":
        result = open_stream(keys, dict(pair.split("=", 1) for pair in rest), data)
    elif verb == "seal-stream":
        result = seal_stream(keys, dict(pair.split("=", 1) for pair in rest), data)
    else:
        raise SystemExit(__doc__)
    sys.stdout.buffer.write(result)
    return None


if __name__ == "__main__":
    if len(sys.argv) < 3:
        raise SystemExit(__doc__)
    try:
        main(sys.argv[1:])
    except REFUSED as error:
        raise SystemExit("OPEN_FAILED") from error
    except OSError as error:
        raise SystemExit(str(error)) from error
