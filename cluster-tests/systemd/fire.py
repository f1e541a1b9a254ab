"""A hardened site loses every host but its edge and its share, and restore.yml brings it back."""

import json
import os
import pty
import re
import shutil
import signal
import subprocess
import termios
import time
from pathlib import Path
from typing import Any

from deliveries import Monitor, Servers
from hospital import LAB_PORT, SERVER
from managed import NEW_CLUSTER, NODES, Site, await_output, changes, enrolment, finish
from package import REPOSITORY, build_release
from processes import require, run, wait_until

EDGE = "10.20.0.4"
FORMER_COPY = "/srv/ward-copy/archives/core-1"
ADOPTED = "/var/lib/ward/gateway/former"
NOT_COPIED = "may never have been copied"
EXPORT = "archive export --out opened --format readable --reason fire"


class Fire:
    """Three nodes that also run KMIP, console, core and collector; an edge; administrators."""

    def __init__(self, site: Site, program: Path) -> None:
        self._site = site
        self._program = program
        self._release = build_release(program)
        self._servers = Servers(site.server)

        site.boot({**NODES, "edge-1": EDGE})
        site.assign("nodes", *NODES)
        site.assign("console", "kms-1")
        settings = {"archive": {"segment_minutes": 1}}
        site.assign("cores", "kms-2", ward_id="core-1", ward_gateway_settings=settings)
        site.assign("collector", "kms-3")
        site.assign("edges", "edge-1")
        site.variables.update(
            ward_server_networks=[SERVER],
            ward_ports=[LAB_PORT],
            ward_archive_copy=True,
            ward_kmip=True,
        )

    def run(self) -> None:
        self._site.play("install", self._release, "site.yml", NEW_CLUSTER)
        self._connect_device()
        self._connect_array()
        self._harden()
        self._lose_hosts()
        self._restore()
        self._check_site()
        self._check_keys()
        self._check_archive()
        self._adopt_archive()
        self._check_removal()

    def _connect_device(self) -> None:
        site = self._site
        route = f"--edge edge-1 --listen {EDGE}:{LAB_PORT} --from 10.20.0.64 --service lab"
        site.ward(f"service add lab --protocol hl7 --upstream {SERVER}:{LAB_PORT}")
        site.ward(f"route add mon-1 {route} --wait=120")
        site.ward("device edit mon-1 --criticality life-support")

        self._monitor = Monitor(site.router.add_machine("mon-1", "10.20.0.64"), (EDGE, LAB_PORT))
        self._monitor.wait_for_answers()

    def _connect_array(self) -> None:
        folder = "/var/lib/ward/array"
        self._site.ward(f"kmip client add array --scope disks --out {folder}")
        shutil.copytree(self._site.hosts["kms-1"].path(folder), "array")

        self._keys = [self._array(name, f"register {name}")[0] for name in NODES]
        require(all("value" in key for key in self._keys), "each listener stores a key")

        pid = "$(systemctl show --value --property=MainPID ward-kmip)"
        as_listener = f"nsenter --mount --target {pid} setpriv --reuid ward --regid ward --clear-groups"
        search = f"{as_listener} find /var/lib/ward /etc/ward -readable -type f 2> /dev/null || true"
        found = {Path(it).parts[4] for it in self._site.hosts["kms-1"].shell(search).split()}
        require(found == {"kmip", "array"}, f"a listener sees only {sorted(found)}")

    def _harden(self) -> None:
        for name in ("alice", "bob", "carol"):
            token = self._site.ward(f"token add {name} --role administrator")
            self._ward(name, f"{enrolment(token)} --out {name}")

        holders = ["python3", str(REPOSITORY / "cluster-tests/peers/holders.py"), "papers"]
        add = "--data-dir alice seal add shares --count 5 --threshold 3"
        run(*self._site.control.prefix, *holders, self._program, *add.split())
        self._shares = Path("papers").read_text().splitlines()

        self._ward("alice", "identity revoke operator:operator --yes")
        self._ward("alice", "harden --require-fingerprints --yes")

    def _lose_hosts(self) -> None:
        site = self._site
        wait_until("a segment has its copy", lambda: any(Path("share/archives").rglob("*.idx")), 2)
        site.hosts["kms-3"].shell("systemctl start ward-collector-backup")
        site.wait_until_well()
        self._lost_seal = site.hosts["kms-1"].path("/etc/ward/seal/root").read_bytes()
        self._first_seen = self._first_seen_of_device()

        self._keys += self._array("kms-1", "register last")
        for name in ("kms-1", "kms-2"):
            self._burn(name)
        output = self._play_restore("has-data")
        require("kms-3 has the data of a node" in output, "a host with a node's data forbids it")

        output = self._play_restore("former-node", "--limit=all:!kms-3")
        is_refused = f"A former node answers at {NODES['kms-3']}" in output
        require(is_refused and changes(output) == 0, "so does a former node that answers")

        self._burn("kms-3")
        require("closed" in self._array("kms-1", "locate last")[0], "the array gets no key now")
        self._copied = self._messages_in("share/archives/core-1")

    def _burn(self, name: str) -> None:
        self._site.switch_off(name)
        self._site.hosts[name].reinstall()
        self._site.hosts[name].boot()

    def _restore(self) -> None:
        """The first run is interrupted while it waits for the approvals."""
        keyboard, terminal = pty.openpty()
        playbook = self._start_restore("interrupted", terminal, "-vvv")
        for number, share in enumerate(self._shares[:3], 1):
            await_output("interrupted", playbook, f"Share {number} (nothing")
            wait_until("it reads", lambda: not termios.tcgetattr(terminal)[3] & termios.ICANON)
            # Ansible discards what was typed before.
            time.sleep(1)
            os.write(keyboard, f"{share}\r".encode())

        asked = self._await_requests("interrupted", playbook)
        os.killpg(playbook.pid, signal.SIGINT)
        playbook.wait()

        playbook = self._start_restore("restore", None, "-vvv")
        require(self._await_requests("restore", playbook) == asked, "the next run waits for the same")
        require(len(asked) == 9, "it asks at once for all new identities, and for the seal")
        for request in asked:
            self._ward("bob", f"approve {request} --yes")
        self._output = finish("restore", playbook)

        texts = self._output + Path("playbook-interrupted.log").read_text()
        texts += "".join(it.shell("journalctl --all") for it in self._site.hosts.values())
        require(not any(share in texts for share in self._shares), "no share is in a log")

    def _await_requests(self, name: str, playbook: subprocess.Popen[bytes]) -> set[str]:
        output = await_output(name, playbook, "Wait until all is approved")
        return set(re.findall(r"ward approve (\w{32})", output))

    def _check_site(self) -> None:
        site = self._site
        self._monitor.wait_for_answers()
        require(site.status()["failure_tolerance"] == 1, "three nodes vote, and the device sends")
        order = [self._output.index(it) for it in ("PLAY [New core", "PLAY [Collector")]
        is_early = "[kms-2]" in self._output[order[0] : order[1]]
        require(is_early, "the core has returned before the collector")

        seals = json.loads(self._ward("alice", "seal status"))["seals"]
        files = {site.hosts[name].path("/etc/ward/seal/root").read_bytes() for name in NODES}
        is_replaced = len(files) == 1 and self._lost_seal not in files
        require(is_replaced and len(seals) == 2, "shares and a new file are the only seals")

        has_store = self._first_seen_of_device() == self._first_seen
        require(has_store, "the collector knows since when it has seen the device")

        check = "cluster status --check --except ledgers"
        wait_until("all but the former archive is well", lambda: self._ward("alice", check), 3)
        require("`ward cluster status --check` does NOT pass" in self._output, "which it reports")

    def _check_keys(self) -> None:
        get = "get " + " ".join(key["id"] for key in self._keys)
        has_keys = all(self._array(name, get) == self._keys for name in NODES)
        require(has_keys, "the unchanged array gets all its keys from each listener")

    def _check_removal(self) -> None:
        self._site.hosts["kms-1"].shell("systemctl stop ward-kmip")
        get = f"get {self._keys[0]['id']}"
        require("closed" in self._array("kms-1", get)[0], "a stopped listener returns no key")

        output = self._site.play("in-use", self._release, "remove.yml", must_fail=True)
        is_named = "kmip:disks: it has live objects (4)" in output
        require(is_named and changes(output) == 0, "the array's keys forbid a removal")

    def _check_archive(self) -> None:
        opened = self._ward("alice", "--archive-dir share/archives/core-1 " + EXPORT, True)
        bodies = [path.read_bytes() for path in Path("opened").rglob("*") if path.is_file()]
        found = {int(it) for body in bodies for it in re.findall(rb"\|(\d{9})\|P\|", body)}
        require(len(found) == self._copied > 0, f"all {self._copied} copied messages open")
        require(NOT_COPIED in opened, "and the rest is named")
        require("adopt the copy" in self._output, "nothing advises to give the copy up")

        output = self._play_restore("restored")
        require("has the data of a node" in output, "a restored site is not restored again")

    def _adopt_archive(self) -> None:
        """As docs/operate/backup.md describes it."""
        site = self._site
        site.hosts["kms-2"].shell(f"runuser -u ward -- cp -r {FORMER_COPY} {ADOPTED}")

        adopt = {"dir": ADOPTED, "store": {"folder": FORMER_COPY}, "accept_loss": True}
        site.groups["cores"]["kms-2"]["ward_gateway_settings"]["archive"]["adopt"] = [adopt]
        tolerated = '--extra-vars={"ward_tolerated_faults": ["ADOPTION_FAILED"]}'
        site.play("adopt", self._release, "site.yml", "--limit=kms-2", tolerated)

        register = json.loads(self._ward("alice", "archive register"))["archives"]
        (name,) = [archive["name"] for archive in register if archive["state"] == "former"]
        declare = f"archive declare-lost {name} --reason fire --yes"
        (request,) = re.findall(r"ward approve (\w+)", self._ward("alice", declare, True))
        shown = self._ward("bob", f"approval show {request}")
        require(f"its copy in {FORMER_COPY}" in shown, "the approver reads what is given up")
        self._ward("bob", f"approve {request} --yes")
        self._ward("alice", declare)

        wait_until("it is adopted", lambda: '"adopted"' in self._ward("alice", "archive register"), 2)
        wait_until("all is well", lambda: self._ward("alice", "cluster status --check"), 3)
        print("ok: the new core adopts the copy, and `--check` passes")

        gaps = f"runuser -u ward -- ward --archive-dir {ADOPTED} archive gaps 2>&1"
        wait_until("a gap is recorded", lambda: "unclean-stop" in site.hosts["kms-2"].shell(gaps), 2)
        print("ok: what was not copied is a gap")

    def _messages_in(self, folder: str) -> int:
        listing = run(self._program, "--archive-dir", folder, "archive", "list")
        return listing.count('"to-service"')

    def _first_seen_of_device(self) -> str:
        shown = self._ward("alice", "device show mon-1")
        return str(re.findall(r'"first_seen\w*": *("[^"]+"|\d+)', shown)[0])

    def _array(self, host: str, line: str) -> list[Any]:
        """A new process with PyKMIP's client."""
        script = REPOSITORY / "cluster-tests/kmip/storage_array.py"
        output = self._site.control.shell(f"python3 {script} {NODES[host]}:5696 array {line}")
        return [json.loads(result) for result in output.splitlines()]

    def _ward(self, person: str, arguments: str, may_fail: bool = False) -> str:
        command = f"{self._program} --output json --data-dir {person} {arguments}"
        return self._site.control.shell(f"{command} 2>&1 || true" if may_fail else command)

    def _start_restore(
        self, name: str, terminal: int | None, *options: str
    ) -> subprocess.Popen[bytes]:
        arguments = ("restore.yml", *options)
        return self._site.start_playbook(name, self._release, *arguments, terminal=terminal)

    def _play_restore(self, name: str, *options: str) -> str:
        return self._site.play(name, self._release, "restore.yml", *options, must_fail=True)
