"""Prints as JSON what still depends on the cluster: a sentence for each name.

The arguments are `ward` with an operator's options. Whatever cannot be read is listed too.
"""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from datetime import datetime, timedelta, timezone
from typing import Any

# Longer than a month, for an application that runs monthly.
LATELY = timedelta(days=35)
OWN_APPLICATIONS = ("app:collector", "app:kmip")


class Unknown(Exception):
    """The cluster has not answered completely."""


def routes() -> Iterator[tuple[str, str]]:
    for route in json.loads(ward("route", "list")):
        yield f"route:{route['device']}", "it has a route: move the device, and remove its routes"


def applications() -> Iterator[tuple[str, str]]:
    status = json.loads(ward("cluster", "status"))
    if not all(node["healthy"] for node in status["nodes"]):
        raise Unknown("a node is not healthy, and its audit log may have their calls")

    for identity in json.loads(ward("identity", "list")):
        name = identity["identity"].partition("@")[0]
        if identity["role"] != "app" or identity["state"] != "active" or name in OWN_APPLICATIONS:
            continue

        records = ward("audit", "tail", "--by", name, "--limit", "1").splitlines()
        last = max(map(time_of, map(json.loads, records)), default=None)
        if last and datetime.now(timezone.utc) - last < LATELY:
            yield name, f"it has called the cluster on {last:%Y-%m-%d}: move its data to other keys"


def scopes() -> Iterator[tuple[str, str]]:
    """An array may read its key only at a boot, so the last use proves nothing."""
    for scope in json.loads(ward("kmip", "status"))["scopes"]:
        if scope["live"]:
            advice = "decrypt or move what they protect, then run `ward kmip destroy`"
            yield f"kmip:{scope['name']}", f"it has live objects ({scope['live']}): {advice}"


def time_of(record: dict[str, Any]) -> datetime:
    return datetime.fromisoformat(record["time"].replace("Z", "+00:00"))


def ward(*arguments: str) -> str:
    command = [*sys.argv[1:], *arguments]
    result = subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if result.returncode != 0:
        raise Unknown(result.stderr.strip())
    return result.stdout


def main() -> None:
    users: dict[str, str] = {}
    readers: list[Callable[[], Iterator[tuple[str, str]]]] = [routes, applications, scopes]

    for read in readers:
        try:
            users.update(read())
        except (Unknown, OSError) as cause:
            users[f"unknown:{read.__name__}"] = f"they cannot be read: {cause}"
    print(json.dumps(users))


if __name__ == "__main__":
    main()
