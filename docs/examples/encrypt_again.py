"""Turns Vault's ciphertexts into Ward's, one a line: encrypt_again.py KEY < old > new

Vault is at VAULT_ADDR with VAULT_TOKEN, and the agent at AGENT_ADDR with AGENT_TOKEN_FILE.
No plaintext reaches a disk. If the application gives `context` or `associated_data`, give them in
both calls. Record which values you have converted, since their text does not show it.
"""

import os
import sys
from pathlib import Path

import hvac

key = sys.argv[1]
token = Path(os.environ["AGENT_TOKEN_FILE"]).read_text().strip()
vault = hvac.Client().secrets.transit
ward = hvac.Client(url=os.environ["AGENT_ADDR"], token=token).secrets.transit

for line in sys.stdin:
    plaintext = vault.decrypt_data(key, ciphertext=line.strip())["data"]["plaintext"]
    print(ward.encrypt_data(key, plaintext=plaintext)["data"]["ciphertext"])
