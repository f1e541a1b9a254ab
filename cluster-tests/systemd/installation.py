"""The playbook on empty hosts, and in what then happens to an installation."""

import base64
import json
import re
from pathlib import Path
from typing import Any

from deliveries import Monitor, Servers
from hospital import DEVICES, LAB_PORT, SERVER
from managed import AS_WARD, NEW_CLUSTER, NODES, Site, changes, enrolment
from package import build_release
from processes import require, wait_until
from provider import CLIENT_SECRET, start_provider
from traffic import NAME, Capture

EDGES = {"icu-a": "10.20.0.5", "icu-b": "10.20.0.6"}
FLOATING = "10.20.0.4"
ARCHIVE = "/srv/archive"
AS_ALICE = "--extra-vars=" + json.dumps(
    {
        "ward_operator_host": "kms-2",
        "ward_operator_user": "root",
        "ward_operator_options": "--data-dir /root/alice",
    }
)


class Installation:
    """Three nodes that also run console, core, collector and Prometheus; two edges; a box."""

    def __init__(self, site: Site, program: Path) -> None:
        self._site = site
        self._program = program
        self._release = build_release(program)
        Servers(site.server)

        site.boot(NODES | EDGES)
        # As the mount point of a new disk.
        site.hosts["kms-2"].shell(f"mkdir -p {ARCHIVE}/lost+found")
        site.assign("nodes", *NODES)
        site.assign("console", "kms-1", **start_provider(site.server, NODES["kms-1"]))
        site.assign("cores", "kms-2", ward_id="core-1", ward_archive_dir=ARCHIVE)
        site.assign("collector", "kms-3")
        site.assign("monitoring", "kms-3")
        site.assign("edges", *EDGES, ward_group="icu", ward_floating=f"{FLOATING}/24")
        site.variables.update(
            ward_archive_keep_days=3650, ward_server_networks=[SERVER], ward_ports=[LAB_PORT]
        )

    def run(self) -> None:
        self._install()
        self._connect_device()
        self._check_monitoring()
        self._fail_collector_backup()
        self._repeat()
        self._check_secrets()
        self._name_administrators()
        self._lose_first_node()
        self._add_box_after_harden()
        self._boot_box_without_rules()
        self._upgrade_after_harden()
        self._change_while_box_is_off()
        self._lose_all_nodes()

    def _install(self) -> None:
        output = self._play("unrequested", must_fail=True)
        require("ward_new_cluster=true" in output, "a cluster is created only on request")

        self._play("install", NEW_CLUSTER, "-vvv")
        require(self._site.status()["failure_tolerance"] == 1, "three nodes vote")
        require(any(Path("share/kms").rglob("*.wbk")), "the cluster has a backup")
        require(any(Path("share/collector").glob("*.db")), "the collector has a backup")

    def _connect_device(self) -> None:
        site = self._site
        route = f"--edge icu --listen {FLOATING}:{LAB_PORT} --from 10.20.0.64 --service lab"
        site.ward(f"service add lab --protocol hl7 --upstream {SERVER}:{LAB_PORT}")
        site.ward(f"route add mon-1 {route} --wait=120")

        device = site.router.add_machine("mon-1", "10.20.0.64")
        self._monitor = Monitor(device, (FLOATING, LAB_PORT))
        self._monitor.wait_for_answers()

        listing = f"{AS_WARD} --archive-dir {ARCHIVE} archive list"
        wait_until("a message is archived", lambda: "mon-1" in site.hosts["kms-2"].shell(listing))
        site.wait_until_well()

    def _check_monitoring(self) -> None:
        def health() -> list[str]:
            targets = self._prometheus("targets")["activeTargets"]
            return [it["health"] for it in targets if it["labels"]["job"] == "ward"]

        wait_until("eight targets are up", lambda: health() == ["up"] * 8, 2)
        require(self._prometheus("rules")["groups"], "Prometheus has its targets, and the rules")

    def _fail_collector_backup(self) -> None:
        def has_alert() -> bool:
            names = [it["labels"]["alertname"] for it in self._prometheus("alerts")["alerts"]]
            return "WardCollectorBackupTooOld" in names

        wait_until("the collector's backup has no alert", lambda: not has_alert(), 2)
        self._site.hosts["kms-3"].shell(
            "touch -d '-27 hours' /var/lib/prometheus/node-exporter/ward-collector-backup.prom;"
            "chmod 500 /mnt/ward-backups/collector; ! systemctl start ward-collector-backup"
        )
        wait_until("a failed backup raises the alert", has_alert, 2)

        Path("share/collector").chmod(0o700)
        self._play("failed-backup", "--limit=kms-3")
        wait_until("the playbook's backup ends the alert", lambda: not has_alert(), 2)

    def _repeat(self) -> None:
        before = self._site.programs()
        output = self._play("repeat")
        require(changes(output) == 0, "a second run changes nothing")
        require(self._site.programs() == before, "it restarts nothing")

    def _check_secrets(self) -> None:
        site = self._site
        site.play("support", self._release, "support.yml")
        support = Path("ward-support.txt").read_text()
        parts = ("ward_cluster_healthy", "keep_days = 3650", "Started ward-gateway", "mon-1")
        require(all(it in support for it in parts), "support.yml has metrics, settings, journals")

        seal = site.hosts["kms-1"].path("/etc/ward/seal/root").read_bytes()
        # All tokens begin alike.
        token = site.ward("token add unused --role app")["token"][:6]
        secrets = [seal.hex(), base64.b64encode(seal).decode(), token, "PRIVATE KEY", CLIENT_SECRET]
        texts = {
            "the file for support": support,
            "the output with -vvv": Path("playbook-install.log").read_text(),
            "the journals": "".join(it.shell("journalctl --all") for it in site.hosts.values()),
        }
        for name, text in texts.items():
            found = [secret for secret in (*secrets, NAME.decode()) if secret in text]
            require(not found, f"no seal, token, key or patient is in {name}")

    def _name_administrators(self) -> None:
        for name in ("alice", "bob", "carol"):
            token = self._site.ward(f"token add {name} --role administrator")
            self._site.hosts["kms-2"].shell(f"ward {enrolment(token)} --out /root/{name}")
        self._ward("alice", "identity revoke operator:operator --yes")

    def _lose_first_node(self) -> None:
        site = self._site
        cluster = site.status()["cluster_id"]
        self._empty_node("kms-1")
        wait_until("another node leads", lambda: site.status()["leader"] in (2, 3), 1)

        output = self._play("empty-node", NEW_CLUSTER, "--limit=nodes", must_fail=True)
        is_refused = "ward node remove 1" in output and changes(output) == 0
        require(is_refused, "an emptied first node gets no new cluster")

        self._ward("alice", "node remove 1")
        self._play("replace-node", AS_ALICE, "--limit=kms-1,kms-2")
        status = site.status()
        has_joined = status["cluster_id"] == cluster and status["failure_tolerance"] == 1
        require(has_joined, "after its removal it joins the same cluster")

    def _add_box_after_harden(self) -> None:
        site = self._site
        self._ward("alice", "harden --require-fingerprints --yes")
        site.boot({"box-1": "10.20.0.21"})
        self._ventilator = site.hosts["box-1"].plug_device("vent-1", "10.20.0.101")
        site.assign("boxes", "box-1", ward_group="bed-1", ward_device_port="eth1")

        options = (AS_ALICE, "--limit=kms-2,box-1")
        output = self._play("unapproved", *options, "-e", "ward_approval_minutes=0", must_fail=True)
        require("APPROVAL_REQUIRED" in output, "after `harden` an invitation waits")

        (request,) = json.loads(self._ward("bob", "approval list"))
        self._ward("bob", f"approve {request['id']} --yes")
        self._play("approved", *options)

        route = f"route add vent-1 --edge bed-1 --service lab --from {DEVICES} --wait=60"
        wait_until("the route is in force", lambda: self._ward("alice", route), 1)
        uplink = Capture(site.router.namespace, "box-1")
        Monitor(self._ventilator, (SERVER, LAB_PORT)).wait_for_answers()
        require(not uplink.frames, "the new box protects its device")

    def _boot_box_without_rules(self) -> None:
        box = self._site.hosts["box-1"]
        config = "--config /var/lib/ward/gateway/gateway.toml"

        box.shell("systemctl disable ward-gateway-rules-follow")
        report = box.shell(f"ward gateway {config} --check")
        require("would not start at the next boot" in report, "`--check` names a disabled unit")

        box.shut_down()
        box.boot()
        status = f"ward gateway status {config} || true"
        wait_until("the box reports its closed port", lambda: "passes none" in box.shell(status), 1)

        self._play("rules-disabled", "--limit=kms-2,box-1")
        Monitor(self._ventilator, (SERVER, LAB_PORT)).wait_for_answers()
        enabled = box.shell("systemctl is-enabled ward-gateway-rules ward-gateway-rules-follow")
        require(enabled.split() == ["enabled"] * 2, "the playbook reconnects that box's device")

    def _upgrade_after_harden(self) -> None:
        self._release = build_release(self._program, revision=2)
        self._refuse_wrong_releases()
        self._refuse_fatal_restart()

        self._play("upgrade")
        require(self._site.runs(self._release), "an upgrade needs no administrator")

        self._monitor.wait_for_answers()
        self._site.wait_until_well()

    def _refuse_wrong_releases(self) -> None:
        output = self._play("other-key", "-e", f"ward_signing_key={'A' * 40}", must_fail=True)
        require("is not the key" in output, "a release of another signer is refused")

        index = self._release / "apt/InRelease"
        signed = index.read_text()
        index.write_text(signed.replace("\nDate:", "\nNote: changed\nDate:"))
        output = self._play("changed", must_fail=True)
        require("changed after signing" in output, "so is one that was changed after signing")
        index.write_text(signed)

        key = self._site.hosts["kms-2"].path("/etc/ward-release.asc")
        trusted = key.read_text()
        key.write_text(next(key.parent.glob("apt/trusted.gpg.d/*.asc")).read_text())
        output = self._play("other-first-key", "--limit=kms-2", must_fail=True)
        require(re.search("NO_PUBKEY|Missing key", output), "a host accepts only its first key")
        key.write_text(trusted)

    def _refuse_fatal_restart(self) -> None:
        core = self._site.hosts["kms-2"]
        main_pid = "systemctl show --property=MainPID ward-gateway"
        before = core.shell(main_pid)
        core.shell("chown root: /var/lib/ward/gateway/gateway.toml")

        # That machine has no SSH server.
        away = f"--extra-vars=ward_operator_host={SERVER}"
        output = self._play("unreadable", away, "--limit=kms-2", must_fail=True)
        require("NO backup was saved" in output, "an operator's host that is away is reported")

        is_spared = "might not start again" in output and core.shell(main_pid) == before
        require(is_spared, "a core that could not start again is not restarted")
        core.shell("chown ward: /var/lib/ward/gateway/gateway.toml")

    def _change_while_box_is_off(self) -> None:
        site = self._site
        site.hosts.pop("box-1").shut_down()
        before = site.programs()

        site.variables["ward_ports"] = [LAB_PORT, 6661]
        output = self._play("box-off", must_fail=True)
        require("NOT in this run: box-1" in output, "a box that is off is named, and stops nothing")

        self._ward("alice", f"route edit mon-1 --listen {FLOATING}:6661 --wait=60")
        require(site.programs() == before, "wider bounds apply without a restart")

    def _lose_all_nodes(self) -> None:
        site = self._site
        for name in NODES:
            self._empty_node(name)

        output = self._play("empty-nodes", NEW_CLUSTER, must_fail=True)
        is_refused = "but one has enrolled" in output and changes(output) == 0
        require(is_refused, "emptied nodes get no new cluster while a host has an identity")

        site.hosts["kms-1"].shell("systemctl stop ward-console; rm -r /var/lib/ward/console")
        site.groups = {}
        site.assign("nodes", "kms-1")
        output = self._play("only-backups", NEW_CLUSTER, must_fail=True)
        has_seal = site.hosts["kms-1"].path("/etc/ward/seal/root").exists()
        require("kms has the backups" in output and not has_seal, "nor while there are backups")

    def _empty_node(self, name: str) -> None:
        script = "systemctl stop ward-node; rm -r /var/lib/ward/node/* /etc/ward/seal/root"
        self._site.hosts[name].shell(script)

    def _prometheus(self, path: str) -> Any:
        command = f"curl --fail --silent http://127.0.0.1:9090/api/v1/{path}"
        return json.loads(self._site.hosts["kms-3"].shell(command))["data"]

    def _ward(self, person: str, arguments: str) -> str:
        command = f"ward --output json --data-dir /root/{person} {arguments}"
        return self._site.hosts["kms-2"].shell(command)

    def _play(self, name: str, *options: str, must_fail: bool = False) -> str:
        return self._site.play(name, self._release, "site.yml", *options, must_fail=must_fail)
