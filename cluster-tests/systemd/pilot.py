"""A pilot on two hosts: its console, its mails, its growth and its removal."""

import hashlib
import re
import ssl
from pathlib import Path

from deliveries import Monitor, Servers
from hospital import LAB_PORT, SERVER
from mail_server import MAIL, MailServer
from managed import NEW_CLUSTER, NODES, Site, changes, enrolment
from package import build_release
from processes import require, run, wait_until

FIRST = NODES["kms-1"]
EDGE = "10.20.0.4"
COPY = "/srv/ward-share/ward-archives/data/kms-1"
BACKUPS = "/srv/ward-share/ward-backups/data"


class Pilot:
    """One host with all but the edge, and the edge, which keeps the backups."""

    def __init__(self, site: Site, program: Path) -> None:
        self._site = site
        self._release = build_release(program)
        self._mails = MailServer(site.server)
        Servers(site.server)

        site.boot({"kms-1": FIRST, "edge-1": EDGE})
        for group in ("nodes", "cores", "collector", "console", "monitoring"):
            site.assign(group, "kms-1")
        site.assign("edges", "edge-1")
        site.variables.update(
            ward_server_networks=[SERVER],
            ward_ports=[LAB_PORT],
            ward_mail=MAIL,
            ward_backup_share={"host": "edge-1"},
            ward_archive_copy=True,
        )
        site.groups["cores"]["kms-1"]["ward_gateway_settings"] = {"archive": {"segment_minutes": 1}}

    def run(self) -> None:
        output = self._install()
        self._connect_device()
        self._open_console(output)
        self._check_copy()
        self._switch_off_edge()
        self._switch_off_first_host()
        self._break_helpers()
        self._grow()
        self._remove()

    def _install(self) -> str:
        output = self._play("install", "site.yml", NEW_CLUSTER)
        tests = [subject for subject in self._mails.subjects if "is a test" in subject]
        require(len(tests) == 2, "Alertmanager and its watcher have each sent a test mail")

        backups = self._site.hosts["edge-1"].path(f"{BACKUPS}/kms")
        require(any(backups.rglob("*.wbk")), "the second host has a backup")
        return output

    def _connect_device(self) -> None:
        site = self._site
        route = f"--edge edge-1 --listen {EDGE}:{LAB_PORT} --from 10.20.0.64 --service lab"
        site.ward(f"service add lab --protocol hl7 --upstream {SERVER}:{LAB_PORT}")
        site.ward(f"route add mon-1 {route} --wait=120")

        self._monitor = Monitor(site.router.add_machine("mon-1", "10.20.0.64"), (EDGE, LAB_PORT))
        self._monitor.wait_for_answers()
        site.wait_until_well()

    def _open_console(self, output: str) -> None:
        desk = self._site.router.add_machine("desk", "10.20.0.200")
        served = desk.shell(f"openssl s_client -connect {FIRST}:443 < /dev/null | openssl x509")
        fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert(served)).hexdigest()
        is_named = f"ward console link https://{FIRST}" in output and fingerprint in output
        require(is_named and "#token" not in output, "it ends with address and fingerprint")

        link = self._site.ward(f"console link https://{FIRST}")["url"]
        script = Path(__file__).with_name("browse.cjs")
        shown = run(*desk.prefix, "node", script, link, "mon-1")
        require("operator" in shown, "a browser on another host shows the device by a link")

    def _check_copy(self) -> None:
        site = self._site
        listing = f"ward --archive-dir {COPY} archive list"
        wait_until("the copy has a message", lambda: "mon-1" in self._on_edge(listing), 3)

        core = site.hosts["kms-1"]
        pid = core.shell("systemctl show --value --property=MainPID ward-gateway").strip()
        as_core = f"nsenter --mount --target {pid} setpriv --reuid ward --regid ward --clear-groups"
        search = f"{as_core} find /mnt /srv /etc/ward-share -readable -type f 2> /dev/null || true"
        found = core.shell(search)
        is_confined = ".seg" in found and not re.search(r"\.wbk|\.db|/key$", found, re.MULTILINE)
        require(is_confined, "the core reaches its copy, and no backup")

    def _break_helpers(self) -> None:
        site = self._site
        site.hosts["edge-1"].shell("systemctl stop ward-alert-watcher")

        first = site.hosts["kms-1"]
        first.shell("kill -KILL $(grep -l sshf /proc/[0-9]*/comm | cut -d / -f 3)")
        wait_until("it is mounted again", lambda: first.shell("ls /mnt/ward-backups/kms"), 2)
        print("ok: a share is mounted again after its sshfs was killed")

        self._mails.wait_for("on edge-1", "A process of Ward")
        print("ok: a mail says that the watcher has ended")

        mail = site.variables["ward_mail"]
        site.variables["ward_mail"] = {**mail, "server": f"{SERVER}:26"}
        output = self._play("wrong-mail", "site.yml", must_fail=True)
        site.variables["ward_mail"] = mail
        is_kept = ":26" not in first.shell("cat /etc/prometheus/alertmanager.yml")
        require(is_kept and "former settings" in output, "a wrong mail server replaces nothing")
        self._play("right-mail", "site.yml")

    def _switch_off_edge(self) -> None:
        site = self._site
        site.switch_off("edge-1")
        self._mails.wait_for("edge-1", "is off")

        # A power cut, after which the share's host boots last.
        first = site.hosts["kms-1"]
        site.switch_off("kms-1")
        first.boot()
        failed = r"systemctl is-failed 'mnt-ward\x2dbackups.mount'"
        wait_until("the first mount has failed", lambda: first.shell(failed), 1)
        site.hosts["edge-1"].boot()

        self._monitor.wait_for_answers()
        copied = self._copied_segments()
        site.ward("key add after-the-power-cut")
        site.wait_until_well()
        wait_until("the copy grows again", lambda: self._copied_segments() > copied, 3)
        print("ok: a share that comes up late gets backups and copies without a restart")

    def _switch_off_first_host(self) -> None:
        self._site.switch_off("kms-1")
        self._mails.wait_for("kms-1 is off")
        self._site.hosts["kms-1"].boot()
        self._mails.wait_for("kms-1 sends alerts again")
        self._monitor.wait_for_answers()

    def _grow(self) -> None:
        site = self._site
        site.wait_until_well()
        require(changes(self._play("repeat", "site.yml")) == 0, "a second run changes nothing")

        site.boot({name: address for name, address in NODES.items() if name != "kms-1"})
        site.assign("nodes", "kms-2", "kms-3")
        self._play("grow", "site.yml")
        site.wait_until_well()
        require(site.status()["failure_tolerance"] == 1, "two more lines make it three nodes")

    def _remove(self) -> None:
        site = self._site
        first = site.hosts["kms-1"]
        first.shell(f"ward {enrolment(site.ward('token add portal --role app'))} --out /root/portal")
        first.shell("ward --data-dir /root/portal key list || true")

        output = self._play("in-use", "remove.yml", must_fail=True)
        is_named = "ward_remove_despite=route:mon-1,app:portal" in output
        require(is_named and changes(output) == 0, "a route and an application forbid the removal")

        despite = "--extra-vars=ward_remove_despite=route:mon-1"
        output = self._play("partly-named", "remove.yml", despite, must_fail=True)
        require("app:portal: it has called" in output, "the override must name each")

        self._play("remove", "remove.yml", f"{despite},app:portal")
        self._check_removed()

        self._play("again", "site.yml")
        self._monitor.wait_for_answers()
        print("ok: site.yml starts the same site again")

    def _check_removed(self) -> None:
        remains = """
            systemctl list-units --all --plain --no-legend --state=active 'ward*' 'prometheus*'
            grep ward /etc/fstab /etc/prometheus/prometheus.yml || true
            findmnt --noheadings --types fuse.sshfs || true
            ls /usr/bin/ward /etc/ssh/sshd_config.d/ward* 2> /dev/null || true"""
        left = "".join(host.shell(remains) for host in self._site.hosts.values())
        require(not left, f"no unit, mount, rule or program is left{left}")

        kept = self._on_edge(f"ls {BACKUPS}/removal {COPY}")
        first = self._site.hosts["kms-1"]
        kept += first.shell("ls /etc/ward/seal /var/lib/ward/gateway/archive")
        is_kept = all(name in kept for name in (".wbk", ".db", ".seg", "root", "archive.id"))
        require(is_kept, "the last backups, the seal, the archive and its copy stay")

    def _copied_segments(self) -> int:
        return self._on_edge(f"ls {COPY}").count(".seg")

    def _on_edge(self, script: str) -> str:
        return self._site.hosts["edge-1"].shell(script)

    def _play(self, name: str, *options: str, must_fail: bool = False) -> str:
        return self._site.play(name, self._release, *options, must_fail=must_fail)
