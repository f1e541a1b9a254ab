"""Prints the health of each node: health.py FOLDER

The services of ward.v1 are SERVING while a node is unsealed and reaches a leader with a quorum.
Those of ward.admin.v1 are SERVING only on the leader, except BackupService.
"""

import sys

from cluster import Cluster
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse
from grpc_health.v1.health_pb2_grpc import HealthStub

cluster = Cluster(sys.argv[1])
for address in cluster.addresses():
    request = HealthCheckRequest(service="ward.v1.CryptoService")
    status = HealthStub(cluster.channel(address)).Check(request, timeout=5).status
    print(address, HealthCheckResponse.ServingStatus.Name(status))
