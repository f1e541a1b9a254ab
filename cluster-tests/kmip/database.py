"""pymongo's field encryption, with master keys in KMIP: database.py ADDRESS FOLDER SOCKET COMMAND

`write` stores a patient under a new master key until its input ends, and `read` decrypts them all.
Each prints a line of JSON for each patient.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any
from urllib.parse import quote_plus

from bson.codec_options import CodecOptions
from pymongo import MongoClient
from pymongo.encryption import ClientEncryption
from pymongo.errors import EncryptionError

from storage_array import names_until_input_ends


def write(encryption: ClientEncryption[Any], patients: Any) -> None:
    algorithm = "AEAD_AES_256_CBC_HMAC_SHA_512-Random"

    for name in names_until_input_ends("patient"):
        try:
            # Register, Activate and Get. The data key is stored only after them.
            key = encryption.create_data_key("kmip", master_key={})
            patients.insert_one({"name": encryption.encrypt(name, algorithm, key_id=key)})
            print(json.dumps({"name": name}), flush=True)
        except EncryptionError as error:
            print(json.dumps({"failed": str(error)}), flush=True)


def read(encryption: ClientEncryption[Any], patients: Any) -> None:
    for patient in patients.find():
        try:
            print(json.dumps({"name": encryption.decrypt(patient["name"])}))
        except EncryptionError as error:
            print(json.dumps({"failed": str(error)}))
            return


def main(address: str, folder: Path, socket: str, command: str) -> None:
    identity = folder / "identity.pem"
    identity.write_text((folder / "client.pem").read_text() + (folder / "client.key").read_text())
    tls = {"tlsCAFile": str(folder / "ca.pem"), "tlsCertificateKeyFile": str(identity)}

    client: MongoClient[Any] = MongoClient(
        f"mongodb://{quote_plus(socket)}", serverSelectionTimeoutMS=120_000
    )
    encryption: ClientEncryption[Any] = ClientEncryption(
        {"kmip": {"endpoint": address}},
        "hospital.keys",
        client,
        CodecOptions(),
        kms_tls_options={"kmip": tls},
    )
    {"write": write, "read": read}[command](encryption, client.hospital.patients)


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), sys.argv[3], sys.argv[4])
