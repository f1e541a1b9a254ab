"""Hosts with SSH, and the control machine that runs the playbook on them."""

import json
import os
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from hospital import SERVER
from hosts import Host
from network import Namespace, Router
from package import signing_key
from processes import Failure, run, wait_until
from traffic import in_background

NODES = {"kms-1": "10.20.0.11", "kms-2": "10.20.0.12", "kms-3": "10.20.0.13"}
# Every host has the same folder here. It stands for a file server.
SHARE = {"source": "/srv/nas", "type": "none", "options": "bind"}
AS_WARD = "runuser -u ward -- ward --output json"
NEW_CLUSTER = "--extra-vars=ward_new_cluster=true"
# The exit status of systemd-nspawn after `reboot`.
REBOOTED = 133


class ManagedHost(Host):
    """A host on which `admin` logs in and may use sudo. It comes back after `reboot`."""

    def __init__(self, name: str, image: Path, router: Router, address: str) -> None:
        super().__init__(name, image, router, address)
        share = f"--bind={Path('share').absolute()}:{SHARE['source']}"
        self._nspawn_options = [share, "--bind=/dev/fuse"]

    def _configure(self) -> None:
        super()._configure()
        self.path("/etc/hosts").write_text(f"127.0.0.1 localhost {self.name}\n")
        self.path("/etc/sudoers.d/admin").write_text("admin ALL=(ALL) NOPASSWD: ALL\n")
        run("chroot", self.disk.root, "useradd", "--create-home", "--shell=/bin/bash", "admin")
        run("install", "-Dm644", "ssh-key.pub", self.path("/home/admin/.ssh/authorized_keys"))
        run("systemctl", "--root", self.disk.root, "enable", "ssh")

    def boot(self) -> None:
        super().boot()
        in_background(self._boot_after_reboot)

    def plug_device(self, name: str, address: str) -> Namespace:
        device = Namespace(name)
        device.connect("eth0", self.namespace, "eth1")
        device.configure(address)
        return device

    def package_version(self) -> str:
        database = f"--admindir={self.path('/var/lib/dpkg')}"
        return run("dpkg-query", database, "--show", "--showformat=${Version}", "ward")

    def programs(self) -> dict[str, str]:
        """By pid, the file of each unit's main process. A replaced one ends in `(deleted)`."""
        pids = self.shell("systemctl show --value --property=MainPID 'ward-*.service'").split()
        return {pid: self.shell(f"readlink /proc/{pid}/exe").strip() for pid in pids if pid != "0"}

    def _boot_after_reboot(self) -> None:
        if self._nspawn.wait() == REBOOTED:
            self.disk.sync()
            self.cut_power()
            self.boot()


