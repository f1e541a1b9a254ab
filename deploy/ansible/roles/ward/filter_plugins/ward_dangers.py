"""Finds the changes of a host's settings that need `ward_confirm`."""

from __future__ import annotations

import json
import math
from collections.abc import Iterator, Mapping
from typing import Any

import tomllib

Table = Mapping[str, Any]

# Without their former values, messages are lost or devices are cut off.
GUARDED_KEYS = (
    "archive.dir",
    "archive.mode",
    "backup.folder",
    "data_dir",
    "inline.device_port",
    "seal.file.path",
    "state_dir",
)


def dangers(plan: Table, found: Table) -> list[str]:
    """Takes the result of `ward_plan`, and the output of files/survey.py."""
    problems = []

    for service, former in found["settings"].items():
        text = plan["services"].get(service, {}).get("text")
        if not text or service not in found["enrolled"]:
            continue

        for key, before, after in _changes(tomllib.loads(former), tomllib.loads(text)):
            if _is_dangerous(key, before, after):
                problems.append(
                    f"{service}.toml, {key}: {json.dumps(before)} -> {json.dumps(after)} "
                    "can lose data or cut devices off. "
                    "Correct the inventory, or add -e ward_confirm=true."
                )

    return problems


def _changes(before: Table, after: Table, prefix: str = "") -> Iterator[tuple[str, Any, Any]]:
    """Each key whose value differs, with both values. A missing one is `None`."""
    for key in sorted({*before, *after}):
        values = (before.get(key), after.get(key))

        if any(isinstance(value, Mapping) for value in values):
            former, planned = (value if isinstance(value, Mapping) else {} for value in values)
            yield from _changes(former, planned, f"{prefix}{key}.")
        elif values[0] != values[1]:
            yield (prefix + key, *values)


def _is_dangerous(key: str, before: Any, after: Any) -> bool:
    if key == "archive.keep_days":
        return bool((after or math.inf) < (before or math.inf))
    if isinstance(before, list):
        return any(item not in (after or []) for item in before)
    return key in GUARDED_KEYS and before is not None


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        return {"ward_dangers": dangers}
