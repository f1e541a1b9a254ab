"""Undoes parts of what the playbook has done to a host. It deletes no data, and can be repeated.

Each argument names a function of this file, and after `=` its argument.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

UNITS = Path("/etc/systemd/system")
RECORDS = Path("/var/lib/ward-playbook")
FSTAB = Path("/etc/fstab")


def watcher() -> None:
    remove_unit("ward-alert-watcher.service")
    delete("/etc/ward-alert-watcher.json", "/usr/local/lib/ward-alert-watcher")


def alertmanager() -> None:
    settings = Path("/etc/prometheus/alertmanager.yml")
    if read(settings).startswith("# Written by Ward's playbook"):
        disable("prometheus-alertmanager.service")
        # It may have the mail server's password.
        delete(settings)


def services(textfile_dir: str) -> None:
    for name in ("backups-mount.timer", "archives-mount.timer", "collector-backup.timer"):
        remove_unit(f"ward-{name}")
    remove_unit("ward-collector-backup.service")
    delete(Path(textfile_dir, "ward-collector-backup.prom"))

    keepalived = Path("/etc/keepalived/keepalived.conf")
    if "vrrp_instance ward " in read(keepalived):
        disable("keepalived.service")
        keepalived.rename(keepalived.with_suffix(".conf.ward"))

    for mark in RECORDS.glob("*.own"):
        disable(f"{mark.stem}.service")


def package() -> None:
    """Its script stops and disables the units."""
    if shutil.which("dpkg"):
        if succeeds("dpkg-query", "--show", "ward"):
            run("apt-get", "-o", "DPkg::Lock::Timeout=300", "purge", "--yes", "ward")
    elif succeeds("rpm", "--query", "ward"):
        run("rpm", "--erase", "ward")

    for settings in list(UNITS.glob("ward-*.service.d/playbook.conf")):
        is_alone = len(list(settings.parent.iterdir())) == 1
        delete(settings.parent if is_alone else settings)
    run("systemctl", "daemon-reload")


def mount(point: str) -> None:
    lines = read(FSTAB).splitlines(keepends=True)
    kept = [line for line in lines if line.startswith("#") or line.split()[1:2] != [point]]
    if kept == lines:
        return

    if succeeds("findmnt", "--mountpoint", point):
        run("umount", "--lazy", point)

    candidate = FSTAB.with_name("fstab.ward")
    shutil.copy(FSTAB, candidate)
    candidate.write_text("".join(kept))
    run("sync", str(candidate))
    candidate.replace(FSTAB)
    run("systemctl", "daemon-reload")


def share_host() -> None:
    """The accounts stay, since they own the files."""
    settings = Path("/etc/ssh/sshd_config.d/ward-share.conf")
    delete("/etc/ward-share", "/etc/ssh/ward-share")
    if settings.exists():
        delete(settings)
        succeeds("systemctl", "try-reload-or-restart", "ssh.service")


def records() -> None:
    delete(RECORDS)


def remove_unit(unit: str) -> None:
    if (UNITS / unit).exists():
        disable(unit)
        delete(UNITS / unit)
        run("systemctl", "daemon-reload")


def disable(unit: str) -> None:
    if succeeds("systemctl", "cat", unit):
        run("systemctl", "disable", "--now", unit)


def delete(*paths: str | Path) -> None:
    for path in map(Path, paths):
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink(missing_ok=True)


def read(path: Path) -> str:
    return path.read_text() if path.exists() else ""


def succeeds(*command: str) -> bool:
    return call(*command).returncode == 0


def run(*command: str) -> None:
    result = call(*command)
    if result.returncode != 0:
        sys.exit(f"`{' '.join(command)}` has failed:\n{result.stdout}{result.stderr}")


def call(*command: str) -> subprocess.CompletedProcess[str]:
    variables = {**os.environ, "DEBIAN_FRONTEND": "noninteractive", "NEEDRESTART_SUSPEND": "1"}
    return subprocess.run(
        command, env=variables, input="", capture_output=True, text=True, check=False
    )


STEPS: dict[str, Callable[..., None]] = {
    step.__name__: step
    for step in (watcher, alertmanager, services, package, mount, share_host, records)
}

if __name__ == "__main__":
    for argument in sys.argv[1:]:
        name, *values = argument.split("=", 1)
        STEPS[name](*values)
