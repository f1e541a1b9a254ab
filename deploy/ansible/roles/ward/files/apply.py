"""Makes one service run with its settings and the installed program, and waits for its health.

It prints a line for each change. What is due follows from the host's state and not from Ansible's
handlers, which an interrupted run would lose. The playbook appends the call of `main`.
"""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

PROGRAM = "/usr/bin/ward"
WARD = ["runuser", "-u", "ward", "--", PROGRAM]
GATEWAY_CONFIG = "/var/lib/ward/gateway/gateway.toml"
RULES_FOLLOWER = "ward-gateway-rules-follow"
RULES_AT_BOOT = "ward-gateway-rules"
# For each unit, the digests of the files with which it was last started or reloaded.
RECORDS = Path("/var/lib/ward-playbook")
# A process that fails soon after its start must not count as healthy.
HEALTHY_CHECKS = 3
SHARE_KINDS = ("nfs", "nfs4", "cifs", "smb3", "ceph", "fuse")


class Failure(Exception):
    """The playbook must stop at this host."""


class Service:
    """A unit that is restarted for any change."""

    owner = "ward"

    def __init__(self, name: str, request: dict[str, Any]) -> None:
        self.name = name
        self.request = request
        self.unit = f"ward-{name}"
        self.config = Path(f"/var/lib/ward/{name}/{name}.toml")
        self.drop_in = Path(f"/etc/systemd/system/{self.unit}.service.d/playbook.conf")
        self.has_changed = False

    def apply(self) -> None:
        self.write_drop_in()
        self.write_settings()
        self.enable(self.unit)

        record = RECORDS / f"{self.unit}.json"
        former = json.loads(read(record) or "{}")
        digests = self.digests()
        if self.unit_property("ActiveState") == "active":
            self.update({name for name in digests if digests[name] != former.get(name, "")})
        else:
            self.restart()
        if digests != former:
            write(record, json.dumps(digests))

        self.wait("is not healthy", self.check_running, HEALTHY_CHECKS if self.has_changed else 1)

    def enable(self, unit: str) -> None:
        if property_of(unit, "UnitFileState") != "enabled":
            run("systemctl", "enable", unit)
            self.report(f"enabled {unit}")

    def write_drop_in(self) -> None:
        text = "".join(drop_in_for(Path(folder)) for folder in self.request["folders"])
        text += "".join(f"[Service]\n{line}\n" for line in self.request["unit_lines"])
        if text == read(self.drop_in):
            return

        # Only for a new setting. Later, a missing folder means that its disk is missing.
        for folder in self.request["folders"]:
            is_new = order_for(Path(folder)) not in read(self.drop_in)
            if is_new and self.name != "node":
                claim_folder(Path(folder))

        write(self.drop_in, text)
        run("systemctl", "daemon-reload")
        self.report(f"wrote {self.drop_in}")

    def write_settings(self) -> None:
        text = self.request["settings"]
        former = read(self.config)
        if not text or text == former:
            return

        # The next start would use a wrong file, so it gets its name only after the check.
        candidate = self.config.with_name(f"new-{self.config.name}")
        write(candidate, text, self.owner)
        try:
            self.check_settings(candidate)
            if former:
                now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
                write(Path(f"{self.config}.{now}"), former, self.owner)
            candidate.replace(self.config)
        finally:
            candidate.unlink(missing_ok=True)
        self.report(f"wrote {self.config}")

    def digests(self) -> dict[str, str]:
        return {
            "settings": digest([self.config]),
            "unit": digest([self.drop_in]),
            "files": digest([Path(file) for file in self.request["files"]]),
        }

    def update(self, changed: set[str]) -> None:
        if changed or self.is_program_replaced():
            self.restart()

    def restart(self) -> None:
        run("systemctl", "daemon-reload")
        if self.unit_property("ActiveState") == "active":
            self.check_partners()
            self.check_next_start()

        # A gateway's start has no time limit, so `wait` watches it.
        run("systemctl", "restart", "--no-block", self.unit)
        self.report("restarted")

    def check_partners(self) -> None:
        """tasks/partners.yml has asked the cluster, which a gateway's host cannot."""
        if problem := self.request["partner_problem"]:
            raise Failure(
                f"{self.unit} was not restarted: {problem}. "
                "To interrupt its devices anyway, add -e ward_restart_alone=true."
            )

    def check_next_start(self) -> None:
        """Files may have changed since the last start, and a new program may refuse them."""
        try:
            self.check_settings(self.config)
        except Failure as cause:
            raise Failure(f"{self.unit} still runs, but might not start again: {cause}") from cause

    def check_settings(self, path: Path) -> None:
        run(PROGRAM, self.name, "--config", str(path), "--check")

    def check_running(self) -> None:
        if self.unit_property("Job") or self.unit_property("ActiveState") != "active":
            raise Failure("it has not started")
        self.check_program()
        self.check_health()

    def check_program(self) -> None:
        if self.is_program_replaced():
            raise Failure(f"it runs another program than {PROGRAM}")

    def check_health(self) -> None:
        if f"pid={self.unit_property('MainPID')}," not in run("ss", "-ltnp"):
            raise Failure("it listens on no port")

    def is_program_replaced(self) -> bool:
        return os.readlink(f"/proc/{self.unit_property('MainPID')}/exe") != PROGRAM

    def unit_property(self, name: str) -> str:
        return property_of(self.unit, name)

    def wait(self, problem: str, check: Callable[[], None], times: int = 1) -> None:
        """Waits until `check` has passed several times in a row."""
        deadline = time.monotonic() + int(self.request["wait_seconds"])
        passes = 0

        while True:
            try:
                check()
                passes += 1
            except (Failure, OSError) as cause:
                passes = 0
                if time.monotonic() > deadline:
                    raise Failure(f"{self.unit} {problem}: {cause}") from cause

            if passes == times:
                return
            time.sleep(2)

    def report(self, change: str) -> None:
        self.has_changed = True
        print(f"{self.unit}: {change}")


