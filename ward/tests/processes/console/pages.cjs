// The pages of devices and segments, with devices that send HL7 through the gateways.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const fs = require("node:fs");
const net = require("node:net");
const support = require("./support.cjs");

const { auditRecords, checkAccessibility, freeAddress, pidOf, waitFor, ward, wardJson } = support;

const PATIENT = "Quixbertine";
const MARKUP = "<img src=x onerror=alert(1)><b id=planted>";

const mllp = (segments) => `\x0b${segments.join("\r")}\r\x1c\r`;

/** Connects as a device, sends a result, and waits for the acknowledgement. */
async function send({ host, port }, application, ...segments) {
  const socket = net.connect(port, host).on("error", () => {});
  const header = `MSH|^~\\&|${application}|ICU|LIS|LAB|20260101||ORU^R01|1|P|2.5`;
  socket.write(mllp([header, ...segments, `PID|1||4711||${PATIENT}^Ann`, "OBX|1|NM|HR||72"]));
  await new Promise((resolve, reject) => socket.on("data", resolve).on("close", reject));
  return socket;
}

async function connectDevices(shared) {
  shared.received = "";
  const server = net.createServer((socket) => {
    socket
      .on("error", () => {})
      .on("data", (data) => {
        shared.received += data;
        if (data.includes("\x1c"))
          socket.write(mllp(["MSH|^~\\&|LIS|LAB|||||ACK|1|P|2.5", "MSA|AA|1"]));
      });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  await ward(
    `service add lab --protocol hl7 --upstream 127.0.0.1:${server.address().port} --wait=60`,
  );
  shared.listeners = {};
  for (const [id, from] of [
    ["mon-1", "any"],
    ["mon-2", "any"],
    ["ct-2", "10.3.0.80/29"],
  ]) {
    const { address } = (shared.listeners[id] = freeAddress());
    await ward(`route add ${id} --service lab --listen ${address} --from ${from} --wait=60`);
  }
  await ward("device update mon-1 --criticality life-support --location", "ICU-2, bed 4");
  shared.monitor = await send(
    shared.listeners["mon-1"],
    "MINDRAY_N_SERIES^00A037009B077696^EUI-64",
  );
}

async function openConsole(shared) {
  shared.running = await support.startConsole("--no-browser");
  const page = (shared.page = await support.newPage(shared.browser));
  shared.responses = [];
  page.on("response", (response) => {
    assert.equal(new URL(response.url()).origin, shared.running.origin);
    shared.responses.push(response.text().catch(() => ""));
  });
  await page.goto(shared.running.url);
  await page.getByRole("heading", { name: "Needs attention" }).waitFor();
}

async function overviewShowsNewAndRefusedDevicesWithoutReload({ page, listeners }) {
  await send(listeners["mon-2"], MARKUP);
  await assert.rejects(send(listeners["ct-2"], "CT"));
  const attention = page.getByRole("region", { name: "Needs attention" });
  await attention.getByText(/comes from 127\.0\.0\.1.*permits 10\.3\.0\.80\/29/).waitFor();
  await attention.getByText("New in the last 7 days: 2 devices").waitFor();
  await attention.getByText("Backups are missing or fail").waitFor();
  await attention.getByText(MARKUP).first().waitFor();
  // Nothing of the refused device has arrived, so its protection is not known.
  await page.getByText("2 of 3, 1 not known").waitFor();
  await page
    .getByRole("region", { name: "Who talks to whom" })
    .getByRole("link", { name: /^lab/ })
    .waitFor();
  await checkAccessibility(page);
  await page.getByRole("button", { name: "Dark" }).click();
  await checkAccessibility(page);
}

/** Makes the page load its data now, as it does every few seconds. */
async function poll(page) {
  const response = page.waitForResponse(/api\/device/);
  await page.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));
  await (await response).finished();
}

