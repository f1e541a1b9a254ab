"""Checks what open-archive does with intact and damaged folders. check_vectors.py runs it."""

import contextlib
import hashlib
import io
import pathlib
import struct
import tempfile

import segment_vectors
import ward_formats as formats

# The content of a folder, by the names of its files.
Files = dict[str, bytes]

VECTOR = segment_vectors.vectors()[0]
SEGMENT = bytes.fromhex(VECTOR["segment"])
SIDE_CAR = bytes.fromhex(VECTOR["side_car"])
KEYS = {"data_keys": {VECTOR["data_key_id"]: VECTOR["data_key"]}}
RECORDS = len(VECTOR["records"])
SERIES = 14 * formats.SERIES_SEGMENTS


def name(position: int, suffix: str = "seg") -> str:
    return f"{SERIES + position:016x}.{suffix}"


def segments(*positions: int) -> Files:
    files = {name(position): SEGMENT for position in positions}
    return files | {name(position, "keys"): SIDE_CAR for position in positions}


def deletions(*positions: int) -> Files:
    """The records have no summary, since open-archive reads none."""
    records = (struct.pack(">IQQ", 16, SERIES + position, 0) for position in positions)
    return {"deletions": b"".join(map(segment_vectors.with_checksum, records))}


def ledger(*closed: int) -> Files:
    data = b"WLDG\x01" + bytes(19)
    head = hashlib.sha256(data).digest()
    for position in closed:
        record = struct.pack(">B7xQ48x", 1, SERIES + position)
        head = hashlib.sha256(head + record).digest()
        data += record + head
    return {"ledger": data}


def changed(data: bytes, at: int) -> bytes:
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]


def run(files: Files | None) -> tuple[bool, int, list[str]]:
    """Whether it succeeds, how many objects it lists, and its lines on standard error."""
    listing, errors = io.StringIO(), io.StringIO()
    with tempfile.TemporaryDirectory() as parent:
        folder, out = pathlib.Path(parent, "archive"), pathlib.Path(parent, "out")
        if files is not None:
            folder.mkdir()
            for file, data in files.items():
                (folder / file).write_bytes(data)

        has_succeeded = False
        with (
            contextlib.redirect_stdout(listing),
            contextlib.redirect_stderr(errors),
            contextlib.suppress(formats.OpenFailed),
        ):
            formats.open_archive(KEYS, folder, out)
            has_succeeded = True
    return has_succeeded, listing.getvalue().count('"opened": true'), errors.getvalue().splitlines()


def intact_folders() -> list[tuple[Files, int, str]]:
    """Each with the number of segments that open, and a part of its warning, if it has one."""
    live = segments(1, 2) | ledger(1)
    return [
        (segments(1, 2), 2, ""),
        (segments(2, 4) | deletions(1, 3), 2, ""),
        (segments(2) | {"deletions": deletions(1)["deletions"] + bytes(40)}, 1, ""),
        (live, 2, ""),
        (live | {name(3, "keys"): SIDE_CAR}, 2, ""),
        (live | {name(2): SEGMENT[:-1]}, 2, "unfinished write"),
        (live | {name(2): SEGMENT + bytes(4096)}, 2, "unfinished write"),
        (live | {name(2): SEGMENT[:10]}, 1, "has no header"),
    ]


def damaged_folders() -> list[tuple[Files | None, int, str]]:
    """Each with the number of segments that open, and a part of the line that names its problem."""
    export = segments(1, 2)
    live = export | ledger(1)
    torn_deletion = {"deletions": deletions(1)["deletions"][:-1]}
    return [
        (None, 0, "archive cannot be read"),
        ({}, 0, "has no segments"),
        (export | {name(2): SEGMENT[:-1]}, 2, f"{name(2)} is cut or damaged"),
        (export | {name(1): changed(SEGMENT, 60)}, 1, f"{name(1)} is cut or damaged"),
        (export | {name(1): changed(SEGMENT, 0)}, 1, f"{name(1)} has no header"),
        (export | {name(1): changed(SEGMENT, 8)}, 2, "different ids"),
        (export | {name(2): b""}, 1, f"{name(2)} has no header"),
        (export | {"incomplete": b""}, 2, "exported from a damaged archive"),
        (segments(2), 1, f"{name(1)} is missing"),
        (segments(2) | torn_deletion, 1, f"{name(1)} is missing"),
        (segments(1, 5) | deletions(2), 2, f"{name(3)} to {name(4)} are missing"),
        (segments(1) | {name(2, "keys"): SIDE_CAR}, 1, f"{name(2)} is missing"),
        ({name(1): SEGMENT}, 1, f"{name(1, 'keys')} cannot be read"),
        (segments(1) | {name(1, "keys"): SIDE_CAR[:-1]}, 1, f"{name(1, 'keys')} is damaged"),
        (live | {name(2): changed(SEGMENT, 60)}, 1, f"{name(2)} is cut or damaged"),
        (export | ledger(1, 2) | {name(2): SEGMENT[:-1]}, 2, f"{name(2)} is cut or damaged"),
        (segments(1) | ledger(1, 2, 3), 1, f"{name(2)} to {name(3)} are missing"),
    ]


def check_folder(files: Files | None, succeeds: bool, opened: int, message: str) -> None:
    result = run(files)
    has_succeeded, objects, lines = result
    assert (has_succeeded, objects) == (succeeds, opened * RECORDS), (message, result)
    assert [message in line for line in lines] == ([True] if message else []), (message, result)


def check_all() -> int:
    """Returns the number of folders."""
    intact, damaged = intact_folders(), damaged_folders()
    for files, opened, warning in intact:
        check_folder(files, True, opened, warning)
    for files, opened, problem in damaged:
        check_folder(files, False, opened, problem)
    return len(intact) + len(damaged)
