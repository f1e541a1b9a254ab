"""Finds mistakes in the inventory before any host is contacted. The other filters rely on it."""

from __future__ import annotations

import ipaddress
import itertools
import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from difflib import get_close_matches
from typing import Any, NamedTuple

Table = Mapping[str, Any]

GATEWAY_GROUPS = {"cores", "edges", "boxes"}
GROUPS = {"nodes", "collector", "console", "monitoring", *GATEWAY_GROUPS}


class Form(NamedTuple):
    """What a variable's value must be."""

    description: str
    accepts: Callable[[Any], object]

    def or_empty(self) -> Form:
        return Form(self.description, lambda value: value in (None, "") or self.accepts(value))


def inventory_problems(hostvars: Table, groups: Table) -> list[str]:
    """Also checks the hosts that `--limit` leaves out, since the others' settings name them."""
    memberships: dict[str, set[str]] = defaultdict(set)
    for group in sorted(GROUPS):
        for name in groups.get(group, []):
            memberships[name].add(group)
    hosts = {name: _variables(hostvars[name]) for name in memberships}

    # A mistake in a group's variable is reported once.
    concerned = defaultdict(list)
    for name, variables in hosts.items():
        found = list(_form_problems(variables))
        for problem in found or _host_problems(name, variables, memberships[name]):
            concerned[problem].append(name)

    problems = [f"{_some(names)}: {problem}" for problem, names in concerned.items()]
    related = itertools.chain(_conflicts(hosts, memberships), _references(hosts, memberships))
    return [*_group_problems(groups), *(problems or dict.fromkeys(related))]


def _variables(variables: Table) -> Table:
    # Reading a variable evaluates it, so those of other playbooks are not read.
    known = {*FORMS, "ansible_host", "ansible_port"}
    return {name: variables[name] if name in known else None for name in variables}


def _group_problems(groups: Table) -> Iterator[str]:
    if not groups.get("nodes"):
        yield "The group `nodes` has no host. List three there."
    if len(groups.get("collector", [])) > 1:
        yield "The group `collector` may have only one host."

    for group in sorted(set(groups) - GROUPS):
        for similar in get_close_matches(group.lower(), GROUPS, n=1, cutoff=0.75):
            if ignored := sorted(set(groups[group]) - set(groups.get(similar, []))):
                yield (
                    f"{_some(ignored)}: The group `{group}` has no effect. "
                    f"Call it `{similar}`, or give it a less similar name."
                )


def _form_problems(variables: Table) -> Iterator[str]:
    for name, value in variables.items():
        if name not in FORMS:
            # A hospital may have variables of its own about its wards.
            if name.startswith("ward"):
                for similar in get_close_matches(name, FORMS, n=1, cutoff=0.85):
                    yield f"{name} has no effect. Did you mean {similar}?"
        elif not FORMS[name].accepts(value):
            # The value is not repeated, since the options of a share may have a password.
            yield f"Write {name} as {FORMS[name].description}.{_hint(value)}"


def _hint(value: Any) -> str:
    if value is None:
        return " Or delete its empty line."
    if isinstance(value, str) and value.startswith(("[", "{")):
        return """ It is a text now. With -e, use JSON: -e '{"NAME": [VALUE]}'."""
    return ""


def _host_problems(name: str, variables: Table, groups: set[str]) -> Iterator[str]:
    if len(groups & GATEWAY_GROUPS) > 1:
        yield "A host runs one gateway: put it into only one of cores, edges and boxes."
    if groups - {"boxes", "monitoring"} and not ADDRESS.accepts(_address(name, variables)):
        yield "Set ansible_host or ward_address to the host's IPv4 address."

    identity = variables.get("ward_id", name)
    if groups & GATEWAY_GROUPS and not ID.accepts(identity):
        yield f"Rename the host, or set ward_id, to {ID.description}."
    elif "console" in groups and not ID.accepts(f"console-{identity}"):
        yield "Rename the host, or set ward_id, to at most 56 of a-z 0-9 - . _"
    elif "nodes" in groups and variables.get("ward_kmip") and not ID.accepts(f"kmip-{identity}"):
        yield "Rename the host, or set ward_id, to at most 59 of a-z 0-9 - . _"

    if groups & {"nodes", "collector"} and not variables.get("ward_backup_share"):
        yield f"Set ward_backup_share to {SHARE.description}."
    if "nodes" in groups and not variables.get("ward_signing_key"):
        yield f"Set ward_signing_key to {FINGERPRINT.description}."
    if "cores" in groups and not variables.get("ward_archive_keep_days"):
        yield f"Set ward_archive_keep_days to {RETENTION.description}."
    if bool(variables.get("ward_ports")) != bool(variables.get("ward_server_networks")):
        yield "Set both ward_ports and ward_server_networks, or neither."
    if "cores" in groups and variables.get("ward_archive_copy") is True:
        yield from _copy_problems(variables.get("ward_backup_share"))
    if (variables.get("ward_mail") or {}).get("username") and not variables.get(PASSWORD):
        yield f"Set {PASSWORD} too, best with Ansible Vault."
    if variables.get("ward_floating") and "edges" not in groups:
        yield "Set ward_floating only for hosts of the group `edges`."


