"""What an idle box consumes, and how fast a box forwards."""

import socket
import statistics
import time

from hospital import ALARMS_PORT, BULK_PORT, SERVER, Bed
from processes import Failure
from traffic import serve

CPU_PERCENT_MAX = 1
MEGABYTES_A_DAY_MAX = 20
# The writes of the boot and of the new routes are over by then.
WARM_UP_SECONDS = 60
TRANSFER_SECONDS = 2
UNROUTED_PORT = 5002


def run_idle(bed: Bed, minutes: int) -> bool:
    """Measures a box with routes and a filtered port, whose device sends nothing."""
    _prepare(bed)
    time.sleep(WARM_UP_SECONDS)

    box = bed.box
    seconds = minutes * 60

    # Otherwise journald syncs the entries of the setup five minutes later.
    box.shell("journalctl --sync")

    # The host has its own process ids, which the kernel assigns in order.
    first_pid = int(box.shell("echo $$; : > /run/began"))
    bytes_before = box.disk.bytes_written()
    cpu_before = box.cpu_seconds("ward-*")

    time.sleep(seconds)

    cpu = box.cpu_seconds("ward-*")
    written = box.disk.bytes_written() - bytes_before
    started = int(box.shell("echo $$")) - first_pid - 1

    percents = {unit: 100 * (cpu[unit] - cpu_before[unit]) / seconds for unit in cpu}
    percent = sum(percents.values())
    megabytes_a_day = written / 1e6 * 86_400 / seconds

    for unit, share in percents.items():
        print(f"{unit}: {share:.2f} % of a core")
    print(f"all of Ward: {percent:.2f} % of a core over {minutes} min")
    print(f"written by the whole host: {written} bytes, or {megabytes_a_day:.1f} MB a day")
    print(f"processes and threads started on the whole host: {started}")
    print("changed files:", *box.shell("find /etc /var -type f -newer /run/began").split())
    return percent <= CPU_PERCENT_MAX and megabytes_a_day <= MEGABYTES_A_DAY_MAX


def run_throughput(new: Bed, former: Bed, rounds: int) -> None:
    """Compares two boxes with filtered ports, in alternation, with the same core and server."""
    beds = {"new": new, "former": former}
    new.hospital.ward(f"segment allow icu out tcp {SERVER}:{UNROUTED_PORT} --reason measurement")

    for bed in beds.values():
        _prepare(bed)
        # As on a cable. Frames of 64 KiB would hide what a filter costs for each frame.
        bed.device.shell("ip link set eth0 gso_max_segs 1")

    for path, port in (("unrouted", UNROUTED_PORT), ("routed", BULK_PORT)):
        serve(new.hospital.server, port, _count_bytes)
        rates: dict[str, list[float]] = {name: [] for name in beds}

        for number in range(rounds):
            for name in sorted(beds, reverse=number % 2 == 1):
                rates[name].append(_megabits_a_second(beds[name], port))

        for name, values in rates.items():
            print(f"{path}, {name}: {_summary(values, decimals=0)} Mbit/s")
        ratios = [a / b for a, b in zip(rates["new"], rates["former"], strict=True)]
        print(f"{path}, new / former in each of {rounds} rounds: {_summary(ratios, decimals=2)}")


def _prepare(bed: Bed) -> None:
    bed.add_routes()
    with bed.device.open_socket(socket.SOCK_DGRAM) as sender:
        sender.sendto(b"alarm", (SERVER, ALARMS_PORT))
    bed.filter_port()


def _megabits_a_second(bed: Bed, port: int) -> float:
    block = bytes(1 << 18)
    sent = 0

    with bed.device.open_socket(socket.SOCK_STREAM) as stream:
        stream.settimeout(60)
        stream.connect((SERVER, port))
        began = time.monotonic()
        while time.monotonic() - began < TRANSFER_SECONDS:
            sent += stream.send(block)

        stream.shutdown(socket.SHUT_WR)
        if stream.recv(32) != b"%d" % sent:
            raise Failure("the server has not received all bytes")
        return sent * 8 / 1e6 / (time.monotonic() - began)


def _count_bytes(stream: socket.socket) -> None:
    buffer = bytearray(1 << 18)
    total = 0
    while received := stream.recv_into(buffer):
        total += received
    stream.sendall(b"%d" % total)


def _summary(values: list[float], decimals: int) -> str:
    median = statistics.median(values)
    return f"median {median:.{decimals}f}, {min(values):.{decimals}f} to {max(values):.{decimals}f}"
