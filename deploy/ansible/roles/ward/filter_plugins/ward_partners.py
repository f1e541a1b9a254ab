"""Judges redundant gateways by `ward cluster status`: all cores, and the edges of one group."""

from __future__ import annotations

import json
from collections.abc import Mapping
from enum import IntEnum
from typing import Any

import tomllib

Table = Mapping[str, Any]

# The status retains the last faults of a gateway whose lease has ended.
LEASE_MS = 10_000
# A gateway sees only its own host, so only the cluster reports these.
ADDRESS_FAULTS = {
    "ADDRESS_CONFLICT": "permit VRRP (IP protocol 112) between the edges of its pair",
    "ADDRESS_UNASSIGNED": "check keepalived and the cables",
}


class Condition(IntEnum):
    """Is ordered, so that the worst of several partners can always be restarted."""

    OFF = 0
    FAULTY = 1
    WELL = 2


def goes_first(site: Table, name: str, found: Table) -> bool:
    """Whether this gateway is a standby, or worse than a partner."""
    gateways = _gateways(site["cluster"] or {}, site)
    partners = _partners(name, gateways)
    if not partners:
        return False

    own = _condition(gateways[name])
    best = max(_condition(gateways[partner]) for partner in partners)
    if own != best:
        return own < best

    floating = tomllib.loads(found["settings"].get("gateway", "")).get("floating", [])
    return bool(floating) and not any(address in found["interfaces"] for address in floating)


def partner_problem(answer: str, name: str, site: Table) -> str:
    """Why this gateway may not be restarted; empty if it may."""
    if not answer:
        return "`ward cluster status` has failed, so its partners are unknown: repair the nodes"

    gateways = _gateways(json.loads(answer), site)
    partners = _partners(name, gateways)
    if not partners:
        return ""

    # Only a gateway that runs and has a lease is restarted, whatever the cluster last heard.
    own = Condition.FAULTY if gateways[name]["faults"] else Condition.WELL
    if any(_condition(gateways[partner]) >= own for partner in partners):
        return ""

    return (
        f"{', '.join(partners)} cannot take over its devices: see `ward cluster status`. "
        f"Repair that first, by hand or with --limit nodes,{','.join(partners)}"
    )


def address_problems(answer: str, site: Table) -> list[str]:
    """The edges of this run whose floating address is on no host, or on several."""
    if not answer:
        return ["`ward cluster status` has failed: repair the nodes."]

    return [
        f"{name} has the fault {reason}: {ADDRESS_FAULTS[reason]}."
        for name, gateway in _gateways(json.loads(answer), site).items()
        for reason in sorted(gateway["faults"].intersection(ADDRESS_FAULTS))
        if name not in site["skipped"]
    ]


def _gateways(status: Table, site: Table) -> dict[str, Table]:
    """By host, the cores and edges of the inventory, with the faults that it does not tolerate."""
    reports = {gateway["id"]: gateway for gateway in status.get("gateways", [])}
    gateways: dict[str, Table] = {}

    for name, host in site["hosts"].items():
        report = reports.get(host["id"])
        if not report or not {"cores", "edges"}.intersection(host["groups"]):
            continue

        faults = {fault["reason"] for fault in report["faults"]}
        has_lease = report["heard_ms"] is not None and report["heard_ms"] <= LEASE_MS
        gateways[name] = {
            # A standby may be in the group that has the id of a gateway without one.
            "group": None if report["role"] == "core" else report.get("group") or report["id"],
            # One that starts or stops has a lease, and is neither healthy nor faulty.
            "runs": bool(report["healthy"] or (faults and has_lease)),
            "faults": faults - set(host["tolerated_faults"]),
        }

    return gateways


def _partners(name: str, gateways: Table) -> list[str]:
    if name not in gateways:
        return []

    group = gateways[name]["group"]
    return [other for other in gateways if other != name and gateways[other]["group"] == group]


def _condition(gateway: Table) -> Condition:
    if not gateway["runs"]:
        return Condition.OFF
    return Condition.FAULTY if gateway["faults"] else Condition.WELL


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        functions = (goes_first, partner_problem, address_problems)
        return {f"ward_{function.__name__}": function for function in functions}
