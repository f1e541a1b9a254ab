// Encrypts a text with the key `notes` and decrypts it. Needs `npm install node-vault`.
// The agent's address is in VAULT_ADDR, and the name of its token file in VAULT_TOKEN_FILE.

const token = require("fs").readFileSync(process.env.VAULT_TOKEN_FILE, "utf8").trim();
const vault = require("node-vault")({ endpoint: process.env.VAULT_ADDR, token });

async function main() {
  const sealed = await vault.encryptData({ name: "notes", plaintext: Buffer.from("a note").toString("base64") });
  const opened = await vault.decryptData({ name: "notes", ciphertext: sealed.data.ciphertext });
  console.log(Buffer.from(opened.data.plaintext, "base64").toString());
}

main().catch((error) => {
  console.error(error.message);
  process.exitCode = 1;
});
