"""An operator creates a key: create_key.py FOLDER NAME"""

import os
import sys

from cluster import Cluster
from ward.admin.v1.keys_pb2 import CreateKeyRequest
from ward.admin.v1.keys_pb2_grpc import KeyAdminServiceStub
from ward.v1.types_pb2 import WriteOptions

folder, name = sys.argv[1:]
intent = WriteOptions(idempotency_key=os.urandom(16))
request = CreateKeyRequest(name=name, write=intent)
print(Cluster(folder).call(KeyAdminServiceStub, "CreateKey", request).key.name)