def _copy_problems(backup_share: Any) -> Iterator[str]:
    if not isinstance(backup_share, Mapping):
        yield (
            "Without a source in ward_backup_share, set ward_archive_copy to a share of its own, "
            "or to `mounted` if the core has one at /srv/ward-copy/archives."
        )


def _references(hosts: Table, memberships: Table) -> Iterator[str]:
    """Checks the variables that name another host, or need one."""
    servers = {name for name, groups in memberships.items() if groups - {"boxes", "monitoring"}}
    nodes = [name for name, groups in memberships.items() if "nodes" in groups]
    senders = [name for name, groups in memberships.items() if "monitoring" in groups]

    for name, variables in hosts.items():
        backups = variables.get("ward_backup_share")
        copy = variables.get("ward_archive_copy")
        if (host := _share_host(backups)) and (host not in servers or nodes == [host]):
            yield "As the host of ward_backup_share, name one of Ward's, but no box or only node."

        host = _share_host(backups if copy is True else copy)
        if host and "cores" in memberships[name] and host not in servers - {name}:
            yield f"{name}: As the host of its archive's copy, name another of Ward's, but no box."

        if variables.get("ward_mail"):
            yield from _mail_problems(variables.get("ward_mail_watcher"), senders, servers)


def _share_host(share: Any) -> Any:
    return share.get("host") if isinstance(share, Mapping) else None


def _mail_problems(watcher: Any, senders: list[str], servers: set[str]) -> Iterator[str]:
    if not senders:
        yield "Put a host into the group `monitoring`, which sends the mails of ward_mail."
    elif watcher and watcher not in servers - set(senders):
        yield "As ward_mail_watcher, name a host of Ward that is no box and not in `monitoring`."


def _conflicts(hosts: Table, memberships: Table) -> Iterator[str]:
    users = defaultdict(list)
    pairs = defaultdict(set)

    for name, variables in hosts.items():
        groups = memberships[name]
        if groups & GATEWAY_GROUPS:
            users[f"the id {variables.get('ward_id', name)}"].append(name)
        if groups - {"boxes", "monitoring"}:
            users[f"the address {_address(name, variables)}"].append(name)
        if groups != {"monitoring"}:
            login = f"{variables.get('ansible_host', name)}:{variables.get('ansible_port', 22)}"
            users[f"the SSH server {login}"].append(name)
        if floating := variables.get("ward_floating"):
            pairs[floating.partition("/")[0]].add(variables.get("ward_group"))

    for what, names in users.items():
        if len(names) > 1:
            yield f"{_some(names)} share {what}. Give each its own, or list one name in each group."

    for address, edge_groups in pairs.items():
        if len(edge_groups - {None}) > 1:
            yield f"Give the edges of the floating address {address} the same ward_group."
        if owners := users.get(f"the address {address}"):
            yield f"{address} belongs to {_some(owners)}: set ward_floating to an unused address."


def _address(name: str, variables: Table) -> Any:
    return variables.get("ward_address", variables.get("ansible_host", name))


def _some(names: list[str]) -> str:
    rest = f" and {len(names) - 3} more" if len(names) > 3 else ""
    return ", ".join(names[:3]) + rest


def _matching(pattern: str) -> Callable[[Any], object]:
    return lambda value: isinstance(value, str) and re.fullmatch(pattern, value)


def _parsed_by(parse: Callable[[str], object]) -> Callable[[Any], object]:
    def accepts(value: Any) -> bool:
        try:
            parse(str(value))
        except ValueError:
            return False
        return True

    return accepts


def _number(least: int, most: int) -> Form:
    # With `-e NAME=VALUE`, a number is a text.
    return Form(
        f"a number from {least} to {most}",
        lambda value: str(value).isdecimal() and least <= int(value) <= most,
    )


def _list(example: str, accepts: Callable[[Any], object]) -> Form:
    return Form(
        f"a list such as [{example}]",
        lambda value: isinstance(value, list) and all(accepts(item) for item in value),
    )


def _is_port_range(value: Any) -> bool:
    ends = str(value).split("-", 1)
    return all(_number(1, 65535).accepts(end) for end in ends) and int(ends[0]) <= int(ends[-1])


def _is_floating(value: Any) -> object:
    return _matching(r".+/\d+")(value) and _parsed_by(ipaddress.IPv4Interface)(value)


def _is_share(value: Any) -> bool:
    if not isinstance(value, Mapping):
        return bool(value == "mounted")
    if set(value) == {"host"}:
        return isinstance(value["host"], str)

    # A blank would begin another field of /etc/fstab.
    has_fields = set(value) - {"options"} == {"source", "type"}
    return has_fields and all(_matching(r"\S+")(field) for field in value.values())


