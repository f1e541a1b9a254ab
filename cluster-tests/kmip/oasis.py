"""Plays OASIS's XML cases for KMIP: oasis.py ADDRESS FOLDER FILE…

Each response is compared as a whole. It may differ only in what the server chooses (ids, times,
new keys, texts about itself), in the order of lists that have none, and in further entries there.
The files run in the order given, against an empty scope, since some use an earlier one's objects.
"""

from __future__ import annotations

import re
import sys
import time
import xml.etree.ElementTree as ET
from collections.abc import Iterator
from datetime import datetime
from enum import Enum
from pathlib import Path
from typing import Any

from kmip.core import enums
from kmip.core.enums import Operation, Tags, Types

from payloads import identifiers
from wire import Connection, Item, decode

NOW = "$NOW"
# What a server writes about itself.
FREE = {Tags.VENDOR_IDENTIFICATION, Tags.SERVER_INFORMATION}
GENERATED = {Tags.KEY_MATERIAL, Tags.DIGEST_VALUE}
SPELLINGS = {"DES3": "TRIPLE_DES", "OpaqueObject": "OPAQUE_DATA"}


def member(kind: type[Enum], text: str) -> Any:
    def plain(name: str) -> str:
        return name.replace("_", "").upper()

    members = {plain(name): value for name, value in kind.__members__.items()}
    return members.get(plain(text)) or members[plain(SPELLINGS[text])]


def parse(element: ET.Element, attribute: str = "") -> Item:
    """`attribute` is the name of the attribute that the element belongs to."""
    tag = member(Tags, element.tag)
    kind = member(Types, element.get("type", "Structure"))
    if kind == Types.STRUCTURE:
        name = element.find("AttributeName")
        attribute = "" if name is None else name.get("value", "")
        return Item(tag, kind, [parse(child, attribute) for child in element])

    field = attribute.replace(" ", "") if tag == Tags.ATTRIBUTE_VALUE else element.tag
    return Item(tag, kind, parse_value(kind, element.attrib["value"], field))


def parse_value(kind: Types, text: str, field: str) -> Any:
    if kind == Types.TEXT_STRING or text.startswith("$"):
        return text
    if kind == Types.BYTE_STRING:
        return bytes.fromhex(text)
    if kind == Types.BOOLEAN:
        return int(text == "true")
    if kind == Types.DATE_TIME:
        return int(datetime.fromisoformat(text).timestamp())
    if re.fullmatch(r"-?\d+|0x\w+", text):
        return int(text, 0)

    # A mask has several names.
    return sum(member(getattr(enums, field), name).value for name in text.split())


