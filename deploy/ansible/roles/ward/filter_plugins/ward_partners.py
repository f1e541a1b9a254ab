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

    own = _rank(gateways[name])
    best = max(_rank(gateways[partner]) for partner in partners)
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
    running = [partner for partner in partners if _condition(gateways[partner]) >= own]
    losses = [_losses(gateways[name], gateways[partner]) for partner in running]
    if not all(losses):
        return ""

    faults = [fault for of_partner in losses for fault in of_partner]
    causes = sorted({f"{fault['reason']} at {fault['gateway']}" for fault in faults})
    detail = f" ({', '.join(causes)})" if causes else ""

    # An edge that does not list a core is repaired at that edge.
    reporters = {fault["gateway"] for fault in faults}
    hosts = [it for it, host in site["hosts"].items() if it != name and host["id"] in reporters]
    limit = ",".join(dict.fromkeys(["nodes", *partners, *hosts]))
    return (
        f"{', '.join(partners)} cannot take over its devices{detail}: see `ward cluster status`. "
        f"Repair that first, by hand or with --limit {limit}"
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
    # Nodes and gateways of 0.4.0 report none, and must not stop their own upgrade.
    spare_faults = (status.get("delivery") or {}).get("spare_faults", [])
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
            "spare_faults": [fault for fault in spare_faults if fault["spare"] == report["id"]],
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


def _rank(gateway: Table) -> tuple[Condition, bool]:
    return _condition(gateway), not gateway["spare_faults"]


def _losses(gateway: Table, partner: Table) -> list[Table]:
    """Where the partner is no spare. A restart loses nothing where the gateway fails too."""
    shared = {_scope(fault) for fault in gateway["spare_faults"]}
    return [fault for fault in partner["spare_faults"] if _scope(fault) not in shared]


def _scope(fault: Table) -> tuple[str, str, str, int]:
    """Which traffic a spare's fault concerns. The members of a group report their own."""
    edge = "" if fault["gateway"] == fault["spare"] else fault["gateway"]
    return edge, fault["device"], fault["service"], fault["routes"]


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        functions = (goes_first, partner_problem, address_problems)
        return {f"ward_{function.__name__}": function for function in functions}
