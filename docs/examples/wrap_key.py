"""Encrypts a key for `ward key import-wrapped`. Needs cryptography 47 or newer.

usage: wrap_key.py PARAMETERS MATERIAL OUT

PARAMETERS is the output of `ward --output json key import-parameters`. MATERIAL has 32 bytes, or a
private key as PKCS#8 in DER.
"""

import json
import sys
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PublicKey
from cryptography.hazmat.primitives.hpke import AEAD, KDF, KEM, Suite

parameters_file, material, out = map(Path, sys.argv[1:])
parameters = json.loads(parameters_file.read_text())

suite = Suite(KEM.X25519, KDF.HKDF_SHA256, AEAD.AES_256_GCM)
public = X25519PublicKey.from_public_bytes(bytes.fromhex(parameters["public_key"]))
info = bytes.fromhex(parameters["info"])
out.write_bytes(suite.encrypt(material.read_bytes(), public, info=info))