class Player:
    """Knows what the server has chosen so far for the values that a case leaves to it."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._chosen: dict[Any, Any] = {}
        self._created: set[str] = set()
        self._is_of_created = False

    def play(self, file: Path) -> list[str]:
        """Returns the differences of the first response that has any."""
        messages = [parse(element) for element in ET.parse(file).getroot()]
        self._chosen = {}

        for request, expected in zip(messages[::2], messages[1::2], strict=True):
            (actual,) = decode(self._connection.exchange(self._filled(request).encode()))
            if differences := list(self._compare_message(request, expected, actual)):
                return differences
        return []

    def _filled(self, item: Item) -> Item:
        if item.kind == Types.STRUCTURE:
            return item._replace(value=[self._filled(child) for child in item.value])
        value = int(time.time()) if item.value == NOW else self._chosen.get(item.value, item.value)
        return item._replace(value=value)

    def _compare_message(self, request: Item, expected: Item, actual: Item) -> Iterator[str]:
        operations = request.all(Tags.BATCH_ITEM)
        if len(expected.value) != len(actual.value):
            yield f"{len(actual.value) - 1} batch items instead of {len(expected.value) - 1}"

        yield from self._compare(expected.value[0], actual.value[0])
        for asked, wanted, got in zip(operations, expected.value[1:], actual.value[1:]):
            operation = Operation(asked.at(Tags.OPERATION).value)
            if wanted.all(Tags.RESPONSE_PAYLOAD) and got.all(Tags.RESULT_MESSAGE):
                yield f"{operation.name} is refused: {got.at(Tags.RESULT_MESSAGE).value}"
                continue

            self._note_object(operation, got)
            if is_unordered(operation, asked):
                got = in_order_of(wanted, got)
            yield from (f"{operation.name}: {it}" for it in self._compare(wanted, got))

    def _note_object(self, operation: Operation, answer: Item) -> None:
        """Only the value of a key that the server has made may differ from the case's."""
        ids = {uid for it in answer.all(Tags.RESPONSE_PAYLOAD) for uid in identifiers(it)}
        if operation == Operation.CREATE:
            self._created |= ids
        self._is_of_created = bool(ids & self._created)

    def _compare(self, expected: Item, actual: Item) -> Iterator[str]:
        if (expected.tag, expected.kind) != (actual.tag, actual.kind):
            yield f"{describe(actual)} instead of {describe(expected)}"
        elif expected.tag in FREE or key_of(expected) == key_of(actual) == GENERATOR:
            return
        elif expected.kind == Types.STRUCTURE:
            yield from self._compare_fields(significant(expected), significant(actual))
        elif not self._matches(expected, actual.value):
            yield f"{describe(actual)} instead of {describe(expected)}"

    def _compare_fields(self, expected: list[Item], actual: list[Item]) -> Iterator[str]:
        keys = {key_of(field) for field in actual}
        lacking = [it for it in expected if key_of(it) not in keys]
        yield from (f"lacks {describe(field)}" for field in lacking)

        expected = [field for field in expected if field not in lacking]
        yield from (f"has the further {describe(field)}" for field in actual[len(expected) :])
        yield from (f"lacks {describe(field)}" for field in expected[len(actual) :])
        for wanted, got in zip(expected, actual):
            yield from self._compare(wanted, got)

    def _matches(self, expected: Item, value: Any) -> bool:
        if expected.value == NOW:
            return bool(abs(value - time.time()) < 600)

        is_free = expected.tag in GENERATED and self._is_of_created
        is_generated = is_free and len(value) == len(expected.value)
        if is_generated or str(expected.value).startswith("$"):
            return bool(self._chosen.setdefault(expected.value, value) == value)
        return bool(value == expected.value)


GENERATOR = (Tags.ATTRIBUTE, "Random Number Generator")


def key_of(field: Item) -> tuple[Tags, Any]:
    """What tells the entries of a list apart."""
    if field.tag == Tags.ATTRIBUTE:
        return field.tag, field.at(Tags.ATTRIBUTE_NAME).value

    is_entry = field.tag in (Tags.OPERATION, Tags.OBJECT_TYPE, Tags.ATTRIBUTE_NAME)
    return field.tag, field.value if is_entry else None


def significant(structure: Item) -> list[Item]:
    """The text of a failure is free, and an index of 0 may be left out."""
    fields = [field for field in structure.value if field.tag != Tags.RESULT_MESSAGE]
    return [field for field in fields if (field.tag, field.value) != (Tags.ATTRIBUTE_INDEX, 0)]


def is_unordered(operation: Operation, request: Item) -> bool:
    if operation == Operation.GET_ATTRIBUTES:
        return not request.at(Tags.REQUEST_PAYLOAD).all(Tags.ATTRIBUTE_NAME)
    return operation in (Operation.QUERY, Operation.GET_ATTRIBUTE_LIST)


def in_order_of(expected: Item, actual: Item) -> Item:
    """Sorts the payload like the expected one, and drops entries that the case lacks."""
    order = [key_of(field) for field in expected.at(Tags.RESPONSE_PAYLOAD).value]
    payload = actual.at(Tags.RESPONSE_PAYLOAD)
    named = [field for field in payload.value if key_of(field) in order or not key_of(field)[1]]

    def position(field: Item) -> int:
        return order.index(key_of(field)) if key_of(field) in order else len(order)

    ordered = payload._replace(value=sorted(named, key=position))
    return actual._replace(value=[ordered if it is payload else it for it in actual.value])


def describe(field: Item) -> str:
    names = {Tags.OPERATION: Operation, Tags.OBJECT_TYPE: enums.ObjectType}
    if field.tag in names:
        return f"{field.tag.name} {names[field.tag](field.value).name}"

    shown = key_of(field)[1] if field.kind == Types.STRUCTURE else field.value
    return f"{field.tag.name} {shown!r}"


def main(address: str, folder: str, *files: str) -> int:
    player = Player(Connection(address, Path(folder)))
    failed = 0

    for file in map(Path, files):
        differences = player.play(file)
        failed += bool(differences)
        print(f"{file.stem}: {'; '.join(differences) or 'passed'}")

    print(f"{len(files) - failed} of {len(files)} passed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
