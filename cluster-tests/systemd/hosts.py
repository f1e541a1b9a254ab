"""Hosts with Debian under systemd-nspawn, each with its own disk and network stack."""

import fcntl
import hashlib
import json
import os
import shutil
import struct
from pathlib import Path

from network import Namespace, Router, router_of
from processes import CGROUPS, Failure, in_cgroup, remove_cgroup, run, start, wait_until

CODENAMES = {12: "bookworm", 13: "trixie"}
# All but the first line are for the playbook. These hosts reach no mirror of Debian.
PACKAGES = (
    "systemd-sysv,dbus,nftables,iproute2,passwd,procps,freeradius,"
    "openssh-server,sudo,python3,python3-apt,keepalived,curl,ieee-data,sshfs,"
    "prometheus,prometheus-alertmanager,prometheus-node-exporter"
)
UNUSED_UNITS = (
    "ssh",
    "freeradius",
    "keepalived",
    "prometheus",
    "prometheus-alertmanager",
    "prometheus-node-exporter",
)
EXT4_IOC_SHUTDOWN = 0x8004587D
EXT4_GOING_FLAGS_NOLOGFLUSH = 2


def debian_image(cache: Path, version: int) -> Path:
    """Returns the root folder that all hosts share. The first call installs it."""
    digest = hashlib.sha256(PACKAGES.encode()).hexdigest()
    image = cache / f"{CODENAMES[version]}-{digest[:8]}"
    if image.exists():
        return image

    # A mirror has every version, whichever this machine runs.
    query = ["--format", "$(REPO_URI)", "Origin: Debian", "Label: Debian"]
    mirrors = run("apt-get", "indextargets", *query).split()
    if not mirrors:
        raise Failure("apt knows no source of Debian: add one, and run `apt-get update`")

    print(f"installing Debian {version} into {image}")
    partial = image.with_suffix(".partial")
    run("rm", "-rf", "--one-file-system", partial)
    cache.mkdir(parents=True, exist_ok=True)

    # This machine's settings for downloads, such as a proxy.
    settings = run("apt-config", "dump", "--no-empty", "Acquire").splitlines()
    options = ["--variant=apt", f"--include={PACKAGES}", *(f"--aptopt={it}" for it in settings)]
    command = ["unshare", "--mount", "mmdebstrap", *options, CODENAMES[version]]
    run(*command, partial, mirrors[0], timeout_seconds=1800)
    return partial.rename(image)


