"""Finds what the cluster lacks for KMIP listeners. It does no I/O."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

Table = Mapping[str, Any]


def kmip_requests(status: str, names: list[str]) -> dict[str, list[str]]:
    """Takes the output of `ward kmip status`. No name is dropped, since clients may use it."""
    described = json.loads(status)
    commands = {}
    if not described["listeners"]:
        commands["let the listeners serve KMIP"] = ["kmip", "grant", "app:kmip"]

    certificate = described["certificate"] or {"names": [], "issued_by_ward": True}
    present = certificate["names"]
    if certificate["issued_by_ward"] and not set(names) <= set(present):
        hosts = sorted({*present, *names})
        commands["issue the certificate for KMIP"] = ["kmip", "certificate", "issue", *hosts]
    return commands


def kmip_lacking_names(status: str, names: list[str]) -> list[str]:
    """Those that an imported certificate lacks, which the playbook never replaces."""
    certificate = json.loads(status)["certificate"]
    if not certificate or certificate["issued_by_ward"]:
        return []
    return [name for name in names if name not in certificate["names"]]


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        functions = (kmip_requests, kmip_lacking_names)
        return {f"ward_{function.__name__}": function for function in functions}
