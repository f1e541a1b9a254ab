#!/bin/sh
# Encrypts a text with the key `notes` and decrypts it.
# The agent's address is in VAULT_ADDR, and the name of its token file in VAULT_TOKEN_FILE.

# Other users can see a command's arguments, so the token and the data are passed as input.
agent() {
  curl -sS --fail-with-body --noproxy '*' -H @/dev/fd/3 "$VAULT_ADDR/v1/$@" 3<<END
X-Vault-Token: $(cat "$VAULT_TOKEN_FILE")
END
}
field() { sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p"; }

plaintext=$(printf 'a note' | base64)
sealed=$(printf '{"plaintext":"%s"}' "$plaintext" | agent transit/encrypt/notes -d @- | field ciphertext)
printf '{"ciphertext":"%s"}' "$sealed" | agent transit/decrypt/notes -d @- | field plaintext | base64 -d
echo
