"""Finds what forbids enrolling a host, which may only lack its disk, and what it needs."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

Table = Mapping[str, Any]

# Long enough for a run with many boxes. The token is only in the memory of that run.
TOKEN_SECONDS = 12 * 3600
# The cluster stores 64 requests for approval.
REQUESTS_MAX = 50


def enrolment_problems(plan: Table, found: Table, options: Table, site: Table) -> list[str]:
    """Takes the result of `ward_plan`, and its arguments."""
    new = [service for service in plan["services"] if service not in found["enrolled"]]
    name = options["name"]
    is_replaced = name in options["replace"]
    may_replace = is_replaced or options["is_restore"]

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
    if "gateway" in found["enrolled"] and site["cluster"] and is_replaced:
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
        "Mount its disk. To replace it, read docs/operate/recovery.md, "
        f"and add -e ward_replace={name}."
    )


def requests(hostvars: Table, site: Table) -> dict[str, list[str]]:
    """The arguments of the operator's commands for this run's new services, by their purpose."""
    commands = {}
    for name in site["hosts"]:
        if "ward_plan" not in hostvars[name]:
            continue

        for service, planned in hostvars[name]["ward_plan"]["services"].items():
            is_first_node = service == "node" and name == site["member"]
            if service in hostvars[name]["ward_found"]["enrolled"] or is_first_node:
                continue
            if service == "collector":
                commands["register the collector"] = ["collector", "register", *planned["register"]]
            commands[f"invite the {service} on {name}"] = invitation(planned, name, site)

    return dict(list(commands.items())[:REQUESTS_MAX])


def invitation(planned: Table, name: str, site: Table) -> list[str]:
    """Equal requests would share one approval, so the tokens of nodes differ in their lifetime."""
    nodes = [host for host, it in site["hosts"].items() if "nodes" in it["groups"]]
    number = nodes.index(name) if name in nodes else 0
    return ["token", "add", *planned["invite"], "--ttl", f"{TOKEN_SECONDS + number}s"]


def are_decided(answer: str, ids: list[str]) -> bool:
    """Takes the output of `ward approval list`, which no longer has a rejected request."""
    if not answer:
        return False
    return all(it["approver"] for it in json.loads(answer) if it["id"] in ids)


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        functions = (enrolment_problems, requests, invitation, are_decided)
        return {f"ward_{function.__name__}": function for function in functions}
