"""Network namespaces, and the cables between them."""

import ctypes
import socket
from typing import Self

from processes import Failure, run


class Namespace:
    """The network stack of one machine."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.path = f"/run/netns/{name}"
        self.prefix = ["nsenter", f"--net={self.path}"]

        run("ip", "netns", "add", name)
        self.shell("ip link set lo up")

    def shell(self, script: str) -> str:
        return run(*self.prefix, "sh", "-ec", script)

    def connect(self, port: str, peer: Self, peer_port: str) -> None:
        self.shell(f"ip link add {port} type veth peer name {peer_port} netns {peer.name}")

    def configure(self, address: str) -> None:
        """Gives eth0 an address and a default route."""
        self.shell(f"""
            ip address add {address}/24 dev eth0
            ip link set eth0 up
            ip route add default via {router_of(address)}""")

    def open_socket(self, kind: int, family: int = socket.AF_INET) -> socket.socket:
        with open("/proc/thread-self/ns/net") as former, open(self.path) as own:
            _enter(own.fileno())
            try:
                return socket.socket(family, kind)
            finally:
                _enter(former.fileno())


class Router:
    """A switch for each /24, and the router between them."""

    def __init__(self) -> None:
        self.namespace = Namespace("router")
        self._switches: dict[str, str] = {}
        self.namespace.shell("echo 1 > /proc/sys/net/ipv4/ip_forward")

    def plug(self, machine: Namespace, address: str, port: str) -> None:
        """Connects a machine's eth0 to a new port of the switch for `address`."""
        switch = self._switch(router_of(address))
        machine.connect("eth0", self.namespace, port)
        self.namespace.shell(f"ip link set {port} master {switch} up")

    def add_machine(self, name: str, address: str) -> Namespace:
        """Adds a machine without systemd."""
        machine = Namespace(name)
        self.plug(machine, address, name)
        machine.configure(address)
        return machine

    def _switch(self, router: str) -> str:
        if router not in self._switches:
            number = len(self._switches)
            name = f"lan{number}"
            # By default a bridge's MAC address changes with its ports.
            self.namespace.shell(f"""
                ip link add {name} address 02:00:00:00:{number:02x}:01 type bridge
                ip address add {router}/24 dev {name}
                ip link set {name} up""")
            self._switches[router] = name

        return self._switches[router]


def router_of(address: str) -> str:
    return address.rpartition(".")[0] + ".1"


def _enter(namespace: int) -> None:
    # `os.setns` needs Python 3.12.
    if ctypes.CDLL(None).setns(namespace, 0) != 0:
        raise Failure("cannot enter a network namespace")