class Node(Service):
    """Is restarted only while the others have a quorum without it."""

    # At a cold start there is no leader until the nodes after this one run too.
    needs_leader = False

    def update(self, changed: set[str]) -> None:
        if changed or self.is_program_replaced():
            self.wait("was not restarted", self.check_others)
            self.restart()
            self.needs_leader = True

    def check_others(self) -> None:
        voters = [node for node in cluster_status()["nodes"] if node["voter"]]
        others = [node for node in voters if not self.is_own(node)]
        unhealthy = [node["address"] for node in others if not node["healthy"]]

        if unhealthy and len(others) - len(unhealthy) <= len(voters) // 2:
            raise Failure(f"the cluster would lose its quorum; first repair {', '.join(unhealthy)}")

    def check_health(self) -> None:
        status = cluster_status()

        # Only a leader reports that a node is silent or behind.
        if self.needs_leader and status["leader"] is None:
            raise Failure("it reaches no leader; check port 7101 between the nodes")

        own = [node for node in status["nodes"] if self.is_own(node)]
        if not any(node["healthy"] and node["voter"] for node in own):
            raise Failure(f"`ward cluster status` shows it as no healthy voter: {json.dumps(own)}")

    def is_own(self, node: dict[str, Any]) -> bool:
        return node["address"] in self.request["addresses"]


class Gateway(Service):
    """Ends the devices' connections only where a reload or a handover cannot apply the change."""

    def apply(self) -> None:
        self.keep_rules_loaded()

        # The former program reads the file at a handover, and may not know the new settings.
        if self.can_hand_over():
            self.hand_over()
        super().apply()

    def keep_rules_loaded(self) -> None:
        """Without these units, the next boot cuts a box's device off, or opens a router's."""
        is_box = "[inline]" in read(self.config).splitlines()
        is_running = property_of(RULES_FOLLOWER, "ActiveState") == "active"
        is_enabled = property_of(RULES_FOLLOWER, "UnitFileState") == "enabled"
        if not (is_box or is_running or is_enabled):
            return

        self.enable(RULES_FOLLOWER)
        self.enable(RULES_AT_BOOT)
        if not is_running:
            run("systemctl", "start", RULES_FOLLOWER)
            self.report(f"started {RULES_FOLLOWER}")

    def can_hand_over(self) -> bool:
        if self.unit_property("ActiveState") != "active" or not self.is_program_replaced():
            return False

        try:
            self.check_settings(self.config)
        except Failure:
            # The new settings may correct that. A restart checks them first.
            return False

        # A core would reset its connections anyway. An edge refuses if its file has changed.
        status = query_gateway("status")
        return bool(status["role"] == "edge" and status["is_current"])

    def hand_over(self) -> None:
        self.wait("was not upgraded", self.check_lease)
        run(PROGRAM, "gateway", "upgrade", "--config", GATEWAY_CONFIG)
        self.report("handed over to the new program")

        # Until systemd knows the new process, `update` would restart the unit.
        self.wait("has not handed over", self.check_program)

    def update(self, changed: set[str]) -> None:
        differences = query_gateway("diff")
        needs_restart = "unit" in changed or any(it["needs_restart"] for it in differences)

        if needs_restart or self.is_program_replaced():
            # A core's data keys are only in its memory.
            self.wait("was not restarted", self.check_lease)
            self.restart()
        elif differences or "files" in changed:
            query_gateway("reload")
            self.report("reloaded")

    def check_lease(self) -> None:
        if query_gateway("status")["lease_s"] == 0:
            raise Failure("it does not reach the KMS")

    def check_health(self) -> None:
        # The gateway itself notices only after some seconds that this process has ended.
        follower = Service("gateway-rules-follow", self.request)
        if follower.unit_property("UnitFileState") == "enabled":
            is_active = follower.unit_property("ActiveState") == "active"
            if not is_active or follower.is_program_replaced():
                raise Failure(f"{follower.unit} does not run the installed program")

        check_gateway(self.request["tolerated_faults"])


class Collector(Service):
    """Is healthy once it reaches the cluster and can write its store."""

    def check_health(self) -> None:
        without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        without_proxy.open(f"http://{self.request['ops']}/ready", timeout=10).close()


