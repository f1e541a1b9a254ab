"""The payloads that tests and the benchmark send most often."""

from __future__ import annotations

from kmip.core.enums import CryptographicAlgorithm, NameType, ObjectType, Tags

from wire import Item, attribute, item


def new_key(*attributes: Item) -> list[Item]:
    """For Create: an AES-256 key that encrypts and decrypts."""
    template = [
        attribute("Cryptographic Algorithm", CryptographicAlgorithm.AES),
        attribute("Cryptographic Length", 256),
        attribute("Cryptographic Usage Mask", 12),
        *attributes,
    ]
    kind = item(Tags.OBJECT_TYPE, ObjectType.SYMMETRIC_KEY)
    return [kind, item(Tags.TEMPLATE_ATTRIBUTE, template)]


def name(text: str) -> Item:
    kind = item(Tags.NAME_TYPE, NameType.UNINTERPRETED_TEXT_STRING)
    return attribute("Name", [item(Tags.NAME_VALUE, text), kind])


def identifier(text: str) -> Item:
    return item(Tags.UNIQUE_IDENTIFIER, text)


def identifiers(payload: Item) -> list[str]:
    return [found.value for found in payload.all(Tags.UNIQUE_IDENTIFIER)]


def material(payload: Item) -> bytes:
    """Takes the response to Get."""
    path = (Tags.SYMMETRIC_KEY, Tags.KEY_BLOCK, Tags.KEY_VALUE, Tags.KEY_MATERIAL)
    return bytes(payload.at(*path).value)
