"""A RADIUS host under systemd, set up as docs/guides/vlans.md says. `radclient` is the switch."""

import contextlib
import json
import re
from pathlib import Path

from hospital import Hospital
from hosts import Host
from processes import Failure, require, run, wait_until

HOST = "10.30.0.9"
SWITCH = "10.30.0.2"
SECRET = "a-shared-secret-4711"
FOLDER = "/etc/freeradius/3.0"

MACS = {"pump": "02:00:00:00:00:01", "vent": "02:00:00:00:00:02", "pc": "02:00:00:00:00:03"}
ICU_VLAN = 120
QUARANTINE_VLAN = 666


class Radius:
    def __init__(self, hospital: Hospital, package: Path) -> None:
        self._hospital = hospital
        self._ward = hospital.ward
        self._switch = hospital.router.add_machine("switch", SWITCH)
        self._host = Host("radius-1", hospital.image, hospital.router, HOST)

        self._host.boot()
        self._host.install(package)

    def run(self) -> None:
        self._connect_freeradius()
        self._start_follower()
        self._assign()
        self._quarantine()
        self._boot_without_ward()

        journal = self._host.shell("journalctl --unit ward-radius")
        require(SECRET not in journal and "testing123" not in journal, "no secret is in its log")

    def _connect_freeradius(self) -> None:
        self._host.shell("ward vlan setup")

        site = self._host.path(f"{FOLDER}/sites-available/default")
        text = re.sub(r"(?m)^(authorize|accounting) \{$", r"\g<0>\n\tward", site.read_text())
        site.write_text(re.sub(r"(?ms)^(post-auth \{$.*?)^\}", r"\1\tward\n}", text))

        with self._host.path(f"{FOLDER}/clients.conf").open("a") as clients:
            clients.write(f"client switch {{\nipaddr = {SWITCH}\nsecret = {SECRET}\n}}\n")

        settings = self._host.path(f"{FOLDER}/ward.toml")
        text = settings.read_text().replace('\nsecret = ""', '\nsecret = "testing123"')
        settings.write_text(text.replace("admit = false", "admit = true"))

        self._host.shell("systemctl enable --now freeradius")

    def _start_follower(self) -> None:
        enroll = self._hospital.invite("radius-1", "app")
        self._ward("vlan register radius-1")

        wait_until("the host is online", lambda: self._host.shell("ip route show default"))
        self._host.shell(f"ward {enroll} --out /var/lib/ward-radius")
        self._host.shell("systemctl enable --now ward-radius")

        # A power cut would discard what was edited by hand.
        self._host.disk.sync()
        wait_until("FreeRADIUS answers with Ward's entries", self._is_loaded, 1)

    def _assign(self) -> None:
        self._ward(f"segment edit icu --vlan {ICU_VLAN} --model P3")
        for name, mac in MACS.items():
            criticality = "life-support" if name == "vent" else "diagnostic"
            self._ward(f"device add {name}")
            self._ward(f"device edit {name} --mac {mac} --model P3 --criticality {criticality}")

        self._ward("vlan assign icu --include vent")
        wait_until("the entries are loaded", self._is_loaded, 1)
        require(self._answers() == dict.fromkeys(MACS, ICU_VLAN), "each device gets its VLAN")

    def _quarantine(self) -> None:
        self._ward(f"vlan quarantine {QUARANTINE_VLAN}")
        self._ward("device contain pc --level isolate --yes")
        wait_until("the quarantine is loaded", lambda: self._vlan("pc") == QUARANTINE_VLAN, 1)

        self._send(
            "acct", "pc", f"Acct-Status-Type=Start,Tunnel-Private-Group-Id={QUARANTINE_VLAN}"
        )
        wait_until("Ward has read the accounting", lambda: self._state("pc") == "quarantined", 1)

    def _boot_without_ward(self) -> None:
        before = self._answers()
        router = self._hospital.router.namespace

        router.shell("ip link set core down")
        self._host.cut_power()
        self._host.boot()

        log = "journalctl --boot --unit ward-radius"
        wait_until("it misses Ward", lambda: "cannot read the cluster" in self._host.shell(log), 1)
        require(self._answers() == before, f"after a power cut without Ward, {before} stay")

        router.shell("ip link set core up")
        wait_until("the host reports again", self._is_loaded, 1)

        # It exits with 1, since this host has no switch that could end the session.
        with contextlib.suppress(Failure):
            self._ward("device release pc")
        wait_until("the quarantine has ended", lambda: self._vlan("pc") == ICU_VLAN, 1)

    def _is_loaded(self) -> bool:
        return bool(json.loads(self._ward("vlan list"))["hosts"]["radius-1"]["state"] == "good")

    def _state(self, device: str) -> str:
        return str(json.loads(self._ward(f"device show {device}"))["switch"]["state"])

    def _answers(self) -> dict[str, int | None]:
        return {device: self._vlan(device) for device in MACS}

    def _vlan(self, device: str) -> int | None:
        answer = self._send("auth", device, f'User-Password="{MACS[device]}"')
        group = re.search(r'Tunnel-Private-Group-Id\S* = "(\d+)"', answer)
        return int(group[1]) if group else None

    def _send(self, kind: str, device: str, attributes: str) -> str:
        mac = MACS[device]
        request = (
            f'User-Name="{mac}",Calling-Station-Id="{mac}",NAS-Port-Type=Ethernet,'
            f'NAS-IP-Address={SWITCH},NAS-Port-Id="{device}",Acct-Session-Id="{device}",{attributes}'
        )
        return run(*self._switch.prefix, "radclient", "-x", HOST, kind, SECRET, stdin=request)
