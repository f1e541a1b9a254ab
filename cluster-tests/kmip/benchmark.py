"""Measures Get beside PyKMIP's server, and Locate in a large scope: benchmark.py WARD

Both servers have their default settings and get the same requests, in alternating rounds.
"""

from __future__ import annotations

import argparse
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from kmip.core.enums import Operation, Tags

from payloads import identifier, identifiers, material, name, new_key
from wire import Connection, attribute, batch_item, decode, item, message, payload_of

CLIENTS = 16
FILLERS = 200
ROUNDS = 5


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return f"127.0.0.1:{probe.getsockname()[1]}"


@contextmanager
def running(*command: str | Path) -> Iterator[None]:
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.send_signal(2)


def connect_when_ready(address: str, folder: Path) -> Connection:
    for _ in range(600):
        try:
            return Connection(address, folder)
        except OSError:
            time.sleep(0.2)
    sys.exit(f"no server answers at {address}")


def prepare_peer(folder: Path, address: str, client: Path) -> Path:
    """Writes the settings of PyKMIP's server, and a client's folder that trusts it."""
    folder.mkdir()
    key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout server.key"
    names = "-subj /CN=peer -addext subjectAltName=IP:127.0.0.1"
    make = f"openssl req -x509 {key} {names} -out ca.pem"
    subprocess.run(make.split(), cwd=folder, capture_output=True, check=True)
    for file in ("client.pem", "client.key"):
        (folder / file).write_text((client / file).read_text())

    settings = folder / "server.conf"
    settings.write_text(
        f"[server]\nhostname=127.0.0.1\nport={address.rpartition(':')[2]}\nauth_suite=TLS1.2\n"
        f"certificate_path={folder}/ca.pem\nkey_path={folder}/server.key\n"
        f"ca_path={folder}/client.pem\npolicy_path={folder}\ndatabase_path={folder}/objects.db\n"
    )
    return settings


def count_gets(address: str, folder: Path, start: float, seconds: float) -> int:
    """Each response must have the key."""
    server = Connection(address, folder)
    (uid,) = identifiers(server.call(Operation.CREATE, *new_key(), minor=2))
    key = material(server.call(Operation.GET, identifier(uid), minor=2))
    request = message(batch_item(Operation.GET, identifier(uid)), minor=2).encode()

    time.sleep(max(0, start - time.monotonic()))
    count = 0
    while time.monotonic() < start + seconds:
        if key not in server.exchange(request):
            raise ValueError("a response lacks the key")
        count += 1
    return count


def rate_of_gets(address: str, folder: Path, seconds: float) -> float:
    with ProcessPoolExecutor(CLIENTS) as pool:
        arguments = (address, folder, time.monotonic() + 3, seconds)
        counts = [pool.submit(count_gets, *arguments) for _ in range(CLIENTS)]
        return sum(count.result() for count in counts) / seconds


def fill(address: str, folder: Path, objects: int) -> None:
    def create(numbers: range) -> None:
        server = Connection(address, folder)
        for number in numbers:
            labels = [attribute("x-serial", f"S{number}"), attribute("x-pool", number % 100)]
            server.call(Operation.CREATE, *new_key(name(f"disk-{number}"), *labels))

    began = time.monotonic()
    with ThreadPoolExecutor(FILLERS) as pool:
        list(pool.map(create, (range(first, objects, FILLERS) for first in range(FILLERS))))
    print(f"Create, {FILLERS} clients: {objects / (time.monotonic() - began):.0f} per s")


def measure_locate(server: Connection, objects: int) -> None:
    last = objects - 1
    for label, conditions, expected in [
        ("a name", [name(f"disk-{last}")], 1),
        ("a custom attribute", [attribute("x-serial", f"S{last}")], 1),
        ("1 % of the objects", [attribute("x-pool", 0)], objects // 100),
        ("the newest 100", [item(Tags.MAXIMUM_ITEMS, 100)], 100),
    ]:
        request = message(batch_item(Operation.LOCATE, *conditions)).encode()
        times = []
        for _ in range(21):
            began = time.monotonic()
            response = server.exchange(request)
            times.append((time.monotonic() - began) * 1000)

        found = identifiers(payload_of(decode(response)[0].at(Tags.BATCH_ITEM)))
        if len(found) != expected:
            raise ValueError(f"{label}: {len(found)} objects instead of {expected}")
        print(f"Locate {label}: {statistics.median(times):.1f} ms, at most {max(times):.1f}")


def compare_gets(address: str, client: Path, folder: Path, seconds: float) -> None:
    peer = free_address()
    settings = prepare_peer(folder, peer, client)
    launch = "from kmip.services.server.server import main; main()"

    with running(sys.executable, "-c", launch, "-f", settings, "-l", folder / "log"):
        connect_when_ready(peer, folder).close()
        servers = [(address, client), (peer, folder)]
        rounds = [[rate_of_gets(*server, seconds) for server in servers] for _ in range(ROUNDS)]

    own, other = map(statistics.median, zip(*rounds, strict=True))
    print(f"Get, {CLIENTS} clients: Ward {own:.0f} per s, PyKMIP {other:.0f}, {own / other:.1f} x")


def main(program: Path, nodes: str, objects: int, seconds: float, folder: Path) -> None:
    address = free_address()
    ward: list[str | Path] = [program, "--data-dir", folder / "ward"]
    ready = folder / "ready"

    def operate(line: str) -> None:
        subprocess.run([*ward, "kmip", *line.split()], stdout=subprocess.DEVNULL, check=True)

    with running(*ward, "up", "--nodes", nodes, "--kmip", address, "--ready-file", ready):
        while not ready.exists():
            time.sleep(0.2)
        operate(f"client add array --scope disks --out {folder}/client")
        operate("quota 200000 --scope disks")
        connect_when_ready(address, folder / "client").close()

        compare_gets(address, folder / "client", folder / "peer", seconds)
        fill(address, folder / "client", objects)
        measure_locate(Connection(address, folder / "client"), objects)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="a release build of ward")
    parser.add_argument("--nodes", default="3")
    parser.add_argument("--objects", type=int, default=100_000)
    parser.add_argument("--seconds", type=float, default=5, help="of each round")
    given = parser.parse_args()

    with tempfile.TemporaryDirectory() as temporary:
        main(given.program, given.nodes, given.objects, given.seconds, Path(temporary))
