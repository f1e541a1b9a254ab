"""Filters about the whole installation. They run on the control machine, and do no I/O."""

from __future__ import annotations

import base64
import ipaddress
import json
import math
import re
from collections.abc import Mapping
from typing import Any

import tomllib

Table = Mapping[str, Any]

GROUPS = ("nodes", "collector", "cores", "edges", "boxes", "console")
METRICS_PORTS = {"nodes": 7103, "cores": 7203, "edges": 7203, "boxes": 7203, "collector": 7303}
NODE_EXPORTER_PORT = 9100
# That of the package's keepalived.conf.
ROUTER_ID = 87


def site(
    hostvars: Table, groups: Table, selected: list[str], may_create: bool, is_restore: bool = False
) -> Table:
    """What the plan of each host needs to know of the others, and what forbids the run."""
    hosts = _hosts(hostvars, groups)
    results = {name: hostvars[name].get("ward_survey", {}) for name in hosts}
    surveys = {name: json.loads(it["stdout"]) for name, it in results.items() if it.get("rc") == 0}
    skipped = [name for name in hosts if name not in surveys]

    nodes = [name for name in groups.get("nodes", []) if name in surveys]
    members = [name for name in nodes if "node" in surveys[name]["enrolled"]]
    answering = [name for name in members if surveys[name]["cluster"]]
    # The host of a stopped node gets its answer from the others, but serves no metrics.
    running = [name for name in answering if surveys[name]["is_node_running"]]
    member = next(iter(running + answering + members + nodes), None)
    with_operator = [name for name in members if surveys[name]["has_operator"]]

    problems = [
        f"{name} does not answer. Repair it, or leave it out with --limit 'all:!{name}'."
        for name in skipped
        if name in selected and hosts[name]["groups"] != ["boxes"]
    ]
    if len({surveys[name]["cluster"]["id"] for name in answering}) > 1:
        problems.append("The nodes belong to different clusters. Correct the group `nodes`.")
    if not nodes:
        problems.append("This run has no host of the group `nodes`. Add it to any --limit.")
    elif not members and not is_restore:
        problems += _problems_of_new_cluster(surveys, skipped, may_create)

    # An installation may be interrupted between `ward init` and the first start of that node.
    identities = [service for survey in surveys.values() for service in survey["enrolled"]]
    is_first_installation = may_create and not skipped and identities == ["node"]
    is_starting = is_first_installation or is_restore

    return {
        "hosts": hosts,
        "skipped": skipped,
        "problems": problems,
        "is_new": not members,
        "is_cluster_unknown": bool(members) and not answering and not is_starting,
        "member": member,
        "member_ops": _ops(surveys[str(member)]) if members else None,
        "node_versions": [surveys[name]["version"] for name in members],
        "operator_host": next(iter(with_operator), member),
        "has_first_operator": bool(with_operator),
        "lacks_collector": "collector" not in identities,
        "cluster": surveys[answering[0]]["cluster"] if answering else None,
        # A new host has not mounted the share yet, but the nodes have.
        "has_collector_backups": any(it["has_collector_backups"] for it in surveys.values()),
        "share_uids": _share_uids(hosts, surveys),
        "own_addresses": {name: list(it.get("interfaces", [])) for name, it in surveys.items()},
        "node_addresses": _node_addresses(hosts, surveys),
        "seal_file": _seal_file(surveys[str(member)]) if members else "/etc/ward/seal/root",
    }


def _problems_of_new_cluster(surveys: Table, skipped: list[str], may_create: bool) -> list[str]:
    """Empty nodes may have lost their disks, and a new cluster has none of the former keys."""
    restore = "Mount the nodes' disks, or restore the cluster with restore.yml."

    if enrolled := [name for name, survey in surveys.items() if survey["enrolled"]]:
        return [f"No node has a cluster, but one has enrolled {', '.join(enrolled)}. {restore}"]
    if not may_create:
        return [f"No node has a cluster. {restore} To create one, add -e ward_new_cluster=true."]
    if skipped:
        return [f"A new cluster needs an answer of every host, also of {', '.join(skipped)}."]
    return []


def _share_uids(hosts: Table, surveys: Table) -> dict[str, str]:
    """The uid of `ward` on each host that has that user, and writes to the backup share."""
    return {
        name: survey["uid"]
        for name, survey in surveys.items()
        if survey["uid"] and {"nodes", "collector"} & set(hosts[name]["groups"])
    }


def _node_addresses(hosts: Table, surveys: Table) -> list[str]:
    """The addresses and host names, without ports, of the nodes that are not known to be empty."""
    addresses = []

    for name, host in hosts.items():
        is_empty = name in surveys and "node" not in surveys[name]["enrolled"]
        if "nodes" not in host["groups"] or is_empty:
            continue

        addresses.append(host["address"])
        settings = _node_settings(surveys[name]) if name in surveys else {}
        for table in ("listen", "advertise"):
            if api := settings.get(table, {}).get("api"):
                addresses.append(api.rpartition(":")[0])

    return addresses


def _ops(survey: Table) -> str:
    return str(_node_settings(survey).get("listen", {}).get("ops", ""))


