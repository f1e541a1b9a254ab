// `ward console --listen` and `ward login` with the OpenID provider of the package oidc-provider.

const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const crypto = require("node:crypto");
const { once } = require("node:events");
const fs = require("node:fs");
const https = require("node:https");
const path = require("node:path");
const personalSteps = require("./personal.cjs");
const support = require("./support.cjs");

const { WARD_HOME, auditRecords, startConsole, statusOf, ward } = support;

const SECRET = "a secret: with+signs%";

const file = (name) => path.join(WARD_HOME, name);

function makeCertificates() {
  const make = (name, options) => {
    const key = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key`;
    const line = `req -x509 ${key} -out ${name}.pem -subj /CN=${name} ${options}`;
    execFileSync("openssl", line.split(" "), { cwd: WARD_HOME, stdio: "pipe" });
  };
  make("hospital-ca", "-days 2");
  const extensions = "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
  make("host", `-CA hospital-ca.pem -CAkey hospital-ca.key -days 2 ${extensions}`);
}

/** Replaces the provider by one with a new signing key. Accounts named eng-… are in the group. */
async function rotate(shared, algorithm) {
  const { default: Provider } = await import(require.resolve("oidc-provider"));
  const pair =
    algorithm === "RS256"
      ? crypto.generateKeyPairSync("rsa", { modulusLength: 2048 })
      : crypto.generateKeyPairSync("ec", { namedCurve: "P-256" });
  const provider = new Provider(shared.issuer, {
    clients: [
      {
        client_id: "ward",
        client_secret: SECRET,
        redirect_uris: [`${shared.url}/callback`],
        id_token_signed_response_alg: algorithm,
      },
    ],
    jwks: { keys: [pair.privateKey.export({ format: "jwk" })] },
    pkce: { required: () => true },
    claims: { openid: ["sub"], profile: ["name"], groups: ["groups"] },
    // The groups are in the ID token, or else only at the endpoint for user info.
    conformIdTokenClaims: algorithm === "RS256",
    findAccount: (_, sub) => ({
      accountId: sub,
      claims: () => ({
        sub,
        name: `Name of ${sub}`,
        groups: [sub.startsWith("eng-") ? "biomed" : "x"],
      }),
    }),
  });
  shared.provider = provider.callback();
}

async function startProvider(shared) {
  makeCertificates();
  fs.writeFileSync(file("secret"), `${SECRET}\n`);
  const tls = { cert: fs.readFileSync(file("host.pem")), key: fs.readFileSync(file("host.key")) };
  const server = https.createServer(tls, (...exchange) => shared.provider(...exchange));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { address } = support.freeAddress();
  shared.issuer = `https://127.0.0.1:${server.address().port}`;
  shared.url = `https://${address}`;
  await rotate(shared, "RS256");
  await ward("device enroll mon-1");
  const options = {
    "data-dir": await support.operator("console", "viewer"),
    listen: address,
    url: shared.url,
    "tls-cert": file("host.pem"),
    "tls-key": file("host.key"),
    "oidc-issuer": shared.issuer,
    "oidc-client-id": "ward",
    "oidc-client-secret-file": file("secret"),
    "oidc-ca": file("hospital-ca.pem"),
    "oidc-scope": "groups",
    "oidc-require": "groups=biomed",
  };
  shared.secret = SECRET;
  shared.start = (changes, ...flags) => {
    const given = Object.entries({ ...options, ...changes }).filter(([, value]) => value);
    return startConsole(...given.map(([name, value]) => `--${name}=${value}`), ...flags);
  };
}

async function itRefusesToStartWithWrongSettings({ start, issuer }) {
  for (const [changes, expected] of [
    [{ "data-dir": WARD_HOME }, /exit 1: .*DENIED.*may only read/s],
    [{ "oidc-ca": null }, /exit 1: .*--oidc-ca/s],
    [{ "oidc-issuer": issuer.replace("https", "http") }, /exit 1: .*https/s],
    [{ "tls-key": file("hospital-ca.key") }, /exit 1: .*not a certificate and its key/s],
    [{ "tls-cert": null }, /exit 2: .*--tls-cert/s],
  ]) {
    await assert.rejects(start(changes), expected);
  }
}

/** A new browser that asks for the page `hash`, and logs in at the provider. */
async function logIn({ browser, url }, account, hash, prepare = () => {}) {
  const page = await support.newLoginPage(browser);
  await prepare(page);
  await page.goto(`${url}/${hash}`);
  await page.getByRole("button", { name: "Log in" }).click();
  await page.locator("[name=login]").fill(account);
  await page.locator("[name=password]").fill("any");
  await page.getByRole("button", { name: "Sign-in" }).click();
  await page.getByRole("button", { name: "Continue" }).click();
  return page;
}

async function viewsOf(subject) {
  return (await auditRecords()).filter((it) => it.subject === subject).map((it) => it.resource);
}

async function aColleagueIsAuditedOnceForEachViewAndCannotChange(shared) {
  shared.running = await shared.start({});
  const page = await logIn(shared, "eng-1", "#/device?id=mon-1");
  await page.getByRole("heading", { name: "Who it is" }).waitFor();
  assert.deepEqual(await viewsOf("eng-1"), ["cluster", "mon-1"]);
  await page.getByText("Name of eng-1").waitFor();
  const record = (await auditRecords()).find((it) => it.subject === "eng-1");
  assert.equal(record.account, "Name of eng-1");
  assert.equal(await page.getByRole("main").getByRole("button").count(), 0);
  assert.equal(await statusOf(page, "device?id=mon-1"), 200);
  assert.equal(await statusOf(page, "overview"), 200);
  assert.deepEqual(await viewsOf("eng-1"), ["cluster", "mon-1"]);
  assert.equal(await statusOf(page, "change", { id: "mon-1", change: { release: {} } }), 403);
  assert.equal(await statusOf(page, "findings"), 200);
  assert.equal(await statusOf(page, "decide", {}), 403);
  const cookie = (await page.context().cookies()).find((it) => it.name.includes("ward-session"));
  assert.deepEqual([cookie.secure, cookie.httpOnly, cookie.sameSite], [true, true, "Strict"]);
  // The provider still has a session of this browser, and must ask all the same.
  await page.getByRole("button", { name: "Log out" }).click();
  await page.getByRole("button", { name: "Log in" }).click();
  await page.locator("[name=password]").waitFor();
  await page.close();
}

async function somebodyOutsideTheGroupGetsNothing(shared) {
  const page = await logIn(shared, "visitor", "");
  await page.getByText("admits only accounts with groups=biomed").waitFor();
  assert.equal(await statusOf(page, "overview"), 401);
  assert.equal(await statusOf(page, "token", { token: "" }), 401);
  assert.deepEqual(await viewsOf("visitor"), []);
}

async function aLoginWithANewKeyCompletesOnlyInItsOwnBrowser(shared) {
  await rotate(shared, "ES256");
  let route;
  const page = await logIn(shared, "eng-2", "", (it) =>
    it.route("**/api/callback", (held) => (route = held), { times: 1 }),
  );
  const callback = (await support.waitFor("the callback", () => route)).request().postDataJSON();
  const other = await support.newPage(shared.browser, { ignoreHTTPSErrors: true });
  await other.goto(`${shared.url}/callback?${new URLSearchParams(callback)}`);
  await other.getByText("began in another browser").waitFor();
  await route.continue();
  await page.getByRole("heading", { name: "Needs attention" }).waitFor();
  assert.equal(await statusOf(page, "callback", callback), 401);
  assert.deepEqual(await viewsOf("eng-2"), ["cluster"]);
}

async function itStopsWhenItsIdentityMayChangeSomething({ running }) {
  await ward("identity set-roles operator:console security");
  assert.equal((await running.exit)[0], 1);
  assert.match(running.log, /error\[DENIED\].*ward:security-responds/);
  assert(!running.log.includes(SECRET));
}

support.run(
  startProvider,
  itRefusesToStartWithWrongSettings,
  aColleagueIsAuditedOnceForEachViewAndCannotChange,
  somebodyOutsideTheGroupGetsNothing,
  aLoginWithANewKeyCompletesOnlyInItsOwnBrowser,
  ...personalSteps,
  itStopsWhenItsIdentityMayChangeSomething,
);
