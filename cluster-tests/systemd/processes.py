"""Runs commands, waits for conditions, and confines a run to namespaces and a cgroup."""

import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

CGROUPS = Path("/sys/fs/cgroup")
# Set in the confined process.
FOLDER_VARIABLE = "WARD_SYSTEMD_FOLDER"
PARENT_VARIABLE = "WARD_SYSTEMD_PARENT"


class Failure(Exception):
    """A run cannot continue."""


def run(*command: str | Path, stdin: str = "", timeout_seconds: int = 180) -> str:
    """Returns the standard output of a command that must succeed."""
    result = subprocess.run(
        command, input=stdin, capture_output=True, text=True, timeout=timeout_seconds, check=False
    )
    if result.returncode != 0:
        line = " ".join(map(str, command))
        raise Failure(f"`{line}` has failed:\n{result.stdout}{result.stderr}")
    return result.stdout


def require(condition: object, what: str) -> None:
    """Prints a claim that holds, and ends the run at one that does not."""
    if not condition:
        raise Failure(f"not true: {what}")
    print(f"ok: {what}")


def start(log: Path, *command: str | Path) -> subprocess.Popen[bytes]:
    """Starts a process, which ends with the run at the latest."""
    with log.open("ab") as output:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output)


def wait_until(
    what: str,
    condition: Callable[[], object],
    interval_seconds: float = 0.2,
    timeout_seconds: int = 150,
) -> None:
    """Waits until `condition` returns a true value. A command in it may fail until then."""
    deadline = time.monotonic() + timeout_seconds
    cause = ""

    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except Failure as failure:
            cause = f": {failure}"
        time.sleep(interval_seconds)

    raise Failure(f"timed out waiting until {what}{cause}")


def confine() -> None:
    """Restarts this program in its own namespaces and folder, and returns only there.

    The kernel removes its processes, mounts and links however it ends.
    """
    if not is_confined():
        sys.exit(_run_confined())

    os.chdir(os.environ[FOLDER_VARIABLE])
    # A host inherits the disks of those before it, and must release one that is unmounted here.
    # `unshare` has made all mounts private, so nothing propagates to this machine.
    run("mount", "--make-rshared", "/")
    run("mount", "-t", "tmpfs", "-o", "mode=755", "run", "/run")
    # The kernel refuses to mount cgroup2 directly on another mount of it.
    run("mount", "-t", "tmpfs", "cgroups", CGROUPS)
    run("mount", "-t", "cgroup2", "cgroups", CGROUPS)


def is_confined() -> bool:
    return FOLDER_VARIABLE in os.environ and os.getpid() == 1


def in_cgroup(cgroup: Path) -> list[str | Path]:
    """Creates a cgroup, and returns the prefix that runs a command in it."""
    cgroup.mkdir()
    return ["sh", "-ec", 'echo $$ > "$0"; exec "$@"', cgroup / "cgroup.procs"]


def remove_cgroup(cgroup: Path) -> None:
    """Kills all processes in and below a cgroup at once, and removes it."""
    (cgroup / "cgroup.kill").write_text("1")
    events = cgroup / "cgroup.events"
    wait_until("the processes have ended", lambda: "populated 0" in events.read_text())

    for folder, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(folder)


def _run_confined() -> int:
    hierarchy = run("findmnt", "--first-only", "-n", "-t", "cgroup2", "-o", "TARGET").strip()
    own = Path("/proc/self/cgroup").read_text().rpartition("0::/")[2].strip()
    cgroup = Path(hierarchy, own, f"ward-systemd-{os.getpid()}")

    namespaces = ["--net", "--mount", "--uts", "--cgroup", "--pid", "--mount-proc", "--kill-child"]
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))

    # Not in /tmp, which may be too small for the hosts' disks.
    with tempfile.TemporaryDirectory(prefix="ward-systemd-", dir="/var/tmp") as folder:
        command = [*in_cgroup(cgroup), "unshare", *namespaces, sys.executable, "-Bu", *sys.argv]
        variables = {FOLDER_VARIABLE: folder, PARENT_VARIABLE: str(os.getpid())}
        try:
            return subprocess.call(command, env={**os.environ, **variables})
        finally:
            remove_cgroup(cgroup)
