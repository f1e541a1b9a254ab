"""A storage array that uses PyKMIP's client: storage_array.py ADDRESS FOLDER COMMAND ARGUMENT…

It prints a line of JSON for each result. A failure has `refused` with KMIP's reason, or `closed`.
Without a command it runs each line of its input, and prints `null` after the results of each.
"""

from __future__ import annotations

import itertools
import json
import logging
import os
import select
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from typing import Any

from kmip.core import enums
from kmip.core.factories.attributes import AttributeFactory
from kmip.pie.client import ProxyKmipClient
from kmip.pie.exceptions import KmipOperationFailure
from kmip.pie.objects import SymmetricKey

AES = enums.CryptographicAlgorithm.AES
Result = dict[str, Any]


def connect(address: str, folder: str) -> Any:
    host, _, port = address.rpartition(":")
    files = [os.path.join(folder, name) for name in ("client.pem", "client.key", "ca.pem")]
    client = ProxyKmipClient(host, int(port), *files, config_file=os.devnull)
    client.open()
    return client


def create(client: Any, name: str) -> Result:
    return {"id": client.create(AES, 256, name=name)}


def register(client: Any, name: str) -> Result:
    value = os.urandom(32)
    return {"id": client.register(SymmetricKey(AES, 256, value, name=name)), "value": value.hex()}


def rekey(client: Any, name: str) -> Result:
    return {"id": client.rekey(uid=only_holder(client, name))}


def destroy(client: Any, name: str) -> Result:
    holder = only_holder(client, name)
    client.destroy(holder)
    return {"id": holder}


def get(client: Any, uid: str) -> Result:
    return {"id": uid, "value": client.get(uid).value.hex()}


def locate(client: Any, name: str) -> Result:
    condition = AttributeFactory().create_attribute(enums.AttributeType.NAME, name)
    return {"ids": client.locate(attributes=[condition])}


def only_holder(client: Any, name: str) -> str:
    """Without one, the server is asked for an id that it cannot have."""
    (holder,) = locate(client, name)["ids"] or ["none"]
    return str(holder)


def attempt(address: str, folder: str, action: Callable[[Any, str], Result], text: str) -> Result:
    try:
        with closing(connect(address, folder)) as client:
            return action(client, text)
    except KmipOperationFailure as failure:
        return {"refused": failure.reason.name, "message": failure.message}
    except (OSError, EOFError) as error:
        return {"closed": repr(error)}


def names_until_input_ends(prefix: str) -> Iterator[str]:
    names = (f"{prefix}-{number}" for number in itertools.count())
    return itertools.takewhile(lambda _: not select.select([sys.stdin], [], [], 0)[0], names)


def run(address: str, folder: str, arguments: Sequence[str]) -> None:
    """An argument such as `get` names the command for those after it."""
    commands = {it.__name__: it for it in (create, register, rekey, destroy, get, locate)}
    action = commands[arguments[0]]

    for argument in arguments:
        if argument in commands:
            action = commands[argument]
            continue

        is_endless = argument.endswith("-*")
        for text in names_until_input_ends(argument[:-2]) if is_endless else [argument]:
            print(json.dumps(attempt(address, folder, action, text)), flush=True)


def main(address: str, folder: str, *arguments: str) -> None:
    if arguments:
        return run(address, folder, arguments)

    for line in sys.stdin:
        run(address, folder, line.split())
        print("null", flush=True)


if __name__ == "__main__":
    logging.disable()
    main(*sys.argv[1:])
