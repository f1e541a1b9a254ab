"""The playbook upgrades an installation of a release, which was made by hand, under traffic."""

import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from deliveries import PACS_PORT, Monitor, Scanner, Sender, Servers
from hospital import DEVICES, LAB_PORT, SERVER
from managed import AS_WARD, NODES, Site, changes, enrolment, version_of
from package import build_release
from processes import require, wait_until
from traffic import Capture

BOXES = {"box-1": "10.20.0.21", "box-2": "10.20.0.22", "box-3": "10.20.0.23"}
GATEWAY = "/var/lib/ward/gateway"
COLLECTOR = f"{NODES['kms-3']}:7300"
SERVICES = {"lab": ("hl7", LAB_PORT), "pacs": ("dicom", PACS_PORT)}
# The inventory knows nothing of these.
CORE_TABLES = f"""
[bounds]
connect = ["{SERVER}"]
ports = ["{LAB_PORT}", "{PACS_PORT}"]

[[archive.device]]
id = "vent-1"
keep_days = 4000
"""


class Takeover:
    """Three nodes that also run core and collector, and three boxes with a device each."""

    def __init__(self, site: Site, program: Path, former: Path) -> None:
        self._site = site
        self._release = build_release(program)
        self._servers = Servers(site.server)
        self._senders: dict[str, Sender] = {}
        self._uplinks: list[Capture] = []

        site.boot(NODES | BOXES)
        for host in site.hosts.values():
            host.install(former)

        site.assign("nodes", *NODES)
        site.assign("cores", "kms-2", ward_id="core-1")
        site.assign("collector", "kms-3")
        site.assign("boxes", *BOXES)

    def run(self) -> None:
        self._set_up_nodes()
        self._set_up_collector_and_core()
        with ThreadPoolExecutor() as pool:
            list(pool.map(self._set_up_bed, (1, 2, 3)))

        starts = self._starts_of_boxes()
        self._refuse_shorter_retention()
        self._refuse_without_backup()
        self._interrupt()
        self._stop_at_broken_box()
        self._finish()
        self._report()
        require(self._starts_of_boxes() == starts, "no box was rebooted, or its gateway restarted")

    def _set_up_nodes(self) -> None:
        site = self._site
        seal = "/etc/ward/seal/root"

        for name, address in NODES.items():
            host = site.hosts[name]
            verb = "init"
            if name != "kms-1":
                host.path(seal).write_bytes(site.hosts["kms-1"].path(seal).read_bytes())
                host.shell(f"chown ward: {seal}; chmod 600 {seal}")
                verb = enrolment(site.ward("token add --role node"))

            host.shell(f"{AS_WARD} {verb} --host {address} --out /var/lib/ward/node --seal {seal}")
            host.shell("systemctl enable --now ward-node")
            wait_until("the cluster serves", lambda: site.ward("cluster status")["leader"], 1)

        wait_until("three nodes vote", lambda: site.status()["failure_tolerance"] == 1, 2)

    def _set_up_collector_and_core(self) -> None:
        site = self._site
        site.ward(f"collector register {COLLECTOR}")
        enroll = enrolment(site.ward("token add collector --role app"))
        site.hosts["kms-3"].shell(f"""
            {AS_WARD} {enroll} --out /var/lib/ward/collector
            echo 'listen = "{COLLECTOR}"' > /var/lib/ward/collector/collector.toml
            systemctl enable --now ward-collector""")

        enroll = enrolment(site.ward("token add core-1 --role core"))
        site.hosts["kms-2"].shell(f"""
            {AS_WARD} {enroll} --role core --out {GATEWAY}
            echo '{CORE_TABLES}' >> {GATEWAY}/gateway.toml
            systemctl enable --now ward-gateway""")

        for name, (protocol, port) in SERVICES.items():
            add = f"service add {name} --protocol {protocol} --upstream {SERVER}:{port}"
            wait_until("the core has the service", partial(site.ward, add), 1)

    def _set_up_bed(self, number: int) -> None:
        site = self._site
        box = site.hosts[f"box-{number}"]
        device = box.plug_device(f"vent-{number}", f"10.20.0.{100 + number}")

        enroll = enrolment(site.ward(f"token add {box.name} --role edge --group bed-{number}"))
        options = f"--inline eth1 --core core-1={NODES['kms-2']}:7200 --yes"
        box.shell(f"ward {enroll} --role edge --out {GATEWAY} {options}")
        box.shut_down()
        box.boot()

        uplink = Capture(site.router.namespace, box.name)
        self._uplinks.append(uplink)
        greet = f"bash -c 'echo DOE^JANE > /dev/udp/{SERVER}/9'"
        wait_until("the capture sees plain text", lambda: device.shell(greet) or uplink.frames, 1)

        add = f"route add {device.name} --edge bed-{number} --from {DEVICES} --wait=60 --service"
        for service in SERVICES:
            wait_until("the route is in force", partial(site.ward, f"{add} {service}"), 1)

        uplink.frames.clear()
        senders = {"HL7": Monitor(device, (SERVER, LAB_PORT)), "DICOM": Scanner(device)}
        for protocol, sender in senders.items():
            sender.wait_for_answers()
            self._senders[f"{device.name} {protocol}"] = sender

    def _refuse_shorter_retention(self) -> None:
        output = self._play("retention", "--extra-vars=ward_archive_keep_days=30", must_fail=True)
        is_refused = "ward_confirm=true" in output and changes(output) == 0
        require(is_refused, "a shorter retention than the core's needs a confirmation")

    def _refuse_without_backup(self) -> None:
        variables = "--extra-vars=ward_operator_options=--data-dir=/nobody ward_wait_seconds=5"
        output = self._play("no-backup", variables, must_fail=True)
        is_refused = "No verified backup" in output and not any(map(self._has_package, NODES))
        require(is_refused, "nothing is upgraded without a backup")

    def _interrupt(self) -> None:
        playbook = self._site.start_playbook("interrupted", self._release, "site.yml")
        while playbook.poll() is None and not self._has_package("kms-2"):
            time.sleep(0.3)
        require(playbook.poll() is None, "the playbook reaches the second node")

        os.killpg(playbook.pid, signal.SIGINT)
        playbook.wait()
        programs = set(self._site.hosts["kms-2"].programs().values())
        require("/usr/bin/ward" not in programs, "it is interrupted between package and restart")

        saved = {path.suffix for path in Path("share/upgrades").iterdir()}
        require({".wbk", ".db"} <= saved, "it has saved cluster and collector before")

    def _stop_at_broken_box(self) -> None:
        site = self._site
        box = site.hosts["box-2"]
        # It has no effect until the package restarts that unit.
        fault = box.path("/etc/systemd/system/ward-gateway-rules-follow.service.d/fault.conf")
        fault.write_text("[Service]\nExecStartPre=/bin/false\n")
        site.assign("boxes", "box-2", ward_wait_seconds=15)

        # With a healthy box in its batch: Ansible stops by itself where a whole batch fails.
        output = self._play("broken", "--extra-vars=ward_box_batches=2", must_fail=True)
        is_named = "fatal: [box-2]" in output and "ward-gateway-rules-follow" in output
        require(is_named, "the next run continues, and stops at the broken box")
        require(not self._has_package("box-3"), "the box after it is not touched")

        fault.unlink()
        box.shell("systemctl daemon-reload; systemctl restart ward-gateway-rules-follow")
        site.assign("boxes", "box-2")

    def _finish(self) -> None:
        site = self._site
        self._play("repaired")
        require(site.runs(self._release), "after the repair every unit runs the new program")

        settings = site.hosts["kms-2"].path(f"{GATEWAY}/gateway.toml").read_text()
        is_retained = set(CORE_TABLES.splitlines()) <= set(settings.splitlines())
        require(is_retained and COLLECTOR in settings, "settings that were written by hand stay")
        site.wait_until_well()

    def _report(self) -> None:
        acknowledged: set[int] = set()
        print(f"\n{'DEVICE':14} ACKNOWLEDGED  RESETS  LONGEST PAUSE")
        for name, sender in sorted(self._senders.items()):
            sender.wait_for_answers()
            acknowledged.update(sender.acknowledged)
            counts = f"{len(sender.acknowledged):12} {sender.resets:7}"
            print(f"{name:14} {counts} {sender.longest_pause_seconds:12.1f} s")

        received = self._servers.received()
        require(acknowledged <= set(received), f"all {len(acknowledged)} acknowledged have arrived")
        require(len(received) == len(set(received)), "no HL7 message has arrived twice")

        for uplink in self._uplinks:
            uplink.check_complete()
        require(not any(it.frames for it in self._uplinks), "no name has crossed an uplink")

    def _starts_of_boxes(self) -> list[str]:
        query = "systemctl show --property=InvocationID ward-gateway"
        return [self._site.hosts[name].shell(query) for name in BOXES]

    def _has_package(self, name: str) -> bool:
        return self._site.hosts[name].package_version() == version_of(self._release)

    def _play(self, name: str, *options: str, must_fail: bool = False) -> str:
        return self._site.play(name, self._release, "site.yml", *options, must_fail=must_fail)