async function tableSearchesSortsAndExports({ page }) {
  // The address that ct-2 came from is listed too, as a host that is not enrolled.
  const ids = page.getByRole("rowheader").filter({ hasNotText: "?" });
  const shows = (expected) =>
    waitFor(expected, async () => (await ids.allInnerTexts()).join(" ") === expected);
  await page.getByRole("link", { name: "Devices", exact: true }).click();
  await shows("ct-2 mon-1 mon-2");
  await page.getByRole("cell", { name: MARKUP }).waitFor();
  assert.equal(await page.locator("#planted, main img").count(), 0);
  await checkAccessibility(page);
  await page.getByRole("button", { name: "Device", exact: true }).dblclick();
  await shows("mon-2 mon-1 ct-2");
  await page.getByRole("combobox", { name: "Location" }).selectOption("ICU-2");
  await shows("mon-1");
  await page.getByRole("button", { name: "Clear" }).click();
  await page.getByRole("button", { name: "Columns" }).click();
  await page.getByRole("checkbox", { name: "IP address" }).check();
  await page.getByRole("columnheader", { name: "IP address" }).waitFor();
  await page.keyboard.press("Escape");
  await page.getByRole("button", { name: "Columns" }).press("/");
  await page.keyboard.type("mind");
  await shows("mon-1");
  await poll(page);
  await page.keyboard.type("ray");
  assert.equal(await page.getByRole("searchbox").inputValue(), "mindray");

  const download = page.waitForEvent("download");
  await page.getByRole("button", { name: "Export CSV" }).click();
  const lines = fs
    .readFileSync(await (await download).path(), "utf8")
    .trim()
    .split("\n");
  assert.deepEqual(
    lines.map((line) => line.split(",")[0]),
    ["device", "mon-1"],
  );
}

async function editByKeyboardSurvivesLiveUpdates({ page }) {
  await page.getByRole("link", { name: "mon-1" }).focus();
  await poll(page);
  await page.keyboard.press("Enter");
  await page.getByRole("cell", { name: "00A037009B077696" }).waitFor();
  await page.getByRole("img", { name: /^Last year/ }).waitFor();
  await checkAccessibility(page);
  await page.getByRole("button", { name: "Edit" }).press("Enter");
  await page.getByLabel("Clinical contact").pressSequentially("=ICU desk, ");
  await poll(page);
  await page.keyboard.type("4711\n");
  await page.getByRole("cell", { name: "=ICU desk, 4711" }).waitFor();

  await page.getByRole("button", { name: "Edit" }).click();
  await page.getByLabel("Owner").fill("mine");
  await ward("device update mon-1 --owner theirs");
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByRole("dialog").getByText("changed meanwhile").waitFor();
  await page.keyboard.press("Escape");
  await page.getByRole("cell", { name: "theirs" }).waitFor();

  await page.getByRole("button", { name: "Name model" }).click();
  await page.getByRole("textbox", { name: "Name", exact: true }).fill("BeneVision N1");
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByRole("cell", { name: "BeneVision N1" }).waitFor();
}

async function gapCardNamesOmittedPayloads({ page }) {
  const gaps = page.getByRole("region", { name: "Gaps in the archive" });
  await gaps.getByText("None.").waitFor();
  const device = /api\/device\?/;
  const [response] = await Promise.all([page.waitForResponse(device), poll(page)]);
  const field = '"without_payloads_at":';
  const body = (await response.text()).replace(`${field}[]`, `${field}["core-9"]`);

  await page.route(device, (route) => route.fulfill({ contentType: "application/json", body }));
  await poll(page);
  await gaps.getByText("It archives no payloads at core-9").waitFor();
  assert.equal(await gaps.getByText("None.").count(), 0);
  await page.unrouteAll({ behavior: "wait" });
}

