"""A mail server without TLS, which keeps what it gets."""

import email
import email.policy
import socket

from hospital import SERVER
from network import Namespace
from processes import wait_until
from traffic import serve

MAIL = {"to": "it@example.org", "from": "ward@example.org", "server": f"{SERVER}:25", "tls": False}


class MailServer:
    """Accepts every mail."""

    def __init__(self, machine: Namespace) -> None:
        self.subjects: list[str] = []
        serve(machine, 25, self._converse)

    def wait_for(self, *phrases: str) -> None:
        """Waits for a further mail with all these in its subject. An alert takes some minutes."""
        known = len(self.subjects)

        def has_arrived() -> bool:
            return any(all(it in new for it in phrases) for new in self.subjects[known:])

        wait_until(f"a mail says {phrases}", has_arrived, 1, timeout_seconds=400)

    def _converse(self, stream: socket.socket) -> None:
        lines = stream.makefile("rb")
        stream.sendall(b"220 ready\r\n")

        for line in lines:
            verb = line[:4].upper()
            if verb == b"QUIT":
                stream.sendall(b"221 bye\r\n")
                return
            if verb == b"DATA":
                stream.sendall(b"354 continue\r\n")
                self._keep(b"".join(iter(lines.readline, b".\r\n")))
            stream.sendall(b"250 ok\r\n")

    def _keep(self, mail: bytes) -> None:
        subject = email.message_from_bytes(mail, policy=email.policy.default)["Subject"]
        print(f"mail: {subject}")
        self.subjects.append(subject)
