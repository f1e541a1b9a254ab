"""Compares one host with the inventory. It runs on the control machine, and does no I/O.

The inventory is laid over the settings that the host has, or over those that a new one needs.
So whatever was written by hand stays, unless the inventory names it.
"""

from __future__ import annotations

import ipaddress
import itertools
import json
import posixpath
import re
from collections.abc import Iterator, Mapping
from typing import Any

import tomllib

Table = Mapping[str, Any]

STATE = "/var/lib/ward"
HEADER = "# Written by Ward's playbook, which resets the keys that the inventory names.\n"
# Programs, and the Debian packages that have them.
BOX_PROGRAMS = {"nft": "nftables", "tc": "iproute2"}
PAIR_PROGRAMS = {**BOX_PROGRAMS, "keepalived": "keepalived", "curl": "curl"}
EXPORTER_PROGRAMS = {"prometheus-node-exporter": "prometheus-node-exporter"}
# For the package and its files, with the reserve of a node or archive on the same disk.
PACKAGE_FREE_MIB = 512

FOLDER_KEYS = ("data_dir", "state_dir", "archive.dir", "backup.folder")


class Plan:
    """The settings of a host's services, what changes, and what forbids that."""

    def __init__(self, found: Table, options: Table, site: Table, shares: Table) -> None:
        self.found = found
        self.options = options
        self.site = site
        self.host = site["hosts"][options["name"]]
        self.groups = set(self.host["groups"])

        self.services: dict[str, dict[str, Any]] = {}
        self.changes: list[str] = []
        self.problems = [*self._host_problems(), *shares["problems"]]
        self.shares = shares["due"]
        self.share_programs = shares["programs"]
        self.copy_mount = shares["copy_mount"]
        self.new_copy = ""
        self.packages: list[str] = []
        self.pair: Table = {}
        self.moved_cores: dict[str, str] = {}

    def add_all(self) -> None:
        self._add_packages()
        if "nodes" in self.groups:
            self._add_node()
        if "collector" in self.groups:
            self._add_collector()
        if "cores" in self.groups:
            self._add_core()
        if self.groups & {"edges", "boxes"}:
            self._add_edge()
        if "console" in self.groups:
            self._add_console()
        # A listener that exists is upgraded too, since its clients may have no other.
        if ("nodes" in self.groups and self.options["kmip"]) or not self._is_new("kmip"):
            self._add_kmip()

        self.changes += [f"share: set up {share['point']}" for share in self.shares.values()]
        self.changes += [f"{name}: enrol" for name in self.services if self._is_new(name)]

    def _host_problems(self) -> Iterator[str]:
        options = self.options
        for path in self.found["unpackaged"]:
            yield f"{path} would hide the package's file: move it away."
        if self.found["version"] != options["version"]:
            yield from self._package_problems()
        if not self.found["uid"]:
            yield from self._new_user_problems()

        for service in self.found["settings"]:
            try:
                self._present(service)
            except tomllib.TOMLDecodeError as error:
                yield f"Correct {STATE}/{service}/{service}.toml: {error}."

        if "boxes" in self.groups and self.found["nft_version"].startswith("v0."):
            yield "This host's nft is too old for a box: install nftables 1.0 or newer."
        if "boxes" in self.groups and self._is_new("gateway") and not options["device_port"]:
            yield "Set ward_device_port to the port of the device's cable, such as eth1."
        if options["floating"] and self._is_new("gateway") and not options["group"]:
            yield "Give the edges of one floating address the same ward_group."

    def _package_problems(self) -> Iterator[str]:
        present = self.found["version"]
        if _version_numbers(present) > _version_numbers(self.options["version"]):
            yield f"This host has the newer Ward {present}: use the playbook of that release."
        if self.found["is_held"]:
            yield "The package is held at its version: run `apt-mark unhold ward` on this host."

        for folder, free_mib in self.found["free_mib"].items():
            if free_mib < PACKAGE_FREE_MIB:
                yield (
                    f"{folder} has {free_mib} MiB free, and the package needs {PACKAGE_FREE_MIB}: "
                    "free some space."
                )

    def _new_user_problems(self) -> Iterator[str]:
        uid = str(self.options["uid"])
        if owner := self.found["wanted_uid_owner"]:
            yield f"{owner} has the uid {uid}: set ward_uid to a free one, or give {owner} another."

        others = self.site["share_uids"]
        if self.groups & {"nodes", "collector"} and others and uid not in others.values():
            name, other_uid = next(iter(others.items()))
            yield (
                f"The user ward has the uid {other_uid} on {name}, and would get {uid} here. "
                f"Both write to the backup share, so set ward_uid to {other_uid} for this host. If "
                "the share maps all uids to one, you can instead create the user ward yourself."
            )

    def _add_packages(self) -> None:
        if self.found["version"] != self.options["version"]:
            former = self.found["version"] or "none"
            self.changes.append(f"package: {former} -> {self.options['version']}")

        needed = dict(self.share_programs)
        if "boxes" in self.groups:
            needed.update(BOX_PROGRAMS)
        if self.options["floating"]:
            needed.update(PAIR_PROGRAMS)

        # It shows Prometheus the time of the collector's last backup. This is its upstream name.
        has_exporter = "node_exporter" in self.found["programs"]
        if "collector" in self.groups and self.host["metrics"] and not has_exporter:
            needed.update(EXPORTER_PROGRAMS)

        missing = [program for program in needed if program not in self.found["programs"]]
        self.packages = [needed[program] for program in missing]
        if missing and self.found["format"] != "deb":
            self.problems.append(f"Install these programs: {', '.join(missing)}.")

    def _add_node(self) -> None:
        address = self.host["address"]
        managed: dict[str, Any] = {}
        if "store" not in merge(self._present("node"), self.options["node"]).get("backup", {}):
            managed["backup"] = {"folder": f"{self.options['backup_mount']}/kms"}
        if self.host["metrics"]:
            managed["listen"] = {"ops": f"{self.host['metrics']}:7103"}

        settings = self._add_settings("node", {}, managed)
        addresses = merge(settings.get("listen", {}), settings.get("advertise", {}))
        self.services["node"].update(
            invite=["--role", "node"],
            enroll=["--host", address, "--seal", "/etc/ward/seal/root"],
            addresses=list(addresses.values()),
            ops=addresses.get("ops"),
        )

    def _add_collector(self) -> None:
        address = f"{self.host['address']}:7300"
        # The check of its health needs that listener.
        ops = self._present("collector").get("ops", {"listen": "127.0.0.1:7303"})
        managed = {"ops": ops, **self._ops(7303)}
        settings = self._add_settings("collector", {"listen": address}, managed)

        self.services["collector"].update(
            invite=["collector", "--role", "app"],
            enroll=["--role", "app"],
            register=[address, "--audit"] if "siem" in settings else [address],
            ops=settings["ops"]["listen"],
            data_dir=settings.get("data_dir", f"{STATE}/collector"),
        )

    def _add_console(self) -> None:
        address = self.host["address"]
        present = self.found["console_options"]
        default = f"--listen {address}:443 --url https://{address}"
        given = (self.options["console_options"] or present or default).replace("=", " ").split()

        def value_of(option: str) -> str:
            return str(dict(itertools.pairwise(given)).get(option, ""))

        options = " ".join((self.options["console_options"] or default).split())
        is_kept = present and not self.options["console_options"]
        self.services["console"] = {
            "text": "" if is_kept else f"OPTIONS={_toml_value(options)}\n",
            "folders": [],
            "invite": [f"console-{self.host['id']}", "--role", "viewer"],
            "enroll": [],
            "listen": value_of("--listen"),
            "url": value_of("--url"),
            "has_provider": "--oidc-issuer" in given,
            "is_self_signed": "--tls-cert" not in given,
        }

    def _add_kmip(self) -> None:
        given = self.options["kmip_names"]
        shown = self.found["kmip_names"]
        missing = [name for name in given if shown is not None and name not in shown]
        if missing:
            self.changes.append(f"kmip: add {', '.join(missing)} to the certificate")

        self.services["kmip"] = {
            "text": "",
            "folders": [],
            "invite": [f"kmip@{self.host['id']}", "--role", "app"],
            "enroll": ["--role", "app"],
            "addresses": [host["address"] for host in self._hosts_in("nodes")],
            # Otherwise a run needs no operator.
            "needs_setup": self._is_new("kmip") or bool(missing),
        }

    def _add_core(self) -> None:
        initial = {
            "tunnel": {"listen": f"{self.host['address']}:7200"},
            "archive": {"mode": "on", "dir": f"{STATE}/gateway/archive"},
        }

        days = self.options["keep_days"]
        archive: dict[str, Any] = {"keep_days": None if days == "forever" else int(days)}
        if self.options["archive_dir"]:
            archive["dir"] = self.options["archive_dir"]
        if self.options["archive_copy"]:
            archive["store"] = {"folder": self._copy_folder()}

        bounds = self._bounds("connect", self.options["server_networks"])
        settings = self._add_gateway("core", initial, {"archive": archive, **bounds})
        if _is_below(settings["archive"].get("store", {}).get("folder", ""), self.copy_mount):
            self._confine_core(settings)

    def _copy_folder(self) -> str:
        """That of the settings. A new archive gets one that has no former archive's copy."""
        store = self._present("gateway").get("archive", {}).get("store", {})
        if "url" in merge(store, self.options["gateway"].get("archive", {}).get("store") or {}):
            self.problems.append("This core has an S3 store: set ward_archive_copy to false.")
        if "folder" in store and not self._is_new("gateway"):
            return str(store["folder"])

        identity = self.host["id"]
        names = itertools.chain([identity], (f"{identity}.{it}" for it in itertools.count(2)))
        name = next(name for name in names if name not in self.found["copies"])
        self.new_copy = f"{self.copy_mount}/{name}"
        return self.new_copy

    def _confine_core(self, settings: Table) -> None:
        """The unit names the folders above the shares: systemd would wait for one that hangs."""
        lines = [f"ReadWritePaths=-{posixpath.dirname(self.copy_mount)}"]
        self.services["gateway"]["unit_lines"] = lines
        if not self.groups & {"nodes", "collector"}:
            return

        hidden = posixpath.dirname(self.options["backup_mount"])
        lines.append(f"InaccessiblePaths=-{hidden}")
        used = [self.copy_mount, STATE, *self.services["gateway"]["folders"]]
        if needed := [folder for folder in used if _is_below(folder, hidden)]:
            self.problems.append(
                f"{hidden} is hidden from this core, since the backups of keys are in it, and so "
                f"would be {needed[0]}. Set ward_backup_mount to a path such as /mnt/ward/backups."
            )

    def _add_edge(self) -> None:
        present = self._present("gateway")
        is_box = "boxes" in self.groups
        if present and is_box != ("inline" in present):
            self.problems.append(f"Move this host to the group {'edges' if is_box else 'boxes'}.")

        # A core that the file has stays as it is, with its priority and its host name.
        cores = {core["id"]: core for core in present.get("core", [])}
        for host in self._hosts_in("cores"):
            cores.setdefault(host["id"], {"id": host["id"], "address": f"{host['address']}:7200"})

        self.moved_cores = dict(self._moved_cores(cores))
        for core_id, address in self.moved_cores.items():
            cores[core_id] = {**cores[core_id], "address": address}
        managed: dict[str, Any] = {"core": list(cores.values())}

        listen = present.get("bounds", {}).get("listen", [])
        if self.options["floating"]:
            floating = self._add_pair()
            managed["floating"] = list(dict.fromkeys([*present.get("floating", []), floating]))
            listen = list(dict.fromkeys([*listen, floating]))

        port = self.options["device_port"]
        if is_box and port:
            managed["inline"] = {"bridge": "ward0", "device_port": port}
        # A box listens at the addresses of the servers.
        listen = self.options["server_networks"] if is_box else listen or [self.host["address"]]
        self._add_gateway("edge", {}, {**managed, **self._bounds("listen", listen)})

        service = self.services["gateway"]
        if is_box:
            service["enroll"] += ["--inline", port, "--yes"]
        if is_box or self.options["group"]:
            service["invite"] += ["--group", self.options["group"] or self.host["id"]]

    def _moved_cores(self, cores: Table) -> Iterator[tuple[str, str]]:
        """The new address of each restored or replaced core whose host lacks the former one."""
        for name, own in self.site["own_addresses"].items():
            host = self.site["hosts"][name]
            is_replaced = self.options["is_restore"] or name in self.options["replace"]
            if "cores" not in host["groups"] or not is_replaced:
                continue

            former, _, port = cores[host["id"]]["address"].rpartition(":")
            if re.fullmatch(r"[\d.]+", former) and former not in (host["address"], *own):
                yield host["id"], f"{host['address']}:{port}"

    def _add_pair(self) -> str:
        """Finds the values for keepalived, and returns the floating address."""
        floating = ipaddress.IPv4Interface(self.options["floating"])
        pair = [it for it in self._hosts_in("edges") if it["floating"] == self.host["floating"]]
        self.pair = {
            "floating": str(floating),
            "router_id": self.host["router_id"],
            "interface": self.found["interfaces"].get(self.host["address"]),
            "peers": [host["address"] for host in pair if host != self.host],
        }

        own = ipaddress.IPv4Address(self.host["address"])
        if not self.pair["interface"] or own not in floating.network or own == floating.ip:
            self.problems.append(f"Set ward_address to this host's own in {floating.network}.")
        if not self.pair["peers"]:
            self.problems.append(f"Give a second edge the ward_floating {floating}.")

        # The id is part of the MAC address, so two pairs would take each other's traffic.
        for host in self._hosts_in("edges"):
            address = (host["floating"] or "").partition("/")[0]
            is_near = address and ipaddress.IPv4Address(address) in floating.network
            if is_near and (host["router_id"] == self.host["router_id"]) != (host in pair):
                self.problems.append(f"Give each pair its own ward_router_id: see {host['id']}.")

        return str(floating.ip)

    def _add_gateway(self, role: str, initial: Table, managed: Table) -> Table:
        identity = self.host["id"]
        common = {
            "id": identity,
            "role": role,
            "identity_dir": f"{STATE}/gateway",
            "state_dir": f"{STATE}/gateway/state",
            "ops": {"listen": "127.0.0.1:7203"},
        }

        reporting = self._ops(7203)
        if reporting and ("floating" in managed or "floating" in self._present("gateway")):
            # keepalived checks it on loopback.
            reporting["ops"] = {"listen": "0.0.0.0:7203", "any_address": True}
        for host in self._hosts_in("collector"):
            reporting["collector"] = {"address": f"{host['address']}:7300"}

        settings = self._add_settings("gateway", {**common, **initial}, {**managed, **reporting})
        self.services["gateway"].update(invite=[identity, "--role", role], enroll=["--role", role])
        self.problems += self._gateway_problems(role, settings)
        return settings

    def _gateway_problems(self, role: str, settings: Table) -> Iterator[str]:
        identity = self.host["id"]
        if (settings["id"], settings["role"]) != (identity, role):
            yield f"This is the {settings['role']} {settings['id']}: correct its group or ward_id."
            if self._is_new("gateway"):
                yield f"If it has never run, you can instead delete {STATE}/gateway/gateway.toml."
            else:
                yield "If it is a clone, see docs/operate/troubleshooting.md#a-gateway-was-cloned."
        if not self._is_new("gateway"):
            return

        if len(settings.get("bounds", {})) < 2:
            yield "Set ward_server_networks and ward_ports: without them no route is applied."

    def _add_settings(self, service: str, initial: Table, managed: Table) -> Table:
        present = self._present(service)
        settings = merge(merge(present or initial, managed), self.options[service])
        before = dict(_flatten(present))
        after = dict(_flatten(settings))

        for key in sorted({*before, *after}) if not self._is_new(service) else []:
            if before.get(key) != after.get(key):
                values = f"{json.dumps(before.get(key))} -> {json.dumps(after.get(key))}"
                self.changes.append(f"{service}.toml, {key}: {values}")

        folders = [after[key] for key in FOLDER_KEYS if key in after]
        self.services[service] = {
            # A file that needs no change retains its comments.
            "text": "" if settings == present else HEADER + to_toml(settings),
            "folders": [it for it in folders if not _is_below(it, f"{STATE}/{service}")],
        }
        return settings

    def _bounds(self, key: str, networks: list[str]) -> Table:
        ports = [str(port) for port in self.options["ports"]]
        return {"bounds": {key: networks, "ports": ports}} if networks and ports else {}

    def _ops(self, port: int) -> dict[str, Any]:
        address = self.host["metrics"]
        return {"ops": {"listen": f"{address}:{port}"}} if address else {}

    def _hosts_in(self, group: str) -> list[Table]:
        return [host for host in self.site["hosts"].values() if group in host["groups"]]

    def _present(self, service: str) -> Table:
        return tomllib.loads(self.found["settings"].get(service, ""))

    def _is_new(self, service: str) -> bool:
        return service not in self.found["enrolled"]


