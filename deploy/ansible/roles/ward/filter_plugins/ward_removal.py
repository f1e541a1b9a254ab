"""Finds what forbids removing Ward. It does no I/O."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

import tomllib

Table = Mapping[str, Any]


def is_removal_decided(hostvars: Table, site: Table) -> bool:
    """Whether an earlier run has passed the checks, which need the nodes that it has removed."""
    surveys = _surveys(hostvars, site).values()
    return all("removal" in survey["marks"] for survey in surveys if survey["version"])


def removal_problems(hostvars: Table, site: Table, users: str, despite: str) -> list[str]:
    """`users` is the output of files/users.py, and empty if that has not run."""
    obstacles = dict(_of_hosts(hostvars, site))
    obstacles.update(json.loads(users) if users else {"unknown:cluster": "no operator can ask it"})

    accepted = {name.strip() for name in despite.split(",")}
    left = [f"{name}: {why}" for name, why in obstacles.items() if name not in accepted]
    if not left:
        return []

    override = f"-e ward_remove_despite={','.join(obstacles)}"
    unread = {f"unknown:{name}" for name in ("cluster", "routes", "applications", "scopes")}
    if obstacles.keys() & unread:
        left.append("If an identity was refused, name an administrator with ward_operator_options.")
    return [
        "Nothing was removed, since these may still need Ward:",
        *left,
        f"See docs/operate/upgrade.md. To cut them off, name each: {override}",
    ]


def _of_hosts(hostvars: Table, site: Table) -> Iterator[tuple[str, str]]:
    for name in site["skipped"]:
        yield f"unknown:{name}", "that host is not in this run, or does not answer"

    ids = {host["id"] for host in site["hosts"].values()}
    for gateway in (site["cluster"] or {}).get("gateways", []):
        if gateway["id"] not in ids:
            yield f"unknown:{gateway['id']}", "that gateway is not in the inventory"

    for name, survey in _surveys(hostvars, site).items():
        try:
            settings = tomllib.loads(survey["settings"].get("gateway", ""))
        except tomllib.TOMLDecodeError:
            yield f"unknown:{name}", "its gateway.toml cannot be read"
            continue

        # Its device may only be switched off, so a link would prove nothing.
        if "inline" in settings and survey["version"]:
            yield f"box:{name}", "it may be in line: plug its device's cable into the wall"
        for route in (*settings.get("route", []), *settings.get("reverse_route", [])):
            yield f"route:{route.get('device')}", f"it has a route in the gateway.toml of {name}"


def _surveys(hostvars: Table, site: Table) -> Table:
    answering = [name for name in site["hosts"] if name not in site["skipped"]]
    return {name: json.loads(hostvars[name]["ward_survey"]["stdout"]) for name in answering}


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        functions = (is_removal_decided, removal_problems)
        return {f"ward_{function.__name__}": function for function in functions}
