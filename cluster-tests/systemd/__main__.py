"""Tests hosts under systemd. Needs root; see docs/development/testing.md."""

import argparse
import importlib.util
import os
import shutil
import sys
from pathlib import Path
from random import Random

from faults import run_faults, run_upgrade
from fire import Fire
from hospital import Bed, Hospital
from hosts import CODENAMES, debian_image
from installation import Installation
from managed import Site
from measurements import run_idle, run_throughput
from package import REPOSITORY, build_package
from pilot import Pilot
from processes import Failure, confine, is_confined, run
from radius import Radius
from takeover import Takeover
from trial import run_trial

# Programs, and the Debian packages that have them.
TOOLS = {
    "mmdebstrap": "mmdebstrap",
    "systemd-nspawn": "systemd-container",
    "mkfs.ext4": "e2fsprogs",
    "nft": "nftables",
    "tc": "iproute2",
    "strip": "binutils",
}
PLAYBOOK_MODES = ("install", "pilot", "fire", "takeover", "hosts")
PLAYBOOK_TOOLS = {
    "ansible-playbook": "ansible-core",
    "ssh": "openssh-client",
    "gpg": "gnupg",
    "openssl": "openssl",
    "dump2dcm": "dcmtk",
    "chromium": "chromium",
}


def main() -> int:
    arguments = parse_arguments()
    if os.geteuid() != 0:
        raise Failure("run this as root")

    has_playbook = arguments.mode in PLAYBOOK_MODES
    tools = TOOLS | PLAYBOOK_TOOLS if has_playbook else TOOLS
    if arguments.mode == "radius":
        tools = tools | {"radclient": "freeradius-utils"}
    if missing := [package for tool, package in tools.items() if not shutil.which(tool)]:
        raise Failure(f"programs are missing: apt-get install {' '.join(missing)}")

    if arguments.mode == "fire" and not importlib.util.find_spec("kmip"):
        raise Failure("PyKMIP is missing: pip install PyKMIP")

    cache = Path(os.environ.get("CARGO_TARGET_DIR", REPOSITORY / "target")).resolve() / "systemd"
    image = debian_image(cache, arguments.debian)
    if has_playbook and arguments.mode != "hosts" and not is_confined():
        # It may download the sources of libraries, and a confined run has no network.
        run(REPOSITORY / "deploy/package/pack", "--check", timeout_seconds=1800)
    confine()

    try:
        if has_playbook:
            run_playbook_mode(arguments, Site(image))
            has_passed = True
        else:
            has_passed = run_mode(arguments, Hospital(arguments.program, image))
    finally:
        save_logs(cache / f"logs-{arguments.mode}")

    print("passed" if has_passed else "FAILED")
    return 0 if has_passed else 1


def run_playbook_mode(arguments: argparse.Namespace, site: Site) -> None:
    if arguments.mode == "install":
        Installation(site, arguments.program).run()
    elif arguments.mode == "pilot":
        Pilot(site, arguments.program).run()
    elif arguments.mode == "fire":
        Fire(site, arguments.program).run()
    elif arguments.mode == "takeover":
        former = build_package(arguments.former_program, arguments.former_commit)
        Takeover(site, arguments.program, former).run()
    else:
        run_trial(site)


def run_mode(arguments: argparse.Namespace, hospital: Hospital) -> bool:
    package = build_package(arguments.program, arguments.commit)
    if arguments.mode == "faults":
        return run_faults(Bed(hospital, package), seeded(), arguments.actions, arguments.boots)
    if arguments.mode == "radius":
        Radius(hospital, package).run()
        return True
    if arguments.mode == "idle":
        return run_idle(Bed(hospital, package), arguments.minutes)

    former = Bed(hospital, build_package(arguments.former_program, arguments.former_commit))
    if arguments.mode == "upgrade":
        return run_upgrade(former, seeded(), package)

    run_throughput(Bed(hospital, package), former, arguments.rounds)
    return True


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="cluster-tests/systemd", description=__doc__)
    parser.add_argument("--debian", type=int, choices=CODENAMES, default=13, help="[default: 13]")
    modes = parser.add_subparsers(dest="mode", required=True)
    faults = modes.add_parser("faults", help="flushes, restarts, kills and boots under traffic")
    upgrade = modes.add_parser("upgrade", help="a box of a release gets the package")
    idle = modes.add_parser("idle", help="CPU, writes and processes of an idle box")
    throughput = modes.add_parser("throughput", help="two boxes in alternation")
    radius = modes.add_parser("radius", help="a RADIUS host is set up, and boots without Ward")
    install = modes.add_parser("install", help="the playbook sets up empty hosts")
    pilot = modes.add_parser("pilot", help="two hosts: console, mails, growth and removal")
    fire = modes.add_parser("fire", help="a hardened site is restored on empty hosts")
    takeover = modes.add_parser("takeover", help="it upgrades a release that was set up by hand")
    modes.add_parser("hosts", help="boots empty hosts for your own trial, and waits")

    for mode in (faults, upgrade, idle, throughput, radius, install, pilot, fire, takeover):
        mode.add_argument("program", type=program, help="a build of ward")
    for mode in (faults, upgrade, idle, throughput, radius):
        mode.add_argument("--commit", help="of its units [default: the working tree]")
    for mode in (upgrade, throughput, takeover):
        mode.add_argument("former_program", type=program, help="an earlier build")
        mode.add_argument("former_commit", help="of that build's units")

    default = "[default: %(default)s]"
    faults.add_argument("--actions", type=int, default=100, help=default)
    faults.add_argument("--boots", type=int, default=5, help=default)
    idle.add_argument("--minutes", type=int, default=10, help=default)
    throughput.add_argument("--rounds", type=int, default=10, help=default)

    arguments = parser.parse_args()
    for name, least in {"actions": 2, "boots": 0, "minutes": 1, "rounds": 1}.items():
        if getattr(arguments, name, least) < least:
            parser.error(f"--{name} must be at least {least}")
    return arguments


def program(text: str) -> Path:
    path = Path(text).resolve()
    if not path.is_file():
        raise argparse.ArgumentTypeError(f"{text} is not a file: build it first")
    return path


def seeded() -> Random:
    seed = int(os.environ.get("WARD_SEED", Random().getrandbits(32)))
    print(f"to repeat this run, set WARD_SEED={seed}")
    return Random(seed)


def save_logs(folder: Path) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()

    for log in Path.cwd().glob("*.log"):
        shutil.copy(log, folder)
    for root in Path.cwd().glob("*/root"):
        journal = run("journalctl", "--root", root, "--output=short-precise")
        (folder / f"{root.parent.name}.journal.log").write_text(journal)

    print(f"logs and journals are in {folder}")


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failure as failure:
        sys.exit(f"error: {failure}")