def _seal_file(survey: Table) -> str:
    return str(_node_settings(survey).get("seal", {}).get("file", {}).get("path", ""))


def _node_settings(survey: Table) -> Table:
    try:
        return tomllib.loads(survey["settings"].get("node", ""))
    except tomllib.TOMLDecodeError:
        # That host's plan names the mistake, and stops the run.
        return {}


def _hosts(hostvars: Table, groups: Table) -> dict[str, Table]:
    hosts: dict[str, Table] = {}
    members = {group: list(groups.get(group, [])) for group in GROUPS}

    for name in dict.fromkeys(name for names in members.values() for name in names):
        variables = hostvars[name]
        address = variables.get("ward_address", variables.get("ansible_host", name))
        # A box's address changes when its bed moves, and its device could read the metrics.
        is_scraped = groups.get("monitoring") and name not in members["boxes"]

        hosts[name] = {
            "id": variables.get("ward_id", name),
            "groups": [group for group in GROUPS if name in members[group]],
            "address": address,
            "ssh_port": int(variables.get("ansible_port", 22)),
            "metrics": variables.get("ward_metrics_address", address if is_scraped else None),
            "floating": variables.get("ward_floating"),
            "router_id": int(variables.get("ward_router_id", ROUTER_ID)),
            "tolerated_faults": variables.get("ward_tolerated_faults", []),
        }
    return hosts


def node_apis(hostvars: Table, groups: Table) -> list[str]:
    """Where the inventory's nodes would answer."""
    hosts = _hosts(hostvars, groups)
    return [f"{hosts[name]['address']}:7100" for name in groups.get("nodes", [])]


def targets(hostvars: Table, groups: Table) -> list[Table]:
    """Follows the inventory alone, so that a host that is off stays a target."""
    hosts = {name: it for name, it in _hosts(hostvars, groups).items() if it["metrics"]}
    processes: list[Table] = [
        {"targets": [f"{host['metrics']}:{METRICS_PORTS[group]}"], "labels": {"host": name}}
        for name, host in hosts.items()
        for group in host["groups"]
        if group in METRICS_PORTS
    ]

    # The alert WardCollectorBackupTooOld expects a backup of each target with this label.
    exporters: list[Table] = [
        {
            "targets": [f"{host['metrics']}:{NODE_EXPORTER_PORT}"],
            "labels": {"host": name, "backup_of": "collector"},
        }
        for name, host in hosts.items()
        if "collector" in host["groups"]
    ]
    return processes + exporters


def keepalived(shipped: str, pair: Table, has_floating_mac: bool) -> str:
    """Writes a host's own values into the keepalived.conf of the package."""
    floating = ipaddress.IPv4Interface(pair["floating"])
    router_id = pair["router_id"]
    peers = "".join(f"        {peer}\n" for peer in pair["peers"])
    replacements = {
        r"^\$INTERFACE=.*": f"$INTERFACE={pair['interface']}",
        r"^\$ADDRESS=.*": f"$ADDRESS={floating.ip}",
        r"^\$ROUTER_ID=.*": f"$ROUTER_ID={router_id}",
        r"^\$MAC=.*": f"$MAC=00:00:5e:00:01:{router_id:02x}",
        r"(?<=\$\{ADDRESS\}/)24": str(floating.network.prefixlen),
        r"(^ +@.*\n)+": peers,
    }
    if not has_floating_mac:
        replacements[r"^ +floating_mac\n"] = ""
        replacements[r"^vrrp_script floating_mac \{\n( .*\n)+\}\n"] = ""

    text = shipped
    for pattern, replacement in replacements.items():
        text, count = re.subn(pattern, replacement, text, flags=re.MULTILINE)
        if count != 1:
            raise ValueError(f"keepalived.conf lacks {pattern}: use the playbook of its release")
    return text


def is_backed_up(metrics: str) -> bool:
    """Whether a node's metrics show a verified backup with every change."""
    values = dict(re.findall(r"^ward_backup_(\w+) (\S+)$", metrics, flags=re.MULTILINE))
    is_verified = math.isfinite(float(values.get("verified_age_seconds", "inf")))
    return is_verified and values.get("failing") == "0" and values.get("unsaved_changes") == "0"


def is_same_key(trusted: str, offered: str) -> bool:
    """Whether two exports of OpenPGP have one primary key, as before and after it was extended."""
    try:
        return _first_packet(trusted) == _first_packet(offered)
    except (ValueError, IndexError):
        return False


def _first_packet(armoured: str) -> bytes:
    """RFC 9580, section 4.2. An RSA key has a length of two bytes, in either format."""
    lines = armoured.partition("\n\n")[2].splitlines()
    data = base64.b64decode("".join(line for line in lines if not line.startswith(("=", "-"))))

    if data[0] == 0x99:
        length = int.from_bytes(data[1:3])
    elif data[0] == 0xC6:
        length = ((data[1] - 192) << 8) + data[2] + 192
    else:
        raise ValueError("no public key")
    return data[3 : 3 + length]


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        functions = (site, node_apis, targets, keepalived, is_backed_up, is_same_key)
        return {f"ward_{function.__name__}": function for function in functions}
