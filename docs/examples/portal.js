// Encrypts and decrypts over gRPC: node portal.js proto/proto FOLDER KEY
// Needs `npm install @grpc/grpc-js @grpc/proto-loader`.

const fs = require("node:fs");
const tls = require("node:tls");
const grpc = require("@grpc/grpc-js");
const protoLoader = require("@grpc/proto-loader");

const [protos, folder, key] = process.argv.slice(2);
const options = { includeDirs: [protos], longs: String, enums: String };
const loaded = protoLoader.loadSync("ward/v1/crypto.proto", options);
const { CryptoService } = grpc.loadPackageDefinition(loaded).ward.v1;

const read = (name) => fs.readFileSync(`${folder}/${name}`);
const addresses = [...read("endpoints.toml").toString().matchAll(/^api = "(.*)"$/gm)].map((it) => it[1]);

const MAY_PASS = [
  "SEALED", "NO_LEADER", "NO_QUORUM", "NOT_LINEARIZABLE", "UNAVAILABLE", "AUDIT_UNAVAILABLE",
  "OVERLOADED", "DEADLINE", "EPOCH_MOVED",
  undefined, // The connection failed: nobody gave a reason.
];

// Node.js refuses an IP address as the server name of TLS. So this sends a fixed name, and looks for
// the node's address in its certificate.
function connect(address) {
  const host = address.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
  const checkServerIdentity = (_name, certificate) => tls.checkServerIdentity(host, certificate);
  const files = ["ca.pem", "key.pem", "cert.pem"].map(read);
  const credentials = grpc.credentials.createSsl(...files, { checkServerIdentity });
  return new CryptoService(address, credentials, { "grpc.ssl_target_name_override": "ward" });
}

// Asks each node once; a refusal that another node would repeat is the answer.
async function call(method, request) {
  let last;
  for (const address of addresses) {
    const client = connect(address);
    const deadline = Date.now() + 5000;
    try {
      return await new Promise((resolve, reject) =>
        client[method](request, { deadline }, (error, answer) => (error ? reject(error) : resolve(answer)))
      );
    } catch (error) {
      last = error;
      const [reason] = error.metadata.get("ward-reason");
      if (!MAY_PASS.includes(reason)) throw new Error(`${reason}: ${error.details}`);
    } finally {
      client.close();
    }
  }
  throw last;
}

async function main() {
  const context = [{ key: "purpose", value: "demo" }];
  const plaintext = Buffer.from("a note");
  const sealed = await call("encrypt", { key: { name: key }, plaintext, context });
  const opened = await call("decrypt", { blob: sealed.blob, context });
  console.log(opened.plaintext.toString());
}

main().catch((error) => {
  console.error(error.message);
  process.exitCode = 1;
});