class Disk:
    """An ext4 file system that takes a host's changes to the image."""

    def __init__(self, folder: Path, image: Path) -> None:
        self.root = folder / "root"
        self._image = image
        self._file = folder / "disk.img"
        self._mounted = folder / "disk"

        self.root.mkdir(parents=True)
        self._mounted.mkdir()
        # Lazy initialisation would count as the host's writes.
        run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", self._file, "3G")
        self._mount()

    def sync(self) -> None:
        run("sync", "--file-system", self._mounted)

    def bytes_written(self) -> int:
        """Counts at the block device, and so includes metadata and the journal of ext4."""
        self.sync()
        device = self._mounted.stat().st_dev
        counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
        sectors = int(counters.read_text().split()[6])
        return sectors * 512

    def cut_power(self) -> None:
        """Discards what has not reached the block device."""
        # Otherwise the call below would stop this machine's own file system.
        if not self._mounted.is_mount():
            raise Failure(f"{self._mounted} is not mounted")

        folder = os.open(self._mounted, os.O_RDONLY)
        fcntl.ioctl(folder, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
        os.close(folder)

        run("umount", self.root, self._mounted)
        wait_until("the disk is detached", lambda: not run("losetup", "--associated", self._file))
        self._mount()

    def erase(self) -> None:
        run("umount", self.root)
        run("rm", "-rf", "--one-file-system", self._mounted / "upper", self._mounted / "work")
        run("umount", self._mounted)
        self._mount()

    def _mount(self) -> None:
        run("mount", "-o", "loop", self._file, self._mounted)
        upper = self._mounted / "upper"
        work = self._mounted / "work"
        upper.mkdir(exist_ok=True)
        work.mkdir(exist_ok=True)

        options = f"lowerdir={self._image},upperdir={upper},workdir={work}"
        run("mount", "-t", "overlay", "-o", options, "overlay", self.root)


class Host:
    """A newly installed host with a static address at eth0. It is off until `boot`."""

    def __init__(self, name: str, image: Path, router: Router, address: str) -> None:
        self.name = name
        self.address = address
        self.disk = Disk(Path(name).absolute(), image)
        self.namespace = Namespace(name)
        self._cgroup = CGROUPS / name
        self._boots = 0
        self._nspawn_options: list[str] = []

        router.plug(self.namespace, address, name)
        self._configure()

    def reinstall(self) -> None:
        """Makes a host that is off as it was before its first boot."""
        self.disk.erase()
        self._configure()

    def _configure(self) -> None:
        self.path("/etc/hostname").write_text(f"{self.name}\n")
        self.path("/etc/machine-id").write_text(f"{os.urandom(16).hex()}\n")
        self.path("/etc/systemd/network/50-eth0.network").write_text(
            f"[Match]\nName=eth0\n[Network]\nAddress={self.address}/24\n"
            f"Gateway={router_of(self.address)}\n"
        )
        run("systemctl", "--root", self.disk.root, "enable", "systemd-networkd", "nftables")
        run("systemctl", "--root", self.disk.root, "disable", *UNUSED_UNITS)

    def path(self, path: str) -> Path:
        """Where this machine finds a file of the host."""
        return self.disk.root / path.lstrip("/")

    def shell(self, script: str) -> str:
        """Runs a script as root."""
        processes = self._cgroup / "payload/init.scope/cgroup.procs"
        pids = processes.read_text().split() if processes.exists() else []
        if not pids:
            raise Failure(f"{self.name} is off")

        enter = ["nsenter", "--all", "--target", pids[0]]
        return run(*enter, "env", "-i", "PATH=/usr/sbin:/usr/bin", "sh", "-ec", script)

    def install(self, package: Path) -> None:
        shutil.copy(package, self.path("/root/package.deb"))
        self.shell("dpkg -i /root/package.deb; rm /root/package.deb")

    def boot(self) -> None:
        self._boots += 1
        self._nspawn = start(
            Path(f"{self.name}.log"),
            *in_cgroup(self._cgroup),
            # systemd-nspawn mounts /sys before it joins the namespace, and /sys lists interfaces.
            "nsenter",
            f"--net={self.namespace.path}",
            "env",
            "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1",
            "systemd-nspawn",
            "--boot",
            f"--machine={self.name}",
            f"--directory={self.disk.root}",
            f"--network-namespace-path={self.namespace.path}",
            "--capability=CAP_NET_ADMIN",
            # This machine need not run systemd itself.
            "--register=no",
            "--keep-unit",
            "--link-journal=no",
            "--resolv-conf=off",
            *self._nspawn_options,
        )

        is_booted = "systemctl is-active multi-user.target"
        wait_until(f"{self.name} has booted", lambda: self.shell(is_booted), 0.5)

    def shut_down(self) -> None:
        # systemd-nspawn turns this signal into an orderly shutdown.
        self._nspawn.terminate()
        wait_until(f"{self.name} has shut down", lambda: self._nspawn.poll() is not None)
        self.disk.sync()
        self.cut_power()

    def cut_power(self) -> None:
        # No process may react to the loss of its links, and no peer may see its sockets close.
        (self._cgroup / "cgroup.freeze").write_text("1")
        self._reset_network()

        remove_cgroup(self._cgroup)
        self._nspawn.wait()
        self.disk.cut_power()

    def cpu_seconds(self, units: str) -> dict[str, float]:
        """The CPU time of each running unit that matches a glob, with that of ended children."""
        seconds = {}
        for unit in sorted((self._cgroup / "payload/system.slice").glob(units)):
            counters = dict(line.split() for line in (unit / "cpu.stat").read_text().splitlines())
            seconds[unit.name] = int(counters["usage_usec"]) / 1e6
        return seconds

    def _reset_network(self) -> None:
        """Moves the ports to a new namespace. Tables, qdiscs, routes and bridges do not follow."""
        former = self.namespace
        self.namespace = Namespace(f"{self.name}.{self._boots}")

        for link in json.loads(former.shell("ip -json link show type veth")):
            former.shell(f"ip link set {link['ifname']} netns {self.namespace.name}")
        run("ip", "netns", "delete", former.name)

        if remains := self.namespace.shell("nft list ruleset; tc qdisc | sed '/ dev lo /d'"):
            raise Failure(f"kernel state has outlasted the power cut: {remains}")
