"""Prints as JSON what a host has of Ward. It changes nothing, and prints no secret."""

from __future__ import annotations

import contextlib
import json
import os
import platform
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path
from typing import Any

STATE = Path("/var/lib/ward")
UNITS = Path("/etc/systemd/system")
FSTAB = Path("/etc/fstab")
RECORDS = Path("/var/lib/ward-playbook")
COPY_MOUNT = "/srv/ward-copy/archives"
AS_WARD = ["runuser", "-u", "ward", "--"]
# An enrolment writes these last.
IDENTITIES = {
    "node": "node/identity.toml",
    "gateway": "gateway/cert.pem",
    "collector": "collector/cert.pem",
    "console": "console/cert.pem",
    "kmip": "kmip/cert.pem",
}
NODE_DATA = ["identity.toml", "log", "state", "snapshots"]
# A package is copied to the first, and unpacked in the second.
PACKAGE_FOLDERS = ["/var/cache", "/usr"]
PROGRAMS = ["nft", "tc", "keepalived", "curl", "mount.nfs", "mount.cifs", "sshfs"]
EXPORTERS = ["prometheus-node-exporter", "node_exporter"]
GATEWAY_FIELDS = ["id", "role", "group", "healthy", "heard_ms", "faults"]


def main(share: str, wanted_uid: str, node_apis: list[str]) -> None:
    """Only a restore names `node_apis`."""
    configs = {name: STATE / name / f"{name}.toml" for name in ("node", "gateway", "collector")}
    settings = {name: path.read_text() for name, path in configs.items() if path.exists()}

    enrolled = [name for name, path in IDENTITIES.items() if (STATE / path).exists()]
    if "gateway" in enrolled and is_unfinished_box(settings.get("gateway", "")):
        enrolled.remove("gateway")

    unpackaged = [Path("/usr/local/bin/ward"), *(UNITS / f"ward-{it}.service" for it in enrolled)]
    survey = {
        **package(),
        "is_held": output("dpkg-query", "-W", "-f=${db:Status-Want}", "ward") == "hold",
        "free_mib": {folder: shutil.disk_usage(folder).free >> 20 for folder in PACKAGE_FOLDERS},
        "uid": output("id", "--user", "ward"),
        "wanted_uid_owner": output("getent", "passwd", wanted_uid).partition(":")[0],
        "settings": settings,
        "enrolled": enrolled,
        "has_operator": (STATE / "node/operator").is_dir(),
        "is_node_running": succeeds("systemctl", "is-active", "ward-node"),
        "cluster": cluster() if "node" in enrolled else None,
        "unpackaged": [str(path) for path in unpackaged if path.is_file()],
        "programs": [name for name in PROGRAMS + EXPORTERS if shutil.which(name)],
        "interfaces": interfaces(),
        "is_box_in_use": is_box_in_use(),
        "nft_version": "".join(output("nft", "--version").split()[1:2]),
        "shares": {
            "backups": share_state("backups", share, ["kms", "collector", "upgrades"]),
            "archives": share_state("archives", COPY_MOUNT, ["."]),
        },
        "copies": copies(),
        "console_options": console_options(),
        "kmip_names": kmip_names(),
        "release_key": read(Path("/etc/ward-release.asc")),
        "marks": [name for name in ("restore", "removal") if (RECORDS / name).exists()],
        "has_node_data": any((STATE / "node" / name).exists() for name in NODE_DATA),
        "answering_nodes": answering_nodes(node_apis) if node_apis else [],
        "has_watcher": (UNITS / "ward-alert-watcher.service").exists(),
        "has_collector_backups": has_collector_backups(share),
        "has_backup_timer": is_active_and_enabled("ward-collector-backup.timer"),
        "has_backup_failed": succeeds("systemctl", "is-failed", "ward-collector-backup.service"),
    }
    print(json.dumps(survey))


def package() -> dict[str, str]:
    if not shutil.which("apt-get"):
        version = output("rpm", "--query", "--queryformat=%{VERSION}-%{RELEASE}", "ward")
        return {"format": "rpm", "architecture": platform.machine(), "version": version}

    line = output("dpkg-query", "--show", "--showformat=${db:Status-Status} ${Version}", "ward")
    state, _, version = line.partition(" ")
    if state in ("not-installed", "config-files"):
        version = ""
    elif state != "installed":
        # Equal to no release, so that an interrupted installation is repeated.
        version = line

    architecture = output("dpkg", "--print-architecture")
    return {"format": "deb", "architecture": architecture, "version": version}