class Site:
    """The network, the hosts and their inventory."""

    def __init__(self, image: Path) -> None:
        self.router = Router()
        self.server = self.router.add_machine("server", SERVER)
        self.control = self.router.add_machine("control", "10.20.0.250")
        self.hosts: dict[str, ManagedHost] = {}
        self.groups: dict[str, dict[str, Any]] = {}
        self.variables: dict[str, Any] = {
            "ansible_user": "admin",
            "ward_archive_keep_days": "forever",
            "ward_backup_share": SHARE,
        }
        self._image = image

        Path("share").mkdir()
        run("ssh-keygen", "-t", "ed25519", "-N", "", "-f", "ssh-key")
        host_key = (image / "etc/ssh/ssh_host_ed25519_key.pub").read_text()
        Path("known_hosts").write_text(f"10.20.0.* {host_key}")
        Path("ssh_config").write_text(
            f"IdentityFile {Path.cwd()}/ssh-key\nIdentitiesOnly yes\n"
            f"UserKnownHostsFile {Path.cwd()}/known_hosts\n"
        )
        # Only this run's processes see the mount.
        run("mount", "--bind", "ssh_config", "/etc/ssh/ssh_config")

    def boot(self, addresses: dict[str, str]) -> None:
        for name, address in addresses.items():
            self.hosts[name] = ManagedHost(name, self._image, self.router, address)
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda name: self.hosts[name].boot(), addresses))

    def assign(self, group: str, *names: str, **variables: Any) -> None:
        for name in names:
            entry = {"ansible_host": self.hosts[name].address, **variables}
            self.groups.setdefault(group, {})[name] = entry

    def switch_off(self, name: str) -> None:
        self.hosts[name].cut_power()
        # Ansible would first try its former connection.
        for path in Path("ansible").glob("*"):
            if path.is_socket():
                path.unlink()

    def ward(self, arguments: str) -> Any:
        """Runs a command as the first operator."""
        command = f"{AS_WARD} --data-dir /var/lib/ward/node {arguments}"
        return json.loads(self.hosts["kms-1"].shell(command))

    def status(self, options: str = "") -> Any:
        command = f"{AS_WARD} --data-dir /var/lib/ward/node/tls cluster status {options}"
        return json.loads(self.hosts.get("kms-2", self.hosts["kms-1"]).shell(command))

    def wait_until_well(self) -> None:
        wait_until("`cluster status --check` passes", lambda: self.status("--check"), 3)

    def programs(self) -> dict[str, dict[str, str]]:
        return {name: host.programs() for name, host in self.hosts.items()}

    def runs(self, release: Path) -> bool:
        """Whether every host has the release's package, and every unit runs its program."""
        versions = {host.package_version() for host in self.hosts.values()}
        files = {file for programs in self.programs().values() for file in programs.values()}
        return versions == {version_of(release)} and files == {"/usr/bin/ward"}

    def start_playbook(
        self, name: str, release: Path, *arguments: str, terminal: int | None = None
    ) -> subprocess.Popen[bytes]:
        self.variables["ward_signing_key"] = signing_key()
        inventory = Path("hospital.json").absolute()
        children = {group: {"hosts": hosts} for group, hosts in self.groups.items()}
        inventory.write_text(json.dumps({"all": {"vars": self.variables, "children": children}}))

        session = ["setsid"] if terminal is None else ["setsid", "--ctty"]
        with Path(f"playbook-{name}.log").open("wb") as log:
            return subprocess.Popen(
                [*session, *self.control.prefix, "ansible-playbook", "-i", inventory, *arguments],
                cwd=release / "ansible",
                # No secret may reach a journal, even where ansible.cfg is not read.
                env={**os.environ, **control_variables(), "ANSIBLE_NO_TARGET_SYSLOG": "false"},
                stdin=subprocess.DEVNULL if terminal is None else terminal,
                stdout=log,
                stderr=log,
            )

    def play(self, name: str, release: Path, *arguments: str, must_fail: bool = False) -> str:
        """Runs a playbook, and returns its output in one line."""
        return finish(name, self.start_playbook(name, release, *arguments), must_fail)


def finish(name: str, playbook: subprocess.Popen[bytes], must_fail: bool = False) -> str:
    """Waits for the end of a playbook, and returns its output in one line."""
    began = time.monotonic()
    status = playbook.wait(timeout=3600)
    output = Path(f"playbook-{name}.log").read_text()

    print(f"playbook, {name}: {time.monotonic() - began:.0f} s, {changes(output)} changes")
    if (status != 0) != must_fail:
        raise Failure(f"the playbook has ended with {status}:\n{output[-5000:]}")
    return " ".join(output.split())


def await_output(name: str, playbook: subprocess.Popen[bytes], text: str) -> str:
    """Waits until a running playbook has printed `text`, and returns all that it has printed."""
    log = Path(f"playbook-{name}.log")
    while text not in (output := log.read_text()):
        if playbook.poll() is not None:
            raise Failure(f"the playbook has ended before `{text}`:\n{log.read_text()[-5000:]}")
        time.sleep(0.5)
    return output


def control_variables() -> dict[str, str]:
    home = str(Path("ansible").absolute())
    return {"ANSIBLE_HOME": home, "ANSIBLE_SSH_CONTROL_PATH_DIR": home, "LC_ALL": "C.UTF-8"}


def changes(output: str) -> int:
    return sum(map(int, re.findall(r"changed=(\d+)", output)))


def version_of(release: Path) -> str:
    return (release / "VERSION").read_text().strip()


def enrolment(token: dict[str, str]) -> str:
    """The arguments of `ward` with which the answer of `token add` is used."""
    options = f"--endpoint {token['endpoint']} --ca-sha256 {token['ca_sha256']}"
    return f"enroll {options} --token {token['token']}"
