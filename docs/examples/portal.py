"""An application encrypts and decrypts: portal.py FOLDER KEY"""

import sys

import grpc
from cluster import Cluster, reason
from ward.v1.crypto_pb2 import DecryptRequest, EncryptRequest
from ward.v1.crypto_pb2_grpc import CryptoServiceStub
from ward.v1.types_pb2 import ContextPair, KeyRef

folder, key = sys.argv[1:]
cluster = Cluster(folder)
context = [ContextPair(key="purpose", value="demo")]
request = EncryptRequest(key=KeyRef(name=key), plaintext=b"a note", context=context)
try:
    sealed = cluster.call(CryptoServiceStub, "Encrypt", request)
except grpc.RpcError as error:
    sys.exit(f"{reason(error)}: {error.details()}")
request = DecryptRequest(blob=sealed.blob, context=context)
print(cluster.call(CryptoServiceStub, "Decrypt", request).plaintext.decode())