def is_unfinished_box(settings: str) -> bool:
    """`ward enroll --inline` enables the units after it has stored the certificate."""
    is_enabled = (UNITS / "multi-user.target.wants/ward-gateway.service").is_symlink()
    return "[inline]" in settings.splitlines() and not is_enabled and not is_box_in_use()


def is_box_in_use() -> bool:
    """Either sign forbids a reboot, which would cut the device off."""
    has_bridge = any(name == "ward0" for _, name in socket.if_nameindex())
    return has_bridge or succeeds("systemctl", "is-active", "ward-gateway")


def is_active_and_enabled(unit: str) -> bool:
    return all(succeeds("systemctl", question, unit) for question in ("is-active", "is-enabled"))


def cluster() -> dict[str, Any] | None:
    identity = f"--data-dir={STATE}/node/tls"
    answer = output(*AS_WARD, "ward", identity, "--output=json", "cluster", "status")
    if not answer:
        return None

    status = json.loads(answer)
    return {
        "id": status["cluster_id"],
        "nodes": {node["address"]: node["id"] for node in status["nodes"]},
        "unreachable": [it["address"] for it in status["nodes"] if it["role"] == "unreachable"],
        "gateways": [{key: it.get(key) for key in GATEWAY_FIELDS} for it in status["gateways"]],
    }


def interfaces() -> dict[str, str]:
    """The interface of each IPv4 address."""
    links = json.loads(output("ip", "-json", "-4", "address") or "[]")
    return {it["local"]: link["ifname"] for link in links for it in link.get("addr_info", [])}


def answering_nodes(node_apis: list[str]) -> list[str]:
    """Of these, and of those that this host's services know, the ones that accept a connection."""
    known = "".join(map(read, STATE.glob("*/endpoints.toml")))
    apis = {*node_apis, *re.findall(r'^api = "(.+)"', known, flags=re.MULTILINE)}
    answering = []

    for api in sorted(apis):
        host, _, port = api.rpartition(":")
        with contextlib.suppress(OSError):
            socket.create_connection((host.strip("[]"), int(port)), timeout=3).close()
            answering.append(api)
    return answering


def console_options() -> str:
    found = re.search(r"(?ms)^OPTIONS=(.*)", read(Path("/etc/ward/console.env")))
    return found[1].replace("\\\n", " ").strip().strip("\"'") if found else ""


def kmip_names() -> list[str] | None:
    """Those of the listener's certificate; `None` unless it serves."""
    state = output("systemctl", "show", "--value", "--property=StatusText", "ward-kmip")
    field, _, names = state.partition("=")
    return names.split(",") if field == "serving" else None


def share_state(name: str, point: str, folders: list[str]) -> dict[str, Any]:
    is_mounted = succeeds("mountpoint", point)
    paths = [os.path.join(point, folder) for folder in folders]
    return {
        "is_mounted": is_mounted,
        "is_writable": is_mounted and all(succeeds(*AS_WARD, "test", "-w", it) for it in paths),
        "line": fstab_line(point),
        "has_timer": is_active_and_enabled(f"ward-{name}-mount.timer"),
    }


def fstab_line(point: str) -> dict[str, str] | None:
    for fields in map(str.split, read(FSTAB).splitlines()):
        if len(fields) >= 4 and fields[1] == point and not fields[0].startswith("#"):
            # Ansible can print the survey. A password may contain commas, so all after it goes.
            options = re.sub(r"(^|,)pass.*", "", fields[3])
            return {"source": fields[0], "type": fields[2], "options": options}
    return None


def copies() -> list[str]:
    """The folders that have the copy of an archive."""
    used = ["-mindepth", "1", "-maxdepth", "1", "!", "-empty", "-printf", "%f\\n"]
    return run(*AS_WARD, "find", COPY_MOUNT, *used).stdout.splitlines()


def has_collector_backups(share: str) -> bool:
    names = output(*AS_WARD, "ls", os.path.join(share, "collector")).splitlines()
    return any(name.endswith(".db") for name in names)


def read(path: Path) -> str:
    return path.read_text() if path.exists() else ""


def succeeds(*command: str) -> bool:
    return run(*command).returncode == 0


def output(*command: str) -> str:
    """Empty if the command fails."""
    result = run(*command)
    return result.stdout.strip() if result.returncode == 0 else ""


def run(*command: str) -> subprocess.CompletedProcess[str]:
    # A share whose server is away makes commands hang.
    limited = ["timeout", "--signal=KILL", "60", *command]
    return subprocess.run(limited, capture_output=True, text=True, cwd="/", check=False)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], sys.argv[3:])