class Console(Service):
    """Has options instead of settings, which only its start checks."""

    def __init__(self, name: str, request: dict[str, Any]) -> None:
        super().__init__(name, request)
        self.config = Path("/etc/ward/console.env")

    def check_settings(self, path: Path) -> None:
        pass


class Kmip(Service):
    """Has no settings. Is healthy while the cluster answers it, and it has the certificate."""

    def check_settings(self, path: Path) -> None:
        pass

    def check_health(self) -> None:
        state = self.unit_property("StatusText")
        if not state.startswith("serving="):
            raise Failure(state)


class Keepalived(Service):
    """Is healthy once the gateway no longer reports NO_FAILOVER."""

    owner = "root"

    def __init__(self, name: str, request: dict[str, Any]) -> None:
        super().__init__(name, request)
        self.unit = "keepalived"
        self.config = Path("/etc/keepalived/keepalived.conf")

    def check_settings(self, path: Path) -> None:
        """Left to the start: `--config-test` of 2.2.7 ends with SIGTERM on this valid file."""

    def is_program_replaced(self) -> bool:
        return False

    def check_health(self) -> None:
        check_gateway(self.request["tolerated_faults"])


def check_gateway(tolerated: list[str]) -> None:
    status = query_gateway("status")
    faults = [it for it in status["faults"] if it["reason"] not in tolerated]
    if faults:
        raise Failure("; ".join(f"{it['reason']}: {it['sentence']}" for it in faults))
    if status["lease_s"] == 0:
        raise Failure("it does not reach the KMS")

    is_excused = status["state"] == "not_ready" and status["faults"]
    if status["state"] != "ready" and not is_excused:
        raise Failure(f"its state is {status['state']}")


def property_of(unit: str, name: str) -> str:
    return run("systemctl", "show", "--value", f"--property={name}", unit).strip()


def query_gateway(verb: str) -> Any:
    return json.loads(run(PROGRAM, "--output=json", "gateway", verb, "--config", GATEWAY_CONFIG))


def cluster_status() -> Any:
    identity = "--data-dir=/var/lib/ward/node/tls"
    return json.loads(run(*WARD, identity, "--output=json", "cluster", "status"))


def claim_folder(folder: Path) -> None:
    """Gives the user `ward` a missing folder, or the mount point of a new disk."""
    folder.mkdir(0o700, exist_ok=True)
    if folder.lstat().st_uid != 0 or folder.is_symlink():
        return

    if all(entry.name == "lost+found" for entry in folder.iterdir()):
        shutil.chown(folder, "ward", "ward")
        folder.chmod(0o700)


def drop_in_for(folder: Path) -> str:
    return f'{order_for(folder)}[Service]\nReadWritePaths="-{permitted_for(folder)}"\n'


def order_for(folder: Path) -> str:
    """Orders a unit after a folder's mount. It does not require it: devices need no disk."""
    paths = [str(path) for path in (folder, *folder.parents) if path.name]
    mounts = run("systemd-escape", "--path", "--suffix=mount", *paths).strip()
    return f"[Unit]\nAfter={mounts}\n"


def permitted_for(folder: Path) -> Path:
    """The folder above its share, if it is on one: systemd would wait for a share that hangs."""
    for table in ("/proc/self/mounts", "/etc/fstab"):
        for fields in map(str.split, read(Path(table)).splitlines()):
            is_mount = len(fields) > 2 and not fields[0].startswith("#")
            if not is_mount or fields[2].split(".")[0] not in SHARE_KINDS:
                continue

            point = Path(fields[1].replace("\\040", " "))
            if point in (folder, *folder.parents) and point.parent.name:
                return point.parent
    return folder


def digest(paths: list[Path]) -> str:
    content = b"".join(path.read_bytes() for path in paths if path.exists())
    return hashlib.sha256(content).hexdigest() if content else ""


def read(path: Path) -> str:
    return path.read_text() if path.exists() else ""


def write(path: Path, text: str, owner: str = "root") -> None:
    """Writes with the owner's rights, so that no link in its folder leads root elsewhere."""
    mask = "022" if owner == "root" else "077"
    script = f'umask {mask}; mkdir -p "$1"; cat > "$0.tmp"; sync "$0.tmp"; mv "$0.tmp" "$0"'
    run("runuser", "-u", owner, "--", "sh", "-ec", script, str(path), str(path.parent), stdin=text)


def run(*command: str, stdin: str = "") -> str:
    result = subprocess.run(
        command, input=stdin, capture_output=True, text=True, cwd="/", check=False
    )
    if result.returncode != 0:
        raise Failure(f"`{' '.join(command)}` has failed:\n{result.stdout}{result.stderr}")
    return result.stdout


def main(request: str) -> None:
    name = sys.argv[1]
    kinds = {kind.__name__.lower(): kind for kind in Service.__subclasses__()}
    service = kinds[name](name, json.loads(request))

    try:
        service.apply()
    except (Failure, OSError) as failure:
        advice = f"See `journalctl -u {service.unit}`, correct that, and run the playbook again."
        sys.exit(f"{failure}\n{advice}")