async function containByClickEndsTheConnection({ page, monitor, listeners }) {
  const level = async () => (await wardJson("device describe mon-1")).containment.level;
  const dialog = page.getByRole("dialog");
  await page.getByRole("button", { name: "Contain" }).click();
  await dialog.getByText("connections to lab (ORU^R01) stop").waitFor();
  await dialog.getByText("Call =ICU desk, 4711").waitFor();
  await checkAccessibility(page);
  await dialog.getByRole("button", { name: "Isolate mon-1" }).click();
  assert.equal(await level(), "none", "life support is not contained without the checkbox");

  await dialog.getByRole("radio", { name: "Revoke" }).check();
  await dialog.getByLabel("type mon-1 again").fill("mon-2");
  await dialog.getByRole("button", { name: "Revoke mon-1" }).click();
  await dialog.getByText("the ids do not match").waitFor();
  assert(!monitor.destroyed);

  await dialog.getByRole("radio", { name: "Isolate" }).check();
  await dialog.getByLabel("Case").fill("INC 7");
  await dialog.getByLabel("I know what stops").check();
  await dialog.getByRole("button", { name: "Isolate mon-1" }).click();
  await waitFor("the end of the HL7 connection", () => monitor.destroyed);
  await page.getByText(/Contained since [\d-]{10} \d\d:\d\d by .* \(case INC_7\)/).waitFor();
  await page.locator(".diagnosis .bad .advice", { hasText: "release it" }).waitFor();
  assert.equal(await level(), "isolate");

  await page.getByRole("button", { name: "Release" }).click();
  await dialog.getByRole("button", { name: "Release mon-1" }).click();
  await page.getByRole("button", { name: "Release…" }).waitFor({ state: "detached" });
  for (const action of ["isolated", "released"]) {
    await page.locator(".orders tr", { hasText: action }).getByText("operator:").first().waitFor();
  }
  const gets = () => send(listeners["mon-1"], "MINDRAY_N_SERIES").catch(() => false);
  await waitFor("the device to get through", gets);
  await page.locator(".diagnosis .good .advice").waitFor();
}

async function aSegmentShowsWhatItWouldBlock({ page }) {
  const { address } = freeAddress();
  await ward(`route add pump-1 --service lab --listen ${address} --from 10.20.0.7 --wait=60`);
  await ward("device update pump-1 --criticality life-support --model P3 --software-version 4.0");
  await ward("firmware add --baseline --model P3 --version 4.1");
  await ward("segment add icu --network 10.20.0.0/24");
  await ward("segment allow icu out udp 10.8.0.2:123 --reason", MARKUP);
  await page.getByRole("link", { name: "Segments", exact: true }).click();
  await page.reload();
  const listed = page.getByRole("row", { name: /^icu/ });
  await listed.getByText("Not observed").waitFor();
  const ends = {
    "id.orig_h": "10.20.0.7",
    "id.orig_p": 50000,
    "id.resp_h": "10.8.0.1",
    "id.resp_p": 8443,
  };
  const traffic = {
    proto: "tcp",
    conn_state: "SF",
    history: "ShADadFf",
    orig_bytes: 90,
    resp_bytes: 90,
    orig_pkts: 5,
    resp_pkts: 5,
  };
  const log = `${support.WARD_HOME}/conn.log`;
  fs.writeFileSync(
    log,
    `${JSON.stringify({ ts: Date.now() / 1000 - 60, uid: "C1", ...ends, ...traffic })}\n`,
  );
  await ward("discovery import", log);
  await listed.getByText("Not observed").waitFor({ state: "detached" });
  await checkAccessibility(page);
  await listed.getByRole("link").press("Enter");
  const blocked = page.getByRole("row", { name: /10\.8\.0\.1/ });
  assert.match(await blocked.innerText(), /out tcp\s+10\.8\.0\.1\s+8443\s+pump-1\s+1 pump-1.*Yes/s);
  await page.getByRole("cell", { name: MARKUP }).waitFor();
  assert.equal(await page.locator("#planted, main img").count(), 0);
  await checkAccessibility(page);
  await blocked.getByRole("link").first().click();
}

async function aDeviceShowsItsSegmentFirmwareAlarmsAndRules({ page, listeners, running }) {
  const region = (name) => page.getByRole("region", { name, exact: true });
  await region("Segment").getByRole("link", { name: "icu" }).waitFor();
  await region("Firmware").getByText("Not approved", { exact: true }).waitFor();
  await checkAccessibility(page);
  await ward("route edit mon-2 --allow hl7=ADT^A01 --allow-mode audit --wait=60");
  await send(listeners["mon-2"], MARKUP);
  await page.goto(`${running.origin}/#/device?id=mon-2`);
  await page.reload();
  await region("Alarms").getByText("mon-2 sent lab an unexpected message").waitFor();
  await region("Rules of its routes").getByText("would have refused 1 message").waitFor();
  await checkAccessibility(page);
}

