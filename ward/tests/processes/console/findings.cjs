// Findings, decisions, advisories, the report and a case, with advisories that are written here.

const assert = require("node:assert/strict");
const fs = require("node:fs");
const path = require("node:path");
const support = require("./support.cjs");

const { WARD_HOME, auditRecords, checkAccessibility, credentialsOf, waitFor, ward, wardJson } =
  support;

const MARKUP = "<img src=x onerror=alert(1)><b id=planted>";

/** Its offset is the same all year. */
const [ZONE, OFFSET] = ["Asia/Tokyo", "+09:00"];

/** A CSAF document about one product of Acme. */
function advisory({ id, title, url, model, range, cve, score }) {
  const product = { name: `${model}: ${range}`, product_id: "P1" };
  const version = { category: "product_version_range", name: range, product };
  const named = { category: "product_name", name: model, branches: [version] };
  const date = "2024-01-01T00:00:00Z";
  const revision_history = [{ date, number: "1", summary: "First" }];
  const dates = { initial_release_date: date, current_release_date: date, revision_history };
  const vectorString = "CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H";
  const cvss_v3 = { version: "3.1", vectorString, baseScore: score, baseSeverity: "HIGH" };
  const vulnerability = {
    cve,
    title,
    notes: [{ category: "summary", text: `It trusts any sender. ${title}` }],
    product_status: { known_affected: ["P1"] },
    scores: [{ cvss_v3, products: ["P1"] }],
    remediations: [{ category: "vendor_fix", details: `Update. ${title}`, product_ids: ["P1"] }],
  };
  const document = {
    category: "csaf_security_advisory",
    csaf_version: "2.0",
    title,
    publisher: { category: "vendor", name: "Acme", namespace: "https://acme.example" },
    references: [{ category: "self", summary: "Web version", url }],
    tracking: { id, status: "final", version: "1", ...dates },
  };
  const product_tree = { branches: [{ category: "vendor", name: "Acme", branches: [named] }] };
  return { document, product_tree, vulnerabilities: [vulnerability] };
}

async function addAdvisories() {
  const folder = path.join(WARD_HOME, "advisories");
  const write = (name, value) => fs.writeFileSync(path.join(folder, name), JSON.stringify(value));
  fs.mkdirSync(folder);
  const usual = { title: "A weakness", url: "https://acme.example/1", range: "<= 3.0" };
  for (const it of [
    { id: "ACME-1", model: "Cardiovista", cve: "CVE-2024-1001", score: 9.8 },
    {
      id: "ACME-2",
      model: "Infusor",
      cve: "CVE-2024-1002",
      score: 7.5,
      title: MARKUP,
      url: "javascript:alert(1)",
    },
    {
      id: "ACME-3",
      model: "Sonoline",
      cve: "CVE-2024-1003",
      score: 8.1,
      range: "as shipped to Europe",
    },
  ]) {
    write(`${it.id}.json`, advisory({ ...usual, ...it }));
  }
  const vulnerabilities = [{ cveID: "CVE-2024-1002", dateAdded: "2024-01-02" }];
  const catalog = { catalogVersion: "2024.01.02", dateReleased: "2024-01-02T00:00:00.000Z" };
  write("kev.json", { title: "Known exploited", ...catalog, count: 1, vulnerabilities });
  await ward("advisory add", folder);
}

async function enrolDevices(shared) {
  const monitors = Array.from({ length: 60 }, (_, at) => `mon-${at + 10},Acme,Cardiovista,2.1`);
  const others = [1, 2, 3].map((it) => `pump-${it},Acme,Infusor,2.${it}`);
  const lines = ["device,vendor,model,software_version", ...monitors, ...others];
  const file = path.join(WARD_HOME, "devices.csv");
  fs.writeFileSync(file, [...lines, "us-1,Acme,Sonoline,4"].join("\n"));
  await ward("device import --yes", file);
  await ward("device edit pump-2 --asset-number A-4711 --location", "ICU-2, bed 4");
  await addAdvisories();
  shared.running = await support.startConsole("--no-browser");
  shared.page = await support.newPage(shared.browser, { timezoneId: ZONE });
  await shared.page.goto(shared.running.url);
}

/** Opens the finding with this text from the list, and returns its id. */
async function open(page, text) {
  await page.getByRole("link", { name: "Findings", exact: true }).click();
  await page.getByRole("table").getByRole("link", { name: text }).first().click();
  await page.getByRole("heading", { name: "Evidence" }).waitFor();
  return /F-\d+/.exec(page.url())[0];
}

