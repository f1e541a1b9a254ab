"""Numbered messages and images, to compare what was acknowledged with what has arrived."""

import contextlib
import itertools
import socket
import time
from pathlib import Path

from hospital import LAB_PORT, SERVER
from network import Namespace
from processes import Failure, run, start, wait_until
from traffic import ACKNOWLEDGEMENT, MESSAGE, NAME, Address, in_background, read_message, serve

# Those of DCMTK. pynetdicom has programs of the same names.
STORESCP = "/usr/bin/storescp"
STORESCU = "/usr/bin/storescu"

PACS_PORT = 11112
# All have the same length, so that one can replace another in a DICOM file.
NUMBERS = itertools.count(100_000_001)
TEMPLATE_NUMBER = "100000000"


class Servers:
    """An HL7 server, and DCMTK's server for images."""

    def __init__(self, machine: Namespace) -> None:
        self._messages: list[int] = []
        serve(machine, LAB_PORT, self._acknowledge)

        Path("images").mkdir()
        options = ["--fork", "--disable-host-lookup", "--output-directory", "images"]
        start(Path("storescp.log"), *machine.prefix, STORESCP, *options, str(PACS_PORT))

    def received(self) -> list[int]:
        return self._messages + [int(path.suffix[1:]) for path in Path("images").iterdir()]

    def _acknowledge(self, stream: socket.socket) -> None:
        while True:
            number = int(read_message(stream).split(b"|")[9])
            self._messages.append(number)
            stream.sendall(_acknowledgement(number))


class Sender:
    """A device that sends until the run ends, and repeats nothing."""

    def __init__(self) -> None:
        self.acknowledged: list[int] = []
        # Failures after an answer. Further attempts that fail are part of the same one.
        self.resets = 0
        self.longest_pause_seconds = 0.0
        self._answered = 0.0
        self._is_working = False

    def wait_for_answers(self) -> None:
        goal = len(self.acknowledged) + 2
        wait_until("the device has answers", lambda: len(self.acknowledged) >= goal)

    def _record_answer(self, number: int) -> None:
        now = time.monotonic()
        if self.acknowledged:
            self.longest_pause_seconds = max(self.longest_pause_seconds, now - self._answered)
        self._answered = now
        self._is_working = True
        self.acknowledged.append(number)

    def _record_failure(self) -> None:
        self.resets += self._is_working
        self._is_working = False


class Monitor(Sender):
    """Four HL7 messages a second, on one connection."""

    def __init__(self, device: Namespace, to: Address) -> None:
        super().__init__()
        in_background(lambda: self._connect(device, to))

    def _connect(self, device: Namespace, to: Address) -> None:
        while True:
            with contextlib.suppress(OSError), device.open_socket(socket.SOCK_STREAM) as stream:
                stream.settimeout(20)
                stream.connect(to)
                self._exchange(stream)
            self._record_failure()
            time.sleep(0.5)

    def _exchange(self, stream: socket.socket) -> None:
        for number in NUMBERS:
            stream.sendall(MESSAGE.replace(b"|1|P|", b"|%d|P|" % number))
            if read_message(stream) == _acknowledgement(number):
                self._record_answer(number)
            time.sleep(0.25)


class Scanner(Sender):
    """An image of 64 KiB every three seconds, each in an association of its own."""

    def __init__(self, device: Namespace) -> None:
        super().__init__()
        pixels = Path(f"{device.name}.pixels")
        pixels.write_bytes(NAME * 8192)

        dump = pixels.with_suffix(".dump")
        dump.write_text(
            "(0008,0016) UI =SecondaryCaptureImageStorage\n"
            f"(0008,0018) UI [2.25.{TEMPLATE_NUMBER}]\n"
            f"(0010,0010) PN [{NAME.decode()}]\n"
            f"(7fe0,0010) OB ={pixels}\n"
        )

        image = pixels.with_suffix(".dcm")
        run("dump2dcm", "--write-xfer-little", dump, image)
        in_background(lambda: self._store(device, image))

    def _store(self, device: Namespace, image: Path) -> None:
        template = image.read_bytes()
        options = ["--required", "--timeout", "20", "--dimse-timeout", "20"]

        for number in NUMBERS:
            image.write_bytes(template.replace(TEMPLATE_NUMBER.encode(), b"%d" % number))
            try:
                run(*device.prefix, STORESCU, *options, SERVER, str(PACS_PORT), image)
                self._record_answer(number)
            except Failure:
                self._record_failure()
            time.sleep(3)


def _acknowledgement(number: int) -> bytes:
    return ACKNOWLEDGEMENT.replace(b"|AA|1|", b"|AA|%d|" % number)