async function anUnknownHostIsIdentifiedAndGetsThrough({ page, listeners, running }) {
  const dialog = page.getByRole("dialog");
  await page.goto(`${running.origin}/#/device?id=${encodeURIComponent("?127.0.0.1")}`);
  const why = page.getByRole("region", { name: "Diagnosis" }).getByText("is not enrolled");
  assert.doesNotMatch(await why.innerText(), /traffic\. [a-z]/);
  await page.getByRole("button", { name: "This is a known device…" }).click();
  await dialog.getByRole("radio").first().waitFor();
  const offered = await dialog.locator(".choice").allInnerTexts();
  assert(/^ct-2/.test(offered[0]) && !offered.join().includes("?127"), offered.join());
  await dialog.getByLabel("Find the device").fill("ct-2");
  await dialog.getByText("1 of 1 device").waitFor();
  await dialog.getByRole("radio", { name: /^ct-2/ }).check();
  await dialog.getByLabel("accepts 127.0.0.1 in place of 10.3.0.80/29").check();
  await checkAccessibility(page);
  await dialog.getByRole("button", { name: "Save" }).click();
  await dialog.getByText("Stored, and in force at").waitFor();
  await send(listeners["ct-2"], "CT", "SFT|Acme|5.2|Scanner|1");
  await dialog.getByRole("link", { name: "ct-2" }).click();
}

async function theObservedVersionIsTakenOverAndAnAbsencePlannedAndEnded({ page }) {
  const press = (name) => page.getByRole("button", { name }).click();
  await press("Take over observed version…");
  await press("Save");
  await page.getByRole("row", { name: /5\.2 5\.2/ }).waitFor();
  await press("Plan absence…");
  await page.getByLabel("Reason").fill("workshop");
  await checkAccessibility(page);
  await press("Save");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  assert.match(await ward("device absence ct-2"), /is absent .*workshop/);
  await press("End absence…");
  await press("End it");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  assert.match(await ward("device absence ct-2"), /no planned absence/);
}

async function theSecondToChangeARouteIsWarnedAndLosesNothing({ page, listeners }) {
  const dialog = page.getByRole("dialog");
  const save = () => dialog.getByRole("button", { name: "Save" }).click();
  const [from, listen] = ["Its own address", "It connects to"].map((it) => dialog.getByLabel(it));
  await page.getByRole("link", { name: "Devices", exact: true }).click();
  await page.getByRole("button", { name: "Connect a device…" }).click();
  await dialog.getByLabel("Id, such as").fill("us-9");
  await listen.fill(listeners["ct-2"].host);
  await from.fill("10.3.0.9");
  await save();
  await dialog.getByText("It connects to: it has no port").waitFor();
  await listen.fill(listeners["ct-2"].address);
  await checkAccessibility(page);
  await save();
  await dialog.getByText("us-9 is enrolled").waitFor();
  await dialog.getByRole("link", { name: "us-9" }).click();

  const { address } = freeAddress();
  await page.getByRole("button", { name: "Correct route to lab…" }).click();
  const filledIn = [await from.inputValue(), await listen.inputValue()];
  assert.deepEqual(filledIn, ["10.3.0.9", listeners["ct-2"].address]);
  await from.fill("10.3.0.10");
  await ward(`route edit us-9 --listen ${address} --wait=60`);
  await save();
  await dialog.getByText(/changed the route of us-9 to lab .* still here/).waitFor();
  assert.deepEqual([await from.inputValue(), await listen.inputValue()], ["10.3.0.10", address]);
  assert.match(await ward("route show us-9"), /10\.3\.0\.9/);
  await save();
  await dialog.getByText("Stored, and in force at").waitFor();
  const stored = await ward("route show us-9");
  assert(stored.includes("10.3.0.10") && stored.includes(address), stored);
  await dialog.getByRole("button", { name: "Close" }).click();
}

