"""Asks the nodes of a cluster, one after the other, until one answers.

The programs beside this one need the contract as Python modules:

    pip install grpcio grpcio-tools grpcio-health-checking
    python3 -m grpc_tools.protoc -I proto/proto --python_out=. --grpc_python_out=. \\
        proto/proto/ward/v1/*.proto proto/proto/ward/admin/v1/*.proto
"""

import time
import tomllib
from pathlib import Path
from typing import Any

import grpc

MAY_PASS = {
    "SEALED",
    "NO_LEADER",
    "NO_QUORUM",
    "NOT_LINEARIZABLE",
    "UNAVAILABLE",
    "AUDIT_UNAVAILABLE",
    "OVERLOADED",
    "DEADLINE",
    "EPOCH_MOVED",
    "NOT_LEADER",
    "CERTIFICATE_EXPIRED",
    None,  # The connection failed: nobody gave a reason.
}


def reason(error: grpc.RpcError) -> str | None:
    return dict(error.trailing_metadata() or ()).get("ward-reason")


class Cluster:
    def __init__(self, folder: str) -> None:
        self.folder = Path(folder)
        self.channels: dict[str, grpc.Channel] = {}

    def addresses(self) -> list[str]:
        nodes = tomllib.loads((self.folder / "endpoints.toml").read_text())
        return [node["api"] for node in nodes["endpoint"]]

    def channel(self, address: str) -> grpc.Channel:
        if address not in self.channels:
            ca, key, certificate = (
                (self.folder / name).read_bytes() for name in ("ca.pem", "key.pem", "cert.pem")
            )
            credentials = grpc.ssl_channel_credentials(ca, key, certificate)
            self.channels[address] = grpc.secure_channel(address, credentials)
        return self.channels[address]

    def call(self, stub: Any, method: str, request: Any, seconds: float = 30) -> Any:
        end = time.monotonic() + seconds
        ahead = self.addresses()
        while True:
            address = ahead.pop(0)
            try:
                return getattr(stub(self.channel(address)), method)(request, timeout=5)
            except grpc.RpcError as error:
                if reason(error) not in MAY_PASS or time.monotonic() > end:
                    raise
                if reason(error) == "CERTIFICATE_EXPIRED":
                    self.channels.pop(address).close()
                leader = dict(error.trailing_metadata() or ()).get("ward-leader")
                if leader:
                    ahead.insert(0, leader)
            if not ahead:
                ahead = self.addresses()
                time.sleep(0.2)