/** The devices of a finding as the tool shows them, by id. */
async function shown(id) {
  const { occurrences } = await wardJson(`finding show ${id}`);
  return Object.fromEntries(occurrences.map((it) => [it.device_id, it]));
}

async function states(id) {
  const devices = Object.entries(await shown(id)).sort();
  return devices.map(([, it]) => it.state).join(" ");
}

async function submit(page, name) {
  await page.getByRole("dialog").getByRole("button", { name }).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

async function theListHasTheExploitedFindingFirstAndFilters({ page }) {
  await page.getByRole("heading", { name: /^Open findings: .*1 exploited/ }).waitFor();
  await page.getByRole("link", { name: "Show them" }).click();
  const rows = page.locator("tbody tr");
  assert.match(await rows.first().innerText(), /Exploited.*ACME-2/s);
  await checkAccessibility(page);
  await page.getByRole("combobox", { name: "Rule" }).selectOption("advisory-question");
  await page.getByText("1 finding", { exact: true }).waitFor();
  assert.match(await rows.innerText(), /Question.*Sonoline/s);
  await page.getByRole("combobox", { name: "Rule" }).selectOption("All");
  await page.getByRole("searchbox").fill("cve-2024-1001");
  await waitFor("the search", async () =>
    /^Critical.*ACME-1/s.test(await rows.first().innerText()),
  );
}

async function findingsSayWhatIsWrongAndWhere({ page }) {
  const rows = page.locator("tbody tr");
  const shows = (text) =>
    waitFor(String(text), async () => text.test((await rows.allInnerTexts()).join("\n")));
  await shows(/^Critical.*Someone who reaches the device over the network could read its data/s);
  await page.getByRole("searchbox").fill("a-4711");
  await shows(/^Exploited elsewhere(?!.*ACME-1).*ICU-2 \(1\).*pump-1, pump-2, pump-3/s);
  const download = page.waitForEvent("download");
  await page.getByRole("button", { name: "Export patch work list" }).click();
  const csv = fs.readFileSync(await (await download).path(), "utf8");
  assert.match(csv, /^\ufeffworst,device,.*\nKEV,pump-2,A-4711,/s);
  assert.doesNotMatch(csv, /ACME-1/);
  await page.getByRole("searchbox").fill("");
  await shows(/ACME-1/);
  await page.getByRole("combobox", { name: "Location" }).selectOption("ICU-2");
  await shows(/^Exploited(?!.*ACME-1)/s);

  await page.getByRole("link", { name: "Devices", exact: true }).click();
  await page.getByRole("button", { name: "Worst finding" }).click();
  await shows(/^pump-\d.*Exploited elsewhere.*mon-\d+.*Critical/s);
  await page.getByRole("combobox", { name: "Worst finding" }).selectOption("KEV");
  await page.getByText("3 of 64", { exact: true }).waitFor();
  await checkAccessibility(page);
}

async function oneSearchFindsAssetNumbersLocationsAndFindings({ page }) {
  const region = (name) => page.getByRole("region", { name, exact: true });
  await page.getByRole("link", { name: "Search", exact: true }).click();
  await page.getByRole("searchbox", { name: "Search everything" }).fill("a-4711");
  await region("Devices").getByRole("link", { name: "pump-2" }).waitFor();
  await region("Findings").getByRole("link", { name: "ACME-2" }).waitFor();
  await region("Findings")
    .getByRole("row", { name: /ACME-2.*ICU-2 \(\d+\)/ })
    .waitFor();
  await page.getByRole("searchbox").fill("icu");
  await region("Locations").getByRole("link", { name: "Findings in ICU-2" }).waitFor();
  assert.equal(await page.locator("#planted, main img").count(), 0);
  await checkAccessibility(page);
}

async function manyDevicesArePaged({ page }) {
  await open(page, "ACME-1");
  const link = page.getByRole("link", { name: "ACME-1" });
  assert.equal(await link.getAttribute("href"), "https://acme.example/1");
  await page.getByRole("cell", { name: "Not listed", exact: true }).waitFor();
  await page.getByRole("button", { name: "Next" }).click();
  await page.getByText("51 to 60 of 60").waitFor();
  await page.getByRole("region", { name: "History" }).getByText("and 57 more").waitFor();
}

async function aSelectedDeviceIsAcceptedAndMarkupStaysText(shared) {
  const { page } = shared;
  const id = (shared.id = await open(page, "ACME-2"));
  await page
    .getByRole("region", { name: "Evidence" })
    .getByText("Infusor: <= 3.0")
    .first()
    .waitFor();
  await page.getByRole("checkbox", { name: "Select pump-2" }).check();
  await page.getByRole("button", { name: "Accept…" }).click();
  await page.getByText("1 × Acme Infusor, version 2.2").waitFor();
  const day = new Date(Date.now() + 5 * 86_400_000).toISOString().slice(0, 10);
  await page.getByLabel("Reason").fill(MARKUP);
  await page.getByLabel("Owner").fill("Dr Müller");
  await page.getByLabel("Last day").fill(day);
  await checkAccessibility(page);
  await submit(page, `Accept ${id}`);
  assert.equal(await states(id), "open accepted open");
  const { owner, reason, until_ms: untilMs } = (await shown(id))["pump-2"].decision;
  const endMs = Date.parse(`${day}T23:59:59${OFFSET}`);
  assert.deepEqual([owner, reason, untilMs], ["Dr Müller", MARKUP, endMs]);
  const step = page.getByRole("region", { name: "History" }).getByText(`Dr Müller: ${MARKUP}`);
  assert.match(await step.innerText(), new RegExp(`^Accepted until ${day} 23:59 by`));
  assert.equal(await page.locator("#planted, main img, [href^=javascript]").count(), 0);
  await checkAccessibility(page);
  await page.getByRole("link", { name: "Findings", exact: true }).click();
  await page.getByText("Acceptances that end soon: 1").click();
  await page.getByText(`is accepted until ${day}`).waitFor();
}

async function aVersionThatThePersonDidNotSeeIsNotAccepted({ page, id }) {
  await open(page, "ACME-2");
  await page.getByRole("button", { name: "Accept…" }).click();
  await page.getByLabel("Reason").fill("behind the gateway");
  await ward("device update pump-3 --software-version 2.9");
  await page.getByRole("button", { name: `Accept ${id}` }).click();
  await page.getByRole("dialog").getByText("have changed meanwhile").waitFor();
  assert.equal(await states(id), "open accepted open");
  await page.getByRole("button", { name: "Cancel" }).click();
  await page.getByRole("cell", { name: "2.9", exact: true }).waitFor();
}

async function aPatchIsPlannedAndADecisionWithdrawn({ page, id }) {
  await page.getByRole("button", { name: "Set patch state…" }).click();
  await page.getByLabel("Day, if it is planned").fill("2999-01-31");
  await page.getByLabel("Work order").fill("WO-7");
  await submit(page, "Save");
  const { state, due, work_order: order } = (await shown(id))["pump-3"].patch;
  assert.deepEqual([state, due, order], ["planned", "2999-01-31", "WO-7"]);
  await page.getByRole("button", { name: "Reopen…" }).click();
  await page.getByLabel("Reason").fill("a patch exists");
  await submit(page, `Reopen ${id}`);
  assert.equal(await states(id), "open open open");
}

async function anAnsweredQuestionIsAFindingOnTheDevicesPage({ page }) {
  await open(page, "Sonoline");
  await page.getByText("CVE-2024-1003: It trusts any sender.").waitFor();
  await page.getByText(/If they are affected: .*Update\./).waitFor();
  await page.getByRole("button", { name: "Affected…", exact: true }).click();
  await page.getByLabel("Reason").fill("bought in Ghent");
  await submit(page, "Save");
  await page.getByRole("link", { name: "us-1" }).first().click();
  const findings = page.getByRole("region", { name: "Findings" });
  await findings.getByRole("link", { name: "CVE-2024-1003 (ACME-3)" }).waitFor();
  await page.getByText("Add one (“Add route”).").waitFor();
  await checkAccessibility(page);
  const advice = await page.evaluate(async () => {
    const { adviceForBrowser } = await import(
      document.querySelector("script[type=module]").src.replace("main.js", "device-tasks.js")
    );
    const diagnosis = { advice: "Nothing to do." };
    return [[], [{ state: "open" }]].map((findings) =>
      adviceForBrowser({ diagnosis, findings, advice_steps: [] }),
    );
  });
  assert.deepEqual(advice, ["Nothing to do.", "Review its open findings."]);
}

async function advisoriesLeadToTheirFindings({ page, id }) {
  await page.getByRole("link", { name: "Feeds", exact: true }).click();
  await page.getByRole("table", { name: "Feeds" }).getByText("3 advisories up to").waitFor();
  await page.getByRole("link", { name: "Advisories", exact: true }).click();
  await page.getByRole("cell", { name: MARKUP }).waitFor();
  assert.equal(await page.locator("#planted, main img, [href^=javascript]").count(), 0);
  await checkAccessibility(page);
  await page.getByRole("searchbox").fill("CVE-2024-1002");
  await page.getByText("1 listed").waitFor();
  await page.getByRole("link", { name: `${id}: 3 affected` }).click();
  await page.getByRole("heading", { name: "Evidence" }).waitFor();
}

/** The page of ACME-2 in the console of a new operator. */
async function openAs(browser, role) {
  const identity = await support.operator(role, role);
  const running = await support.startConsole("--no-browser", "--data-dir", identity);
  const page = await support.newPage(browser);
  await page.goto(running.url);
  await open(page, "ACME-2");
  return { running, page };
}

async function aViewerHasNoButtonsAndIsRefused({ browser, id }) {
  const { running, page } = await openAs(browser, "viewer");
  assert.equal(await page.locator("main button:not(.quiet), main input").count(), 0);
  const headers = await credentialsOf(page);
  const call = async (path, body) =>
    JSON.parse((await support.request(`${running.origin}/api/${path}`, headers, body)).text);
  const scope = { finding: (await call(`finding?id=${id}`)).seen };
  const action = { decide: { outcome: "not_affected", until_ms: 0, owner: "", reason: "mine" } };
  assert.equal((await call("decide", { id, change: { scope, action } })).reason, "DENIED");
  assert.equal(await states(id), "open open open");
  const rotation = { id: "device/pump-1", change: { version: 1 } };
  assert.equal((await call("rotate", rotation)).reason, "DENIED");
  await page.goto(`${running.origin}/#/history?id=pump-1`);
  await page.getByText("Your role may not see the audit log.").waitFor();
  await page.getByText("Ask somebody with the role administrator, security or auditor").waitFor();
  await page.getByRole("link", { name: "System", exact: true }).click();
  await page.getByText("Your role may not see the list of seals.").waitFor();
  assert.equal(await page.getByRole("button", { name: /^Rotate/ }).count(), 0);
  await page.close();
  running.child.kill();
}

async function aDecisionThatNeedsASecondOperatorIsRepeatedUnchanged({ browser, id }) {
  const policy = path.join(WARD_HOME, "second.cedar");
  const rule = 'forbid (principal, action == Ward::Action::"PutDocument", resource)';
  const condition = 'when { context.kind == "decision" } unless { context.approved }';
  fs.writeFileSync(policy, `@id("second") ${rule} ${condition};`);
  await ward("policy put", policy);
  const { page } = await openAs(browser, "security");
  await page.getByRole("button", { name: "Accept…" }).click();
  await page.getByLabel("Reason").fill(MARKUP);
  await page.getByRole("button", { name: `Accept ${id}` }).click();
  const waiting = await page.getByRole("dialog").getByText("ward approve").innerText();
  await page.getByRole("button", { name: "Cancel" }).click();
  assert.equal(await states(id), "open open open");
  await ward(`${/ward (approve \w+)/.exec(waiting)[1]} --yes`);
  await page.getByRole("button", { name: "Repeat it…" }).click();
  await submit(page, `Accept ${id}`);
  assert.equal(await states(id), "accepted accepted accepted");
  await page.close();
}

async function theReportIsTheSameOnThePageInItsFilesAndFromTheTool({ page }) {
  await page.getByRole("link", { name: "Report", exact: true }).click();
  await page.getByLabel("Hospital's name").fill("Lakeside");
  await page.keyboard.press("Enter");
  await page.getByText("Report to the board of Lakeside").waitFor();
  const conclusion = await page.locator(".conclusion").innerText();
  assert.match(conclusion, /61 of the hospital's 64 networked medical devices/);
  await checkAccessibility(page);
  const reads = async () => (await auditRecords()).filter((it) => /Documents/.test(it.action));
  await waitFor("polls without an audit record", async () => {
    const before = (await reads()).length;
    await page.waitForResponse(/api\/status/);
    return before > 0 && (await reads()).length === before;
  });
  const download = page.waitForEvent("download");
  await page.getByRole("button", { name: "Download PDF" }).click();
  const [html, pdf] = ["board.html", "board.pdf"].map((it) => path.join(WARD_HOME, it));
  const printed = await ward("report --organization Lakeside --html", html, "--pdf", pdf);
  assert.match(printed, /61 of the hospital's 64/);
  for (const file of [pdf, await (await download).path()]) {
    assert.match(fs.readFileSync(file, "latin1"), /^%PDF.*61 of the hospital's 64/s);
  }
  assert.equal((await wardJson("report")).today.patches.planned, 3);
  await assert.rejects(ward("report --month 2999-01"), /has not begun/);
  await page.goto(`file://${html}`);
  await page.getByText(MARKUP).first().waitFor();
  await checkAccessibility(page);
  assert.deepEqual(page.problems, []);
}

async function aCaseIsOpenedAnsweredAndContained(shared) {
  const { page } = shared;
  const press = (name) => page.getByRole("button", { name }).click();
  await ward("device update pump-1 --criticality diagnostic");
  await page.goto(`${shared.running.origin}/#/finding?id=${shared.id}`);
  await page.getByRole("button", { name: "Open a case…" }).click();
  assert.match(await page.getByLabel("Title").inputValue(), /ACME-2/);
  await page.getByLabel("Title").fill(MARKUP);
  await submit(page, "Open the case");
  await page.getByRole("heading", { name: MARKUP }).waitFor();
  const id = (shared.caseId = /id=(.*)/.exec(page.url())[1]);
  await press("Note…");
  await page.getByLabel("Text").fill(MARKUP);
  await submit(page, "Save");
  await page.getByRole("region", { name: "Timeline" }).getByText(`noted: ${MARKUP}`).waitFor();
  await press("Answer… root-cause");
  await page.getByRole("textbox", { name: "Answer" }).fill("a default password");
  await submit(page, "Save");
  await page.getByRole("region", { name: "Review" }).getByText("a default password").waitFor();
  await press("Contain…");
  await page.getByRole("checkbox", { name: "pump-2 (unknown criticality" }).check();
  await checkAccessibility(page);
  await submit(page, "Contain");
  await page.getByText("2 of 2 complete").waitFor();
  await page.getByText("Left out: pump-3 (unknown criticality").waitFor();
  const { entries } = await wardJson(`case show ${id}`);
  assert.deepEqual(entries.find((it) => it.action === "contained").devices, ["pump-1", "pump-2"]);
  const contain = { level: "revoke", services: [], include: ["pump-3"], is_dry_run: false };
  const [url, body] = [`${shared.running.origin}/api/case`, { id, change: { contain } }];
  assert.equal((await support.request(url, await credentialsOf(page), body)).status, 400);
  Object.assign(contain, { level: "isolate", digest: "of other devices" });
  assert.equal((await support.request(url, await credentialsOf(page), body)).status, 400);
  assert.equal(await page.locator("#planted, main img").count(), 0);
  await checkAccessibility(page);
  await page.getByRole("region", { name: "Findings" }).getByRole("link").click();
  await page.getByRole("link", { name: `Case ${id}` }).waitFor();
  assert.deepEqual(page.problems, []);
}

async function aCaseIsReleasedAndClosedOnlyAfterItsSteps({ page, caseId: id, running }) {
  const dialog = page.getByRole("dialog");
  const press = (name) => dialog.getByRole("button", { name, exact: true }).click();
  await page.goto(`${running.origin}/#/case?id=${id}`);
  await page.getByRole("button", { name: "Close…" }).click();
  await press("Close the case");
  await dialog.getByText("has steps left").waitFor();
  await press("Cancel");

  await page.getByRole("button", { name: "Release…" }).click();
  await press("Release");
  await dialog.getByText("Not released: pump-1").waitFor();
  await press("Close");
  await page.getByRole("button", { name: "Release…" }).click();
  await dialog.getByLabel("Also those whose checks have not passed").check();
  await dialog.getByLabel("Reason").fill("needed on the ward");
  await checkAccessibility(page);
  await press("Release");
  await dialog.getByText("Returned, under observation: pump-1, pump-2").waitFor();
  await press("Close");
  assert.match(await ward("device show pump-1"), /observe/);

  const { steps } = await wardJson(`case show ${id}`);
  const isLeft = (it) => ["open", "failed", "unknown"].includes(it.state);
  for (const step of steps.filter(isLeft)) await ward(`case skip ${id} ${step.id} --reason test`);
  await page.getByRole("button", { name: "Close…" }).click();
  await press("Close the case");
  await dialog.getByText("Still under its order: pump-1 (observe), pump-2 (observe)").waitFor();
  await press("Close");
  assert.ok((await wardJson(`case show ${id}`)).closed_ms > 0);
}

async function aViewerSeesOnlyTheSummaryOfTheCase({ browser, caseId: id }) {
  const identity = await support.operator("wall", "viewer");
  const running = await support.startConsole("--no-browser", "--data-dir", identity);
  const page = await support.newPage(browser);
  await page.goto(running.url);
  await page.getByRole("link", { name: "Cases", exact: true }).click();
  await page.getByText("only summaries").waitFor();
  await page.getByRole("cell", { name: id, exact: true }).waitFor();
  const headers = await credentialsOf(page);
  const note = { id, change: { apply: { action: "note", text: "mine" } } };
  for (const [path, body] of [[`case?id=${id}`], [`timeline?id=${id}`], ["case", note]]) {
    const { status } = await support.request(`${running.origin}/api/${path}`, headers, body);
    assert.equal(status, 403);
  }
}

async function anInstalledPatchResolvesTheFindingOfItsDevice({ page, id }) {
  await open(page, "ACME-2");
  const enter = async (version) => {
    await page.getByRole("checkbox", { name: "Select pump-3" }).check();
    await page.getByRole("button", { name: "Set patch state…" }).click();
    await page.getByRole("radio", { name: "Installed" }).check();
    await page.getByLabel("Version that the devices show now").fill(version);
  };
  await enter("2.95");
  await page.getByText("A new version also reopens").waitFor();
  await page.getByRole("dialog").getByRole("button", { name: "Save" }).click();
  await page.getByText(/stays open on 1 device\..*2\.95/).waitFor();
  await submit(page, "Close");
  await enter("3.1");
  await page.getByLabel("Work order").fill("WO-8");
  await submit(page, "Save");
  assert.equal(await states(id), "accepted accepted resolved");
  await page.getByRole("row", { name: /pump-3.*3\.1.*Resolved.*Installed.*WO-8/ }).waitFor();
  const early = await page.evaluate(async () => {
    const { patch } = await import(
      document.querySelector("script[type=module]").src.replace("main.js", "finding.js")
    );
    const versions = { main_version: "2.9", declared_version: "3.1" };
    return patch({ state: "open", patch: { state: "planned" }, ...versions });
  });
  assert.equal(early, "Checking the new version…");
  const [withoutKev, forbidden] = await page.evaluate(async () => {
    const main = document.querySelector("script[type=module]").src;
    const { scores } = await import(main.replace("main.js", "finding.js"));
    const { withRemedy } = await import(main.replace("main.js", "dialog.js"));
    const vulnerabilities = [{ id: "CVE-2024-1", title: "A", epss: null, cvss: null }];
    const card = scores({ finding: { advisory: { vulnerabilities } }, has_kev: false });
    return [card.textContent, withRemedy({ message: "any text", detail: "forbidden" })];
  });
  assert.match(withoutKev, /Not known/);
  assert.match(forbidden, /Any text\. If .* second factor.* ask an administrator/);
}

async function severalFindingsAreAcceptedExceptOneThatHasChanged({ page }) {
  await ward("policy delete second");
  const [monitors, scanner] = [await open(page, "ACME-1"), await open(page, "CVE-2024-1003")];
  const dialog = page.getByRole("dialog");
  await page.getByRole("link", { name: "Findings", exact: true }).click();
  for (const id of [monitors, scanner]) {
    await page.getByRole("checkbox", { name: `Select ${id}`, exact: true }).check();
  }
  await page.getByRole("button", { name: "Decide…" }).click();
  await dialog.getByRole("radio", { name: /^Accept/ }).check();
  await dialog.getByText("1 × Acme Sonoline").waitFor();
  await dialog.getByText("60 × Acme Cardiovista").waitFor();
  await dialog.getByLabel("Reason").fill("behind the gateway");
  await checkAccessibility(page);
  await ward("device update mon-10 --software-version 2.2");
  await dialog.getByRole("button", { name: "Save" }).click();
  await dialog.getByText("Recorded for 1 of 2 findings").waitFor();
  await dialog.getByText(new RegExp(`^${monitors}: .*changed meanwhile`)).waitFor();
  assert.equal(await states(scanner), "accepted");
  assert.doesNotMatch(await states(monitors), /accepted/);
  await dialog.getByRole("button", { name: "Close" }).click();
}

async function aListIsImportedOnlyAsItsPreviewShowedIt({ page }) {
  const dialog = page.getByRole("dialog");
  const lines = ["device;model;Zzz", "us-1;Sonoline;Ward 4", "us-2;P3;Ward 5", "us-3;P3;Ward 6;x"];
  const file = { name: "list.csv", mimeType: "text/csv", buffer: Buffer.from(lines.join("\n")) };
  await page.getByRole("link", { name: "Devices", exact: true }).click();
  await page.getByRole("button", { name: "Import a list…" }).click();
  await dialog.getByLabel("CSV file or Excel workbook").setInputFiles(file);
  await dialog.getByLabel("Read Zzz as").selectOption("location");
  await dialog.getByText("Location: Ward 4").waitFor();
  await dialog.getByText("3 rows read: 2 taken, 0 skipped, 1 refused").waitFor();
  const button = await dialog.getByRole("button", { name: "Import" }).boundingBox();
  const frame = await dialog.boundingBox();
  assert(button.y + button.height <= frame.y + frame.height, "the button is in view");
  await checkAccessibility(page);
  await ward("device update us-1 --location", "Ward 9");
  await dialog.getByRole("button", { name: "Import" }).click();
  await dialog.getByText("devices have changed since the preview").waitFor();
  await assert.rejects(ward("device show us-2"));
  await dialog.getByText("Location: Ward 9 → Ward 4").waitFor();
  await dialog.getByRole("button", { name: "Import" }).click();
  await dialog.getByText("Enrolled: 1").waitFor();
  assert.match(await ward("device show us-2"), /Ward 5/);
  assert.deepEqual(page.problems, []);
}

async function aPersonExplainsAMarkAndNamesTheDeviceThatIsLowered({ page }) {
  const dialog = page.getByRole("dialog");
  const list = "device;Risk;Life Support\nus-1;Diagnostic;○\nus-2;Diagnostic;○";
  const file = { name: "list.csv", mimeType: "text/csv", buffer: Buffer.from(list) };
  for (const id of ["us-1", "us-2"]) await ward(`device edit ${id} --criticality life-support`);

  await dialog.getByRole("button", { name: "Close" }).click();
  await page.getByRole("button", { name: "Import a list…" }).click();
  await dialog.getByLabel("CSV file or Excel workbook").setInputFiles(file);
  await dialog.getByLabel("Meaning of ○ under Life Support").selectOption("no");
  await dialog.getByLabel("us-2 is not life support").check();
  await dialog.getByText("Criticality: life-support → diagnostic").waitFor();
  await checkAccessibility(page);
  await dialog.getByRole("button", { name: "Import" }).click();
  await dialog.getByText("Updated: 1").waitFor();

  assert.match(await ward("device show us-1"), /life-support/);
  assert.match(await ward("device show us-2"), /diagnostic/);
  assert.deepEqual(page.problems, []);
}

support.run(
  enrolDevices,
  theListHasTheExploitedFindingFirstAndFilters,
  findingsSayWhatIsWrongAndWhere,
  oneSearchFindsAssetNumbersLocationsAndFindings,
  manyDevicesArePaged,
  aSelectedDeviceIsAcceptedAndMarkupStaysText,
  aVersionThatThePersonDidNotSeeIsNotAccepted,
  aPatchIsPlannedAndADecisionWithdrawn,
  anAnsweredQuestionIsAFindingOnTheDevicesPage,
  advisoriesLeadToTheirFindings,
  aViewerHasNoButtonsAndIsRefused,
  aDecisionThatNeedsASecondOperatorIsRepeatedUnchanged,
  theReportIsTheSameOnThePageInItsFilesAndFromTheTool,
  aCaseIsOpenedAnsweredAndContained,
  aViewerSeesOnlyTheSummaryOfTheCase,
  aCaseIsReleasedAndClosedOnlyAfterItsSteps,
  anInstalledPatchResolvesTheFindingOfItsDevice,
  severalFindingsAreAcceptedExceptOneThatHasChanged,
  aListIsImportedOnlyAsItsPreviewShowedIt,
  aPersonExplainsAMarkAndNamesTheDeviceThatIsLowered,
);