async function aFurtherRouteGetsTheDevicesAddressUnlessAnotherHasIt({ page, running }) {
  const dialog = page.getByRole("dialog");
  for (const [id, address, notes] of [
    ["mon-2", "", 1],
    ["us-9", "10.3.0.10", 0],
  ]) {
    await page.goto(`${running.origin}/#/device?id=${id}`);
    await page.getByRole("heading", { level: 1, name: id }).waitFor();
    await page.getByRole("button", { name: "Add route…" }).click();
    assert.equal(await dialog.getByLabel("Its own address").inputValue(), address);
    assert.equal(await dialog.getByText("because any also stands for").count(), notes);
    await dialog.getByRole("button", { name: "Cancel" }).click();
  }
}

async function aFailedRouteIsOnTheOverviewAndOnSystem({ page, running }) {
  const taken = net.createServer();
  await once(taken.listen(0, "127.0.0.1"), "listening");
  const { port } = taken.address();
  await ward(`route edit us-9 --listen 127.0.0.1:${port} --wait=60`).catch(() => {});
  await page.goto(`${running.origin}/#/`);
  await page.reload();
  const group = page.locator(".group", { hasText: "Routes that are not in force" });
  await group.getByRole("link", { name: "us-9" }).waitFor();
  await group.getByRole("link", { name: "Show all routes" }).click();
  await page.getByText("1 failed, 0 pending").waitFor();
  await page.getByText(/^Problems: [^.]*Routes/).waitFor();
  taken.close();
  await page.goto(`${running.origin}/#/device?id=us-9`);
}

