"""The traffic of a bed, and a capture of its uplink. Each runs in a thread until the run ends."""

import contextlib
import socket
import struct
import threading
import time
from collections.abc import Callable

from network import Namespace
from processes import Failure

Address = tuple[str, int]

# Planted in all routed traffic, in both directions.
NAME = b"DOE^JANE"
HEADER = b"\x0bMSH|^~\\&|A|B|C|D|20260101000000||"
END = b"\x1c\r"
MESSAGE = HEADER + b"ORU^R01|1|P|2.5\rPID|1||1||" + NAME + b"\r" + END
ACKNOWLEDGEMENT = HEADER + b"ACK|1|P|2.5\rMSA|AA|1|" + NAME + b"\r" + END

ETH_P_ALL = 3
SO_RCVBUFFORCE = 33
SOL_PACKET = 263
PACKET_STATISTICS = 6


class Capture:
    """Collects the frames with the planted name that cross a port, in either direction."""

    def __init__(self, machine: Namespace, port: str) -> None:
        self.frames: list[bytes] = []
        self._socket = machine.open_socket(socket.SOCK_RAW, socket.AF_PACKET)
        self._socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 26)
        self._socket.bind((port, ETH_P_ALL))
        self._thread = in_background(self._read)

    def check_complete(self) -> None:
        _, dropped = struct.unpack("II", self._socket.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))
        if dropped or not self._thread.is_alive():
            raise Failure("the capture has missed frames")

    def _read(self) -> None:
        while True:
            frame = self._socket.recv(1 << 17)
            if NAME in frame:
                self.frames.append(frame)


class Flow:
    """Requests and their answers."""

    def __init__(self) -> None:
        self.answers = 0
        # In seconds, from a request until the next answer.
        self.pauses: list[float] = []
        self._waiting_since: float | None = None

    def _record_wait(self) -> None:
        if self._waiting_since is None:
            self._waiting_since = time.monotonic()

    def _record_answer(self) -> None:
        if self._waiting_since is not None:
            self.pauses.append(time.monotonic() - self._waiting_since)
        self._waiting_since = None
        self.answers += 1


class Datagrams(Flow):
    """A datagram every 10 ms, which the server returns.

    One thread is both ends, so that its own delays on a busy machine are no pause.
    """

    def __init__(self, client: Namespace, server: Namespace, to: Address, payload: bytes) -> None:
        super().__init__()
        self.arrivals = 0
        self._client = client.open_socket(socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self._server = server.open_socket(socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self._server.bind(to)
        in_background(lambda: self._exchange(to, payload))

    def _exchange(self, to: Address, payload: bytes) -> None:
        while True:
            answers = self.answers
            with contextlib.suppress(OSError):
                self._client.sendto(payload, to)

            with contextlib.suppress(OSError):
                while True:
                    request, source = self._server.recvfrom(2048)
                    self.arrivals += 1
                    self._server.sendto(request, source)

            with contextlib.suppress(OSError):
                while self._client.recv(2048):
                    self._record_answer()

            if self.answers == answers:
                self._record_wait()
            time.sleep(0.01)


class Messages(Flow):
    """An HL7 message every 50 ms on one connection, which is replaced only when it fails."""

    def __init__(self, client: Namespace, to: Address) -> None:
        super().__init__()
        # Connections that had an answer, and then were reset, closed, or silent for 20 s.
        self.resets = 0
        in_background(lambda: self._connect(client, to))

    def _connect(self, client: Namespace, to: Address) -> None:
        while True:
            answers = self.answers
            with contextlib.suppress(OSError), client.open_socket(socket.SOCK_STREAM) as stream:
                stream.settimeout(1)
                stream.connect(to)
                stream.settimeout(20)
                self._exchange(stream)

            if self.answers > answers:
                self.resets += 1
            time.sleep(0.2)

    def _exchange(self, stream: socket.socket) -> None:
        while True:
            self._record_wait()
            stream.sendall(MESSAGE)
            read_message(stream)
            self._record_answer()
            time.sleep(0.05)


def serve(machine: Namespace, port: int, handler: Callable[[socket.socket], None]) -> None:
    """Calls `handler` for each TCP connection."""
    listener = machine.open_socket(socket.SOCK_STREAM)
    listener.bind(("", port))
    listener.listen()

    def accept() -> None:
        stream, _ = listener.accept()
        in_background(accept)
        with contextlib.suppress(OSError), stream:
            handler(stream)

    in_background(accept)


def acknowledge(stream: socket.socket) -> None:
    while True:
        read_message(stream)
        stream.sendall(ACKNOWLEDGEMENT)


def in_background(work: Callable[[], None]) -> threading.Thread:
    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    return thread


def read_message(stream: socket.socket) -> bytes:
    message = b""
    while not message.endswith(END):
        part = stream.recv(4096)
        if not part:
            raise ConnectionResetError
        message += part
    return message
