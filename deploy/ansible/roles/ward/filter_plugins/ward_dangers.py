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
    "archive.store.folder",
    "archive.store.url",
    "backup.folder",
    "backup.store.url",
    "data_dir",
    "identity_dir",
    "inline.device_port",
    "seal.file.path",
    "state_dir",
)
# A lower value deletes data. These are the defaults.
LIMITS = {
    "archive.keep_days": math.inf,
    "backup.audit_retention_days": 2555,
    "backup.retention_days": 30,
    "store_max_mib": 2048,
}
COLLECTOR_DEFAULTS = dict.fromkeys(("data_dir", "identity_dir"), "/var/lib/ward/collector")


def dangers(plan: Table, found: Table) -> list[str]:
    """Takes the result of `ward_plan`, and the output of files/survey.py."""
    problems = []

    for service, former in found["settings"].items():
        text = plan["services"].get(service, {}).get("text")
        if not text or service not in found["enrolled"]:
            continue

        defaults = COLLECTOR_DEFAULTS if service == "collector" else {}
        before = {**defaults, **tomllib.loads(former)}
        after = {**defaults, **tomllib.loads(text)}
        # Nothing answers at their former addresses.
        for core in before.get("core", []):
            core["address"] = plan["moved_cores"].get(core["id"], core["address"])

        for find_risks in (_losses, _device_losses, _waits, _plain_text):
            problems += [
                f"{service}.toml, {risk}. Correct the inventory, or add -e ward_confirm=true."
                for risk in find_risks(before, after)
            ]

    return problems


def _losses(before: Table, after: Table) -> Iterator[str]:
    for key, former, planned in _changes(before, after):
        if _is_dangerous(key, former, planned):
            values = f"{json.dumps(former)} -> {json.dumps(planned)}"
            yield f"{key}: {values} can lose data or cut devices off"


def _device_losses(before: Table, after: Table) -> Iterator[str]:
    """A device's first entry overrides the archive's values. `_losses` finds changed entries."""
    archive = before.get("archive", {})
    known = [device.get("id") for device in archive.get("device", [])]

    for device in after.get("archive", {}).get("device", []):
        name = device.get("id")
        if name in known:
            continue

        days = device.get("keep_days")
        if _is_dangerous("archive.keep_days", archive.get("keep_days"), days):
            yield f"archive.device: keep_days = {days} deletes messages of {name}"
        if device.get("payloads") is False:
            yield f"archive.device: payloads = false archives no more messages of {name}"


def _waits(before: Table, after: Table) -> Iterator[str]:
    for who in sorted(_waiting(after) - _waiting(before)):
        yield f"archive: {who} would wait, also with alarms, while the archive cannot store"


def _waiting(settings: Table) -> set[str]:
    """The devices whose own entry makes them wait for the archive, and `[archive]` for all."""
    archive = settings.get("archive", {})
    tables = {str(device.get("id")): device for device in archive.get("device", [])}
    tables["every device"] = archive

    return {
        who
        for who, table in tables.items()
        if table.get("fail_mode") == "stop" or table.get("durable") is True
    }


def _plain_text(before: Table, after: Table) -> Iterator[str]:
    # Not by `_changes`, since an empty table `tls` switches TLS on too.
    for kind in ("route_profile", "service_profile"):
        for name, profile in before.get(kind, {}).items():
            if "tls" in profile and "tls" not in after.get(kind, {}).get(name, {}):
                yield f"{kind}.{name}.tls: without it, messages go in plain text"

    for name, former in before.get("tls", {}).items():
        planned = after.get("tls", {}).get(name, {})
        if planned.get("also_plain") and not former.get("also_plain"):
            yield f"tls.{name}.also_plain: with it, messages may go in plain text"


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
    if key in LIMITS:
        former, planned = (LIMITS[key] if it is None else it for it in (before, after))
        # Ward's own check refuses a value that is no number.
        return isinstance(planned, (int, float)) and planned < former
    if isinstance(before, list):
        return any(item not in (after or []) for item in before)
    return key in GUARDED_KEYS and before is not None


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        return {"ward_dangers": dangers}
