"""A hospital whose boxes run under systemd, set up as docs/guides/boxes.md says.

device ── box ── 10.20.0.0/24 ── router ── 10.30.0.0/24 ─┬─ server
                                                         └─ node, core and collector
"""

import json
import shlex
from functools import partial
from pathlib import Path

from hosts import Host
from network import Namespace, Router
from processes import run, start, wait_until

CORE = "10.30.0.5"
SERVER = "10.30.0.7"
DEVICES = "10.20.0.0/24"

# The server's ports with a route.
LAB_PORT = 2575
VITALS_PORT = 4100
BULK_PORT = 5001
# Its ports without one. The segment permits only the first.
ALARMS_PORT = 24105
FORBIDDEN_PORT = 24106
# The device's port, for the reverse route.
ORDERS_PORT = 2600

SERVICES = {"lab": ("hl7", LAB_PORT), "vitals": ("udp", VITALS_PORT), "bulk": ("tcp", BULK_PORT)}
COLLECTOR_TABLE = f'[collector]\naddress = "{CORE}:7300"\n'


class Hospital:
    """All but the beds. Node, core and collector are plain processes."""

    def __init__(self, program: Path, image: Path) -> None:
        self.image = image
        self.router = Router()
        self.server = self.router.add_machine("server", SERVER)
        self.beds: list[Bed] = []

        # A build may replace the program during the run.
        run("cp", program, "ward")
        self._program = [*self.router.add_machine("core", CORE).prefix, "./ward"]

        self._start_node()
        self._start_collector()
        self._start_core()

        for name, (protocol, port) in SERVICES.items():
            add = f"service add {name} --protocol {protocol} --upstream {SERVER}:{port}"
            wait_until("the core has the service", partial(self.ward, add), 1)

        self.ward(f"segment add icu --network {DEVICES}")
        self.ward(f"segment allow icu out udp {SERVER}:{ALARMS_PORT} --reason alarms")

    def ward(self, arguments: str) -> str:
        """Runs a command as the first operator, and returns its JSON."""
        return self._run(f"--data-dir node --output json {arguments}")

    def are_routes_in_force(self) -> bool:
        return {route["state"] for route in json.loads(self.ward("route list"))} == {"in-force"}

    def invite(self, name: str, role: str, options: str = "") -> str:
        """Returns the arguments with which the invited host enrols."""
        token = json.loads(self.ward(f"token add {name} --role {role} {options}"))
        return (
            f"enroll --role {role} --endpoint {token['endpoint']} "
            f"--ca-sha256 {token['ca_sha256']} --token {token['token']}"
        )

    def _start_node(self) -> None:
        self._run(f"init --host {CORE} --out node --seal seal")
        self._start("node", "node/node.toml")
        wait_until("the node serves", lambda: self.ward("route list"), 1)

    def _start_collector(self) -> None:
        self._run(self.invite("collector", "app") + " --out collector")
        self.ward(f"collector register {CORE}:7300")

        settings = f'listen = "{CORE}:7300"\n[ops]\nlisten = "127.0.0.1:7303"\n'
        Path("collector/collector.toml").write_text(settings)
        self._start("collector", "collector/collector.toml")
        wait_until("the collector serves", lambda: self.ward("segment list"), 1)

    def _start_core(self) -> None:
        self._run(self.invite("core-1", "core") + " --out core")
        settings = Path("core/gateway.toml")

        # The archive would limit the throughput, and fill the disk.
        archive = "[archive]\nmode = "
        settings.write_text(settings.read_text().replace(f'{archive}"on"', f'{archive}"off"'))

        _add_tables(
            settings,
            f'[bounds]\nconnect = ["{SERVER}"]\nports = ["1-6999"]\n',
            f'[reverse_bounds]\nlisten = ["{CORE}"]\nports = ["11100-11199"]\n',
            COLLECTOR_TABLE,
        )
        self._start("gateway", "core/gateway.toml")

    def _run(self, arguments: str) -> str:
        return run(*self._program, *shlex.split(arguments))

    def _start(self, command: str, config: str) -> None:
        start(Path(f"{command}.log"), *self._program, command, "--config", config)


class Bed:
    """A device of life support behind a running box, at first without routes."""

    def __init__(self, hospital: Hospital, package: Path) -> None:
        hospital.beds.append(self)
        number = len(hospital.beds)

        self.hospital = hospital
        self.name = f"bed-{number}"
        self.address = f"10.20.0.{100 + number}"
        self.reverse_port = 11100 + number
        self.box = Host(f"box-{number}", hospital.image, hospital.router, f"10.20.0.{10 + number}")

        self.device = Namespace(f"vent-{number}")
        self.device.connect("eth0", self.box.namespace, "eth1")
        self.device.configure(self.address)

        self.box.boot()
        self.box.install(package)
        self._enroll()
        self.box.shut_down()
        self.box.boot()
        wait_until("the port is bridged", lambda: "master" in self.box.shell("ip link show eth1"))

    def add_routes(self) -> None:
        ward = self.hospital.ward
        add = f"route add {self.device.name} --wait=60"

        # On a busy machine, the box may report that a new route's rules are not yet loaded.
        for service in SERVICES:
            route = f"{add} --edge {self.name} --service {service} --from {DEVICES}"
            wait_until("the route is in force", partial(ward, route), 1)

        ward(
            f"{add} --reverse --service orders --protocol hl7 --from {SERVER} "
            f"--target {self.address}:{ORDERS_PORT} --listen core-1={CORE}:{self.reverse_port}"
        )

        edit = f"device edit {self.device.name} --criticality life-support"
        wait_until("the collector knows the device", lambda: ward(edit), 1)

    def filter_port(self) -> None:
        """Enforces the segment, which Ward refuses until the box has reported traffic."""
        enforce = f"segment enforce icu --box {self.name} --anyway --include {self.device.name}"
        wait_until("the segment is enforced", lambda: self.hospital.ward(enforce), 3)

    def _enroll(self) -> None:
        folder = "/var/lib/ward/gateway"
        options = f"--inline eth1 --core core-1={CORE}:7200 --yes"
        enroll = self.hospital.invite(self.box.name, "edge", f"--group {self.name}")

        wait_until("the box is online", lambda: self.box.shell("ip route show default"))
        self.box.shell(f"ward {enroll} --out {folder} {options}")
        _add_tables(
            self.box.path(f"{folder}/gateway.toml"),
            f'[reverse_bounds]\nconnect = ["{DEVICES}"]\nports = ["{ORDERS_PORT}"]\n',
            COLLECTOR_TABLE,
        )


def _add_tables(settings: Path, *tables: str) -> None:
    """Appends those tables that the enrolment has not written."""
    lines = settings.read_text().splitlines()
    missing = [table for table in tables if table.splitlines()[0] not in lines]
    settings.write_text("\n".join(lines + missing))