def _is_mail(value: Any) -> bool:
    if not isinstance(value, Mapping) or not {"to", "from", "server"} <= set(value):
        return False

    address = r"[^\s@,<>{}]+@[^\s@,<>{}]+"
    addresses = _matching(rf"{address}(, *{address})*")
    checks = {
        "to": addresses,
        "escalate_to": addresses,
        "from": _matching(address),
        "server": _matching(r"[\w.-]+:\d+"),
        "tls": lambda it: isinstance(it, bool),
        "username": TEXT.accepts,
    }
    return all(key in checks and checks[key](field) for key, field in value.items())


def _is_file(value: Any) -> object:
    return isinstance(value, Mapping) and value.get("src") and PATH.accepts(value.get("dest"))


ADDRESS = Form("an IPv4 address", _parsed_by(ipaddress.IPv4Address))
BOOLEAN = Form("true or false", lambda it: str(it).lower() in ("true", "false", "yes", "no"))
FINGERPRINT = Form(
    "the 40 hex digits of the fingerprint that the release's signer gave you",
    _matching(r"([0-9A-Fa-f] *){40}"),
)
# YAML reads 0417 as the number 271.
ID = Form(
    "1 to 64 of a-z 0-9 - . _, in quotes if it is a number",
    _matching(r"(?!\.\.?$)[a-z0-9._-]{1,64}"),
)
PATH = Form("an absolute path without blanks or a final slash", _matching(r"(/[\w.@+-]+)+"))
RETENTION = Form(
    "a number of days, or `forever`", lambda it: re.fullmatch(r"forever|[1-9]\d*", str(it))
)
SETTINGS = Form("a table of settings", lambda it: isinstance(it, Mapping))
SHARE = Form('`mounted`, {host: NAME}, or {source: "…", type: …, options: "…"} without blanks', _is_share)
TEXT = Form("a text", lambda it: isinstance(it, str))

COPY = Form(f"true, false, {SHARE.description}", lambda it: isinstance(it, bool) or _is_share(it))
MAIL = Form(
    '{to: ADDRESS, from: ADDRESS, server: "HOST:PORT"}, and perhaps tls, username and escalate_to',
    _is_mail,
)
PASSWORD = "ward_mail_password"

FORMS = {
    "ward_address": ADDRESS,
    "ward_allow_older": BOOLEAN,
    "ward_approval_minutes": _number(0, 1440),
    "ward_archive_copy": COPY.or_empty(),
    "ward_archive_dir": PATH.or_empty(),
    "ward_archive_keep_days": RETENTION.or_empty(),
    "ward_backup_mount": PATH,
    "ward_backup_share": SHARE.or_empty(),
    "ward_collector_settings": SETTINGS,
    "ward_confirm": BOOLEAN,
    "ward_console_options": TEXT.or_empty(),
    "ward_device_port": Form("a port such as eth1", _matching(r"[\w.-]{1,15}")).or_empty(),
    "ward_files": _list("{src: a.pem, dest: /etc/ward/a.pem}", _is_file),
    "ward_floating": Form("an address such as 10.20.0.10/24", _is_floating).or_empty(),
    "ward_floating_mac": BOOLEAN,
    "ward_from_generation": _number(1, 2**32 - 1).or_empty(),
    "ward_gateway_settings": SETTINGS,
    "ward_group": ID.or_empty(),
    "ward_id": ID,
    "ward_kmip": BOOLEAN,
    "ward_kmip_names": _list("kms-1.hospital.example", _matching(r"[a-z0-9][a-z0-9.-]*")),
    "ward_mail": MAIL.or_empty(),
    PASSWORD: TEXT.or_empty(),
    "ward_mail_watcher": TEXT.or_empty(),
    "ward_metrics_address": ADDRESS.or_empty(),
    "ward_new_cluster": BOOLEAN,
    "ward_node_settings": SETTINGS,
    "ward_operator_host": TEXT,
    "ward_operator_options": TEXT,
    "ward_operator_user": TEXT,
    "ward_ports": _list("104, 2575-2999", _is_port_range),
    "ward_prometheus_config": PATH,
    "ward_release": TEXT,
    "ward_remove_despite": TEXT,
    "ward_replace": TEXT,
    "ward_restart_alone": BOOLEAN,
    "ward_router_id": _number(1, 255),
    "ward_server_networks": _list("10.30.0.0/24, 10.31.0.7", _parsed_by(ipaddress.ip_network)),
    "ward_shares_file": TEXT.or_empty(),
    "ward_signing_key": FINGERPRINT.or_empty(),
    "ward_support_file": TEXT,
    "ward_support_since": TEXT,
    "ward_test_mail": BOOLEAN,
    "ward_textfile_dir": PATH,
    "ward_tolerated_faults": _list("DEVICE_NOT_FOUND", _matching(r"[A-Z0-9_]+")),
    "ward_uid": _number(1, 2**31 - 1),
    "ward_wait_seconds": _number(5, 86400),
}


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        return {"ward_inventory_problems": inventory_problems}
