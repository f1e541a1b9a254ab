"""Plans the shares of one host: that for backups, and that for the copy of its archive."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from pathlib import PurePosixPath
from typing import Any

Table = Mapping[str, Any]

COPY_MOUNT = "/srv/ward-copy/archives"
BACKUP_FOLDERS = ("kms", "collector", "upgrades")
VARIABLES = {"backups": "ward_backup_share", "archives": "ward_archive_copy"}
# Programs, and the Debian packages that have them.
PROGRAMS = {
    "nfs": {"mount.nfs": "nfs-common"},
    "cifs": {"mount.cifs": "cifs-utils"},
    "fuse.sshfs": {"sshfs": "sshfs"},
}
# Without caches, since several nodes write there. If sshfs ends, the timer finds no mount.
SSHFS_OPTIONS = (
    "_netdev,auto_unmount,reconnect,ServerAliveInterval=15,ConnectTimeout=10,BatchMode=yes,"
    "IdentityFile=/etc/ward-share/key,IdentitiesOnly=yes,StrictHostKeyChecking=yes,"
    "dir_cache=no,attr_timeout=0,entry_timeout=0,allow_other,default_permissions,umask=077"
)


def shares(found: Table, options: Table, site: Table) -> Table:
    """Takes the arguments of `ward_plan`. `due` has those shares that the run must set up."""
    due = {}
    problems: list[str] = []
    programs: dict[str, str] = {}

    for name, share in _wanted(found, options, site).items():
        state = found["shares"][name]
        problems += _problems(name, share, state)
        programs.update(PROGRAMS.get(share.get("type", "").rstrip("4"), {}))

        is_managed = "source" in share
        if not state["is_writable"] or (is_managed and not (state["line"] and state["has_timer"])):
            due[name] = _task(name, share, state)

    return {"due": due, "problems": problems, "programs": programs, "copy_mount": COPY_MOUNT}


def fstab_line(found: Table, options: Table, site: Table, name: str) -> str:
    """With `nofail`, the host boots and serves devices without the share."""
    share = _wanted(found, options, site)[name]
    mount_options = f"{share.get('options', 'defaults')},nofail"
    return f"{share['source']} {share['point']} {share['type']} {mount_options} 0 0"


def _wanted(found: Table, options: Table, site: Table) -> dict[str, Table]:
    """One that people mount themselves has no `source`."""
    groups = set(site["hosts"][options["name"]]["groups"])
    uid = found["uid"] or options["uid"]
    backups = options["backup_share"]
    wanted: dict[str, Table] = {}

    if groups & {"nodes", "collector"}:
        point = options["backup_mount"]
        folders = [f"{point}/{name}" for name in BACKUP_FOLDERS]
        mount = _mount(backups, "ward-backups", uid, site)
        wanted["backups"] = {**mount, "point": point, "folders": folders}

    if "cores" in groups and (copy := options["archive_copy"]):
        mount = _mount(backups if copy is True else copy, "ward-archives", uid, site)
        if copy is True and "host" not in mount:
            source = f"{mount['source'].rstrip('/')}/archives"
            mount = {**mount, "source": source, "is_on_backup_share": True}
        wanted["archives"] = {**mount, "point": COPY_MOUNT, "folders": [COPY_MOUNT]}

    return wanted


def _mount(share: Any, account: str, uid: str, site: Table) -> Table:
    if share == "mounted":
        return {}
    if "host" not in share:
        return dict(share)

    host = site["hosts"][share["host"]]
    own = f"UserKnownHostsFile=/etc/ward-share/known_hosts-{account},uid={uid}"
    return {
        "host": share["host"],
        "account": account,
        "source": f"{account}@{host['address']}:/data",
        "type": "fuse.sshfs",
        "options": f"{SSHFS_OPTIONS},port={host['ssh_port']},{own}",
    }


def _problems(name: str, share: Table, state: Table) -> Iterator[str]:
    """A share that is not mounted, or has no line, gets the inventory's from tasks/share.yml."""
    line = state["line"]
    if "source" not in share or not state["is_mounted"] or not line:
        return

    has_other_source = any(share[field] != line[field] for field in ("source", "type"))
    if has_other_source or _mount_options(share) != _mount_options(line):
        yield (
            f"{share['point']} is mounted, and /etc/fstab does not have it as {VARIABLES[name]} "
            "says. Correct the inventory, or write `mounted` there. To change the share, unmount "
            "it as docs/reference/playbook.md describes."
        )


def _task(name: str, share: Table, state: Table) -> Table:
    """`ward_share` of tasks/share.yml."""
    return {
        "source": None,
        "host": None,
        "is_on_backup_share": False,
        # Ansible can print the plan, and the options may have a password.
        **{key: value for key, value in share.items() if key != "options"},
        "name": name,
        "has_line": bool(state["line"]),
        "unit": _mount_unit(share["point"]),
        "timer": f"ward-{name}-mount.timer",
    }


def _mount_unit(point: str) -> str:
    """As `systemd-escape --path --suffix=mount`."""
    escaped = [
        re.sub(r"[^A-Za-z0-9:_.]", lambda letter: f"\\x{ord(letter[0]):02x}", part)
        for part in PurePosixPath(point).parts[1:]
    ]
    return "-".join(escaped) + ".mount"


def _mount_options(share: Table) -> set[str]:
    # The survey ends them before a password, and the playbook adds `nofail`.
    options = re.sub(r"(^|,)pass.*", "", share.get("options", ""))
    return set(options.split(",")) - {"", "defaults", "nofail"}


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        return {"ward_shares": shares, "ward_fstab_line": fstab_line}