def plan(found: Table, options: Table, site: Table, shares: Table) -> Table:
    """Takes the output of files/survey.py, `ward_options`, `ward_site` and `ward_shares`."""
    result = Plan(found, options, site, shares)
    if not result.problems:
        result.add_all()

    names = ("services", "changes", "problems", "packages", "pair", "shares", "new_copy")
    return {name: getattr(result, name) for name in (*names, "moved_cores")}


def merge(lower: Table, upper: Table) -> Table:
    """Merges tables, and replaces all other values. `None` removes a key."""
    merged = dict(lower)
    for key, value in upper.items():
        if value is None:
            merged.pop(key, None)
        elif isinstance(value, Mapping):
            former = merged.get(key)
            merged[key] = merge(former if isinstance(former, Mapping) else {}, value)
        else:
            merged[key] = value
    return merged


def to_toml(table: Table, prefix: str = "") -> str:
    values = ""
    tables = ""

    for name, value in table.items():
        key = name if re.fullmatch(r"[A-Za-z0-9_-]+", name) else _toml_value(name)
        path = prefix + key
        if isinstance(value, Mapping):
            tables += f"\n[{path}]\n{to_toml(value, path + '.')}"
        elif isinstance(value, list) and value and isinstance(value[0], Mapping):
            tables += "".join(f"\n[[{path}]]\n{to_toml(item, path + '.')}" for item in value)
        else:
            values += f"{key} = {_toml_value(value)}\n"

    return values + tables


def _toml_value(value: Any) -> str:
    # TOML writes texts, numbers, booleans and lists of them as JSON does.
    return json.dumps(value, ensure_ascii=False)


def _flatten(table: Table, prefix: str = "") -> Iterator[tuple[str, Any]]:
    for key, value in table.items():
        if isinstance(value, Mapping):
            yield from _flatten(value, f"{prefix}{key}.")
        else:
            yield prefix + key, value


def _version_numbers(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)]


def _is_below(path: str, folder: str) -> bool:
    return f"{path}/".startswith(f"{folder.rstrip('/')}/")


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        return {"ward_plan": plan}
