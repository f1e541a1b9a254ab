"""Finds what forbids enrolling a host: one that looks empty may only lack its disk."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

Table = Mapping[str, Any]


def enrolment_problems(plan: Table, found: Table, options: Table, site: Table) -> list[str]:
    """Takes the result of `ward_plan`, and its arguments."""
    new = [service for service in plan["services"] if service not in found["enrolled"]]
    name = options["name"]
    may_replace = name in options["replace"]

    if new and site["is_cluster_unknown"]:
        problem = (
            f"This host has no identity as {', '.join(new)}, and no node answers whether it had "
            "one. Start the nodes first, with `systemctl start ward-node`. "
            "To continue a first installation, add -e ward_new_cluster=true."
        )
        return [problem]

    problems: list[str] = []
    if "node" in new and site["cluster"]:
        problems += _node_problems(name, site)
    if "gateway" in new and site["cluster"] and not may_replace:
        problems += _gateway_problems(name, site)
    if "gateway" in found["enrolled"] and site["cluster"] and may_replace:
        problems += _replacement_problems(name, site)

    # The daily backups of an empty collector would displace the good ones.
    if "collector" in new and site["has_collector_backups"] and not may_replace:
        problems.append(
            "The share has backups of a collector, but this host lacks its identity. "
            f"{_advice(name)}"
        )
    return problems


def _node_problems(name: str, site: Table) -> Iterator[str]:
    cluster = site["cluster"]

    for member, number in cluster["nodes"].items():
        address = member.rpartition(":")[0]
        advice = f"If that is lost, run `ward node remove {number}`, then the playbook."

        # A member that was enrolled by its host name may be this host too.
        is_missing = member in cluster["unreachable"] and address not in site["node_addresses"]

        if address == site["hosts"][name]["address"]:
            yield (
                f"This host was node-{number}, and /var/lib/ward/node has no identity. "
                f"Mount its disk. {advice}"
            )
        elif is_missing:
            yield (
                f"node-{number} at {address} does not answer, and no host of this run has its "
                f"identity. Start it, or if it was this host, mount its disk. {advice}"
            )


def _gateway_problems(name: str, site: Table) -> Iterator[str]:
    identity = site["hosts"][name]["id"]

    if _is_listed(identity, site):
        yield f"The cluster knows {identity}, but this host lacks its identity. {_advice(name)}"


def _replacement_problems(name: str, site: Table) -> Iterator[str]:
    """The cluster lists neither a revoked gateway, nor a new one before its first start."""
    if not _is_listed(site["hosts"][name]["id"], site):
        yield (
            "This host still has a gateway's identity, which the playbook does not overwrite. If "
            "that is revoked, stop ward-gateway and rename /var/lib/ward/gateway. Do not delete "
            "it: on a core, it contains the archive. If an interrupted run has enrolled this host, "
            "leave out ward_replace."
        )


def _is_listed(identity: str, site: Table) -> bool:
    return any(gateway["id"] == identity for gateway in site["cluster"]["gateways"])


def _advice(name: str) -> str:
    return (
        "Mount its disk. To replace it, read docs/operate/playbook.md, "
        f"and add -e ward_replace={name}."
    )


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        return {"ward_enrolment_problems": enrolment_problems}