async function systemShowsWhatIsKnownAndRotatesAKeyOnce({ page, running }) {
  const region = (name) => page.getByRole("region", { name, exact: true });
  await page.getByRole("link", { name: "System", exact: true }).click();
  await region("Nodes").getByText("the cluster stops if one node fails").waitFor();
  assert.equal(await region("Nodes").getByText("Restores").count(), 0);
  const [security, keys] = [region("Security"), page.locator(".keys")];
  assert((await security.boundingBox()).y < (await keys.boundingBox()).y);
  await region("Gateways").getByText("reports that it serves its devices").first().waitFor();
  await region("Routes").getByText("0 failed, 0 pending").waitFor();
  await region("SIEM").getByText("Not set up", { exact: true }).waitFor();
  assert.equal(await page.getByText(/Warnings: [^.]*SIEM/).count(), 0);
  await checkAccessibility(page);
  await page.getByRole("button", { name: "Rotate device/mon-1" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Rotate" }).click();
  await page.getByText("device/mon-1 now has version 2.").waitFor();
  const stale = { id: "device/mon-1", change: { version: 1 } };
  const headers = await support.credentialsOf(page);
  assert.equal((await support.request(`${running.origin}/api/rotate`, headers, stale)).status, 409);
}

async function aWarningIsPutAwayUntilItChanges({ page }) {
  const security = page.getByRole("region", { name: "Security", exact: true });
  const away = security.getByText("Put away for a week: 1 warning.");
  await security.getByText("One person can change policies").waitFor();
  assert.equal(await security.locator(".note", { hasText: "One person can" }).count(), 1);
  await security.getByRole("button", { name: "Put away" }).first().click();
  await away.waitFor();
  await page.reload();
  await away.waitFor();
  const system = await (await page.waitForResponse(/api\/system/)).json();
  await page.route(/api\/system/, async (route) => {
    const json = structuredClone(system);
    json.warnings[0].text = "It has changed.";
    await route.fulfill({ json });
  });
  await security.getByText("It has changed.").waitFor();
  assert.equal(await away.count(), 0);
  await page.unrouteAll({ behavior: "wait" });
  await security.getByRole("button", { name: "Show again" }).click();
  await away.waitFor({ state: "detached" });
}

async function aDeviceHasItsHistoryInPlainWords({ page, running }) {
  await page.goto(`${running.origin}/#/device?id=mon-1`);
  await page.getByRole("link", { name: "History", exact: true }).click();
  const table = page.getByRole("table", { name: "History" });
  const newestFirst = /rotated its key.*released it.*isolated it \(case INC_7\).*its owner.*route/s;
  assert.match(await table.innerText(), newestFirst);
  await checkAccessibility(page);
}

async function pagesFitAPhone({ page, running }) {
  const size = page.viewportSize();
  await page.setViewportSize({ width: 390, height: 800 });
  for (const [path, ready] of [
    ["", ".totals"],
    ["system", ".keys table"],
    ["findings", ".listed > *"],
    ["devices", ".results table"],
    ["device?id=mon-2", ".path"],
  ]) {
    await page.goto(`${running.origin}/#/${path}`);
    await page.locator(ready).first().waitFor();
    assert(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), path);
    const last = await page.getByRole("link", { name: "Search", exact: true }).boundingBox();
    assert(last.x + last.width <= 390, "every page's link is in view");
  }
  await page.setViewportSize(size);
}

async function pollsAreNotAudited({ page }) {
  const count = async () =>
    (await auditRecords()).filter((it) => /Device|Documents/.test(it.action)).length;
  await waitFor("polls without an audit record", async () => {
    const before = await count();
    await poll(page);
    await page.waitForResponse(/api\/device/);
    return before > 0 && (await count()) === before;
  });
}

async function pageNamesANodeWithAProblem({ page }) {
  const notice = page.getByRole("alert").getByText(/not healthy: node-1 .* sealed/);
  await ward("seal");
  await notice.waitFor();
  await ward("unseal");
  await notice.waitFor({ state: "detached" });
}

async function pageSaysWhenItIsOutOfDateAndRecovers({ page, running }) {
  await page.getByRole("link", { name: "Devices", exact: true }).click();
  await page.getByRole("rowheader", { name: "ct-2" }).waitFor();
  const collector = pidOf("collector");
  process.kill(collector, "SIGSTOP");
  try {
    await page
      .getByRole("alert")
      .getByText(/Out of date: .*collector/)
      .waitFor();
    await page.getByRole("cell", { name: MARKUP }).waitFor();
    await page.getByRole("link", { name: "Segments", exact: true }).click();
    await page.getByRole("row", { name: /^icu/ }).getByText("Not known").waitFor();
    await page.goBack();
  } finally {
    process.kill(collector, "SIGKILL");
  }
  process.kill(pidOf("node-1"), "SIGKILL");
  await waitFor("the node", () => ward("device update mon-2 --location Lab-9").catch(() => false));
  await page.getByRole("cell", { name: "Lab-9" }).waitFor();
  await page.getByText("Live", { exact: true }).waitFor();
  running.child.kill();
  assert.deepEqual(await running.exit, [0, null]);
  await page
    .getByRole("alert")
    .getByText(/Out of date: .*console does not answer/)
    .waitFor();
}

async function noPatientIsNamed({ page, responses, received, running }) {
  assert(received.includes(PATIENT), "the server has received the name");
  const served = (await Promise.all(responses)).join("\n");
  assert(served.includes("00A037009B077696"), "the responses were read");
  assert(!`${served}${running.log}`.includes(PATIENT));
  assert.deepEqual(page.problems, []);
}

support.run(
  connectDevices,
  openConsole,
  overviewShowsNewAndRefusedDevicesWithoutReload,
  tableSearchesSortsAndExports,
  editByKeyboardSurvivesLiveUpdates,
  gapCardNamesOmittedPayloads,
  containByClickEndsTheConnection,
  aSegmentShowsWhatItWouldBlock,
  aDeviceShowsItsSegmentFirmwareAlarmsAndRules,
  systemShowsWhatIsKnownAndRotatesAKeyOnce,
  aWarningIsPutAwayUntilItChanges,
  aDeviceHasItsHistoryInPlainWords,
  pagesFitAPhone,
  anUnknownHostIsIdentifiedAndGetsThrough,
  theObservedVersionIsTakenOverAndAnAbsencePlannedAndEnded,
  theSecondToChangeARouteIsWarnedAndLosesNothing,
  aFurtherRouteGetsTheDevicesAddressUnlessAnotherHasIt,
  pollsAreNotAudited,
  aFailedRouteIsOnTheOverviewAndOnSystem,
  pageNamesANodeWithAProblem,
  pageSaysWhenItIsOutOfDateAndRecovers,
  noPatientIsNamed,
);
