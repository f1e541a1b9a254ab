"""A client that sends any TTLV. It shares no code with Ward, and has its numbers from PyKMIP."""

from __future__ import annotations

import socket
import ssl
import struct
from pathlib import Path
from typing import Any, NamedTuple

from kmip.core.enums import Operation, ResultReason, Tags, Types

FORMATS = {
    Types.INTEGER: ">i",
    Types.LONG_INTEGER: ">q",
    Types.ENUMERATION: ">I",
    Types.BOOLEAN: ">Q",
    Types.DATE_TIME: ">q",
    Types.INTERVAL: ">I",
}


class Item(NamedTuple):
    tag: Tags
    kind: Types
    value: Any

    def all(self, tag: Tags) -> list[Item]:
        return [child for child in self.value if child.tag == tag]

    def at(self, *path: Tags) -> Item:
        """The first item on this path of tags."""
        return self.all(path[0])[0].at(*path[1:]) if path else self

    def encode(self) -> bytes:
        if self.kind == Types.STRUCTURE:
            body = b"".join(child.encode() for child in self.value)
        elif self.kind in FORMATS:
            body = struct.pack(FORMATS[self.kind], self.value)
        else:
            body = self.value.encode() if self.kind == Types.TEXT_STRING else self.value

        header = struct.pack(">II", self.tag.value << 8 | self.kind.value, len(body))
        return header + body + bytes(-len(body) % 8)


class Refused(Exception):
    """The server has answered with Operation Failed."""

    def __init__(self, answer: Item) -> None:
        self.reason = ResultReason(answer.at(Tags.RESULT_REASON).value)
        super().__init__(answer.at(Tags.RESULT_MESSAGE).value)


class Connection:
    """`folder` has the files of `ward kmip client add --out`."""

    def __init__(self, address: str, folder: Path, context: ssl.SSLContext | None = None) -> None:
        host, _, port = address.rpartition(":")
        plain = socket.create_connection((host, int(port)), timeout=120)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = (context or tls_context(folder)).wrap_socket(plain, server_hostname=host)
        self._reader = self.socket.makefile("rb")

    def exchange(self, request: bytes) -> bytes:
        """Raises EOFError or OSError if the server closes the connection."""
        self.socket.sendall(request)
        header = self._read(8)
        return header + self._read(int.from_bytes(header[4:]))

    def batch(self, *items: Item, header: tuple[Item, ...] = (), minor: int = 4) -> list[Item]:
        """Returns the batch items of the response."""
        (response,) = decode(self.exchange(message(*items, header=header, minor=minor).encode()))
        return response.all(Tags.BATCH_ITEM)

    def call(self, operation: Operation, *payload: Item, minor: int = 4) -> Item:
        (answer,) = self.batch(batch_item(operation, *payload), minor=minor)
        return payload_of(answer)

    def close(self) -> None:
        self._reader.close()
        self.socket.close()

    def _read(self, length: int) -> bytes:
        data = self._reader.read(length)
        if len(data) < length:
            raise EOFError("the server has closed the connection")
        return data


def tls_context(folder: Path) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=folder / "ca.pem")
    context.load_cert_chain(folder / "client.pem", folder / "client.key")
    return context


def decode(data: bytes) -> list[Item]:
    items = []
    offset = 0

    while offset < len(data):
        first, length = struct.unpack_from(">II", data, offset)
        kind = Types(first & 0xFF)
        body = data[offset + 8 : offset + 8 + length]
        offset += 8 + length + -length % 8

        value: Any = body
        if kind == Types.STRUCTURE:
            value = decode(body)
        elif kind in FORMATS:
            (value,) = struct.unpack(FORMATS[kind], body)
        elif kind == Types.TEXT_STRING:
            value = body.decode()
        items.append(Item(Tags(first >> 8), kind, value))
    return items


def item(tag: Tags, value: Any) -> Item:
    """Its type follows from the value. A list makes a structure."""
    kinds = {
        list: Types.STRUCTURE,
        bool: Types.BOOLEAN,
        int: Types.INTEGER,
        str: Types.TEXT_STRING,
        bytes: Types.BYTE_STRING,
    }
    if type(value) in kinds:
        return Item(tag, kinds[type(value)], value)
    return Item(tag, Types.ENUMERATION, value.value)


def attribute(name: str, value: Any) -> Item:
    if not isinstance(value, Item):
        value = item(Tags.ATTRIBUTE_VALUE, value)
    return item(Tags.ATTRIBUTE, [item(Tags.ATTRIBUTE_NAME, name), value])


def batch_item(operation: Operation, *payload: Item) -> Item:
    fields = [item(Tags.OPERATION, operation), item(Tags.REQUEST_PAYLOAD, list(payload))]
    return item(Tags.BATCH_ITEM, fields)


def message(*items: Item, header: tuple[Item, ...] = (), minor: int = 4, major: int = 1) -> Item:
    version = [item(Tags.PROTOCOL_VERSION_MAJOR, major), item(Tags.PROTOCOL_VERSION_MINOR, minor)]
    fields = [item(Tags.PROTOCOL_VERSION, version), *header, item(Tags.BATCH_COUNT, len(items))]
    return item(Tags.REQUEST_MESSAGE, [item(Tags.REQUEST_HEADER, fields), *items])


def payload_of(answer: Item) -> Item:
    if answer.at(Tags.RESULT_STATUS).value != 0:
        raise Refused(answer)
    return answer.at(Tags.RESPONSE_PAYLOAD)
