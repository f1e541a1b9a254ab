"""Finds what forbids a restore, and what it needs. It does no I/O."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

Table = Mapping[str, Any]


def restore_problems(hostvars: Table, site: Table, is_restore: bool) -> list[str]:
    """A node's data counts as this restore's only on a host that has its mark."""
    answering = [name for name in site["hosts"] if name not in site["skipped"]]
    surveys = {name: json.loads(hostvars[name]["ward_survey"]["stdout"]) for name in answering}
    marked = [name for name, survey in surveys.items() if "restore" in survey["marks"]]

    if not is_restore:
        is_begun = any("node" in surveys[name]["enrolled"] for name in marked)
        return ["A restore was interrupted. Run restore.yml again."] if is_begun else []

    problems = [
        f"{name} has the data of a node, and a restore would lose what is newer than the backups. "
        "If the cluster works, use site.yml. Otherwise see docs/operate/recovery.md, stop "
        "ward-node there, and move /var/lib/ward/node aside."
        for name, survey in surveys.items()
        if survey["has_node_data"] and name not in marked
    ]

    own = {site["hosts"][name]["address"] for name, it in surveys.items() if it["has_node_data"]}
    reached = {api for survey in surveys.values() for api in survey["answering_nodes"]}
    problems += [
        f"A former node answers at {api}. Two clusters would then each lack the other's changes. "
        "Repair the cluster with that node, or stop it for good: docs/operate/recovery.md."
        for api in sorted(reached)
        if api.rpartition(":")[0] not in own
    ]
    return problems


def shares_needed(backup: str) -> int:
    """Takes the output of `ward backup show`."""
    return max(int(seal["threshold"] or 0) for seal in json.loads(backup)["seals"])


def seal_requests(status: str) -> Table:
    """Takes the output of `ward seal status`. A restore with shares has added a new seal file."""
    files = [seal for seal in json.loads(status)["seals"] if seal["kind"] == "file"]
    has_new_file = any(seal["opens_at"] for seal in files)
    lost = [seal["name"] for seal in files if has_new_file and not seal["opens_at"]]
    return {f"remove the lost seal {name}": ["seal", "remove", name] for name in lost}


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        functions = (restore_problems, shares_needed, seal_requests)
        return {f"ward_{function.__name__}": function for function in functions}
