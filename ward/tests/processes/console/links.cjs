// A console on the network without a login provider, and `ward console link`.

const assert = require("node:assert/strict");
const { X509Certificate } = require("node:crypto");
const { once } = require("node:events");
const tls = require("node:tls");
const support = require("./support.cjs");

const { auditRecords, statusOf, waitFor, ward, wardJson } = support;

async function startConsole(shared) {
  const { address } = shared.listener;
  const options = ["--listen", address, "--url", `https://${address}`];
  shared.running = await support.startConsole("--data-dir", shared.viewer, ...options);
  return (await shared.running.nextUrl()).split(" ").pop();
}

async function newLink({ running, sam }, options = "") {
  return (await wardJson(`console link ${running.origin}${options} --data-dir`, sam)).url;
}

async function open({ browser }, url) {
  const page = await support.newLoginPage(browser);
  await page.goto(url);
  return page;
}

async function openLink(shared, link) {
  const page = await open(shared, link);
  await page.getByRole("button", { name: "Open the console" }).click();
  return page;
}

async function itServesTheCertificateWhoseFingerprintItPrints(shared) {
  shared.viewer = await support.operator("console", "viewer");
  shared.sam = await support.operator("sam", "security");
  shared.listener = support.freeAddress();
  const printed = await startConsole(shared);

  shared.running.child.kill();
  await shared.running.exit;
  assert.equal(await startConsole(shared), printed);

  const { host, port } = shared.listener;
  const socket = tls.connect({ host, port, rejectUnauthorized: false });
  await once(socket, "secureConnect");
  const served = new X509Certificate(socket.getPeerCertificate().raw);
  socket.destroy();
  assert.equal(served.fingerprint256.replaceAll(":", "").toLowerCase(), printed);
  assert.equal(served.checkIP(host), host);
}

async function withoutALinkItShowsNothingButHowToGetOne(shared) {
  const page = await open(shared, shared.running.url);
  await page.getByRole("button", { name: "Log in" }).click();
  await page.getByText(`ward console link ${shared.running.origin}`).waitFor();

  assert.equal(await statusOf(page, "overview"), 401);
  const headers = (await page.reload()).headers();
  assert.equal(headers["strict-transport-security"], undefined);
  await support.checkAccessibility(page);
}

async function aLinkActsAsItsOperatorOnce(shared) {
  await ward("device add pump-1");
  const link = await newLink(shared);
  const scanner = await open(shared, link);
  await scanner.getByText("This link works once").waitFor();

  shared.page = await openLink(shared, link);
  await shared.page.locator("#identity", { hasText: "sam" }).waitFor();
  assert(!shared.page.url().includes("token"));

  const opening = { title: "Odd traffic", findings: [], devices: ["pump-1"], is_drill: true };
  assert.equal(await statusOf(shared.page, "case", { id: "", change: { open: opening } }), 200);
  const written = (await auditRecords()).findLast((it) => it.action === "PutDocument");
  assert.match(written.principal, /operator\/sam$/);

  const second = await openLink(shared, link);
  await second.getByText("used already").waitFor();
  assert.equal(await statusOf(second, "overview"), 401);

  const secret = link.split("=").pop();
  assert(!(shared.running.log + JSON.stringify(await auditRecords())).includes(secret));
}

async function aSessionEndsWhenItIsRevokedOrItsTimeIsOver(shared) {
  const ended = await wardJson("console revoke sam");
  assert.deepEqual(ended, { sessions: 1, links: 0 });
  await shared.page.getByText("your links were revoked").waitFor();

  const page = await openLink(shared, await newLink(shared, " --lifetime 10s"));
  await page.locator("#identity", { hasText: "sam" }).waitFor();
  await waitFor("the session's end", async () => (await statusOf(page, "overview")) === 401);
}

support.run(
  itServesTheCertificateWhoseFingerprintItPrints,
  withoutALinkItShowsNothingButHowToGetOne,
  aLinkActsAsItsOperatorOnce,
  aSessionEndsWhenItIsRevokedOrItsTimeIsOver,
);
