"""Copies all versions of a secret from Vault, with their numbers: copy_secret.py MOUNT PATH

Vault is at VAULT_ADDR with VAULT_TOKEN, and the agent at AGENT_ADDR with AGENT_TOKEN_FILE.
The application needs a grant with --write. First undelete in Vault the versions that you still
need. For more than 16 versions, set `max_versions` in Ward.
"""

import os
import sys
from pathlib import Path

import hvac

mount, path = sys.argv[1:]
token = Path(os.environ["AGENT_TOKEN_FILE"]).read_text().strip()
vault = hvac.Client().secrets.kv.v2
ward = hvac.Client(url=os.environ["AGENT_ADDR"], token=token).secrets.kv.v2
secret = {"mount_point": mount, "path": path}

newest = vault.read_secret_version(**secret, raise_on_deleted_version=True)["data"]["metadata"][
    "version"
]
placeholder = None
for version in range(1, newest + 1):
    try:
        data = vault.read_secret_version(**secret, version=version, raise_on_deleted_version=True)[
            "data"
        ]["data"]
    except hvac.exceptions.InvalidPath:
        # Vault no longer has it. An empty version takes its number, and is destroyed later.
        data = None
    try:
        written = ward.create_or_update_secret(**secret, secret=data or {}, cas=version - 1)[
            "data"
        ]["version"]
    except hvac.exceptions.InvalidRequest as error:
        sys.exit(
            f"version {version} was not copied; if Ward has this name already, use another prefix: {error}"
        )
    if written != version:
        sys.exit(f"version {version} has become {written}")
    if placeholder:
        ward.destroy_secret_versions(**secret, versions=[placeholder])
    placeholder = version if data is None else None
