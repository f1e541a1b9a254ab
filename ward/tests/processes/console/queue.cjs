// The queue of work: feeds, assignments, answers, models and an edit of several devices.

const assert = require("node:assert/strict");
const fs = require("node:fs");
const path = require("node:path");
const support = require("./support.cjs");

const { WARD_HOME, checkAccessibility, waitFor, ward, wardJson } = support;

const MARKUP = "=1+1<img src=x onerror=alert(1)><b id=planted>";

const DEVICES = [
  "device,vendor,model,software_version,operating_system,criticality",
  "mon-1,Acme,Cardiovista 40,autumn,Windows XP,life-support",
  "mon-2,Acme,Cardiovista 50,autumn,Windows XP,",
  "pump-1,Acme,Infusor,2.1,,",
  "ct-1,Acme,Tomoline,1,Windows 10,",
];

/** A CVE record about one product of Acme. */
function record(id, product) {
  const versions = [{ version: "0", lessThan: "3.0", status: "affected", versionType: "custom" }];
  const cna = {
    providerMetadata: { shortName: "acme" },
    descriptions: [{ lang: "en", value: "It trusts any sender." }],
    affected: [{ vendor: "Acme", product, versions }],
  };
  const cveMetadata = { cveId: id, state: "PUBLISHED", datePublished: "2024-01-01T00:00:00Z" };
  return { dataType: "CVE_RECORD", dataVersion: "5.1", cveMetadata, containers: { cna } };
}

function catalog() {
  const product = { vendorProject: "Microsoft", product: "Windows" };
  const vulnerabilities = [{ cveID: "CVE-2017-0144", dateAdded: "2022-02-10", ...product }];
  const released = { catalogVersion: "2024.01.02", dateReleased: "2024-01-02T00:00:00.000Z" };
  return { title: "Known exploited", ...released, count: 1, vulnerabilities };
}

function file(name, text) {
  return { name, mimeType: "text/plain", buffer: Buffer.from(text) };
}

async function go(page, name) {
  await page.getByRole("link", { name, exact: true }).click();
  await page.getByRole("heading", { name, exact: true }).waitFor();
}

async function submit(page, name) {
  await page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

async function upload(page, contents) {
  await go(page, "Feeds");
  await page.getByRole("button", { name: "Upload files…" }).click();
  await page.getByLabel("Name of the feed").fill("acme");
  const files = contents.map((it) =>
    file(`${it.cveMetadata?.cveId ?? "kev"}.json`, JSON.stringify(it)),
  );
  await page.getByLabel("Files", { exact: true }).setInputFiles(files);
  await submit(page, "Upload");
}

/** The finding whose subject has this text, with its devices, as the tool shows it. */
async function finding(subject) {
  const all = await wardJson("finding list --all");
  const { number } = all.find((it) => it.subject.toLowerCase().includes(subject));
  return wardJson(`finding show F-${number}`);
}

async function states(subject) {
  const { occurrences } = await finding(subject);
  return occurrences.map((it) => `${it.device_id} ${it.state}`).sort();
}

async function openFinding({ page, running }, subject) {
  const { number } = await finding(subject);
  await page.goto(`${running.origin}/#/finding?id=F-${number}`);
  await page.getByRole("heading", { name: `F-${number}:` }).waitFor();
}

async function filesAreUploadedAsAFeed(shared) {
  const list = path.join(WARD_HOME, "devices.csv");
  fs.writeFileSync(list, DEVICES.join("\n"));
  await ward("device import --yes", list);
  shared.running = await support.startConsole("--no-browser");
  const page = (shared.page = await support.newPage(shared.browser));
  await page.goto(shared.running.url);

  const records = [record("CVE-2024-1001", "Infusor"), record("CVE-2024-1002", "Cardiovista Dock")];
  await upload(page, [...records, catalog()]);
  await page.getByText(/2 advisories up to .*KEV catalog/).waitFor();
  await checkAccessibility(page);
}

async function aSystemWithoutSupportHasTheExploitedWeaknessesOfItsFamily(shared) {
  const { page } = shared;
  await openFinding(shared, "windows xp");
  const family = page.getByRole("region", { name: "Exploited in Windows" });
  await family.getByText("CVE-2017-0144").waitFor();
  await checkAccessibility(page);
}

async function warningsTakeOneLineUntilTheyAreOpened({ page }) {
  await go(page, "Findings");
  const folded = page.locator(".folded").first();
  const [line, all] = [folded.locator("summary"), folded.locator(".notes")];
  await line.waitFor();
  assert.equal(await all.isVisible(), false);
  assert.ok((await line.boundingBox()).height < 40);
  await line.click();
  await all.waitFor();
  await checkAccessibility(page);
}

async function allThatIsFilteredIsAssignedAndExported({ page }) {
  const rows = page.locator("tbody tr");
  await page.getByRole("searchbox").fill("CVE-2024");
  await page.getByRole("button", { name: "Select all 2" }).click();
  await page.getByRole("button", { name: "Assign…" }).click();
  await page.getByRole("dialog").getByLabel("Assignee", { exact: true }).fill(MARKUP);
  await page.getByLabel("Due day", { exact: true }).fill("2001-02-03");
  await checkAccessibility(page);
  await submit(page, "Assign");
  const { assignee, due } = (await finding("cve-2024-1001")).assignment;
  assert.deepEqual([assignee, due], [MARKUP, "2001-02-03"]);

  await page.getByRole("searchbox").fill("");
  await page.getByRole("combobox", { name: "Due" }).selectOption("Overdue");
  await page.getByRole("combobox", { name: "New since" }).selectOption("Friday");
  await page.getByText("2 findings", { exact: true }).waitFor();
  assert.match(await rows.first().innerText(), /<img src=x.*Overdue\s+due 2001-02-03/s);
  assert.equal(await page.locator("#planted, main img").count(), 0);
  await checkAccessibility(page);

  const download = page.waitForEvent("download");
  await page.getByRole("button", { name: "Export CSV" }).click();
  const csv = fs.readFileSync(await (await download).path(), "utf8");
  assert.match(csv, /'=1\+1<img/);
  assert.doesNotMatch(csv, /Windows XP/);
}

async function anAssignmentThatWasNotSeenIsNotOverwritten(shared) {
  const { page } = shared;
  const dialog = page.getByRole("dialog");
  const { number } = await finding("cve-2024-1001");
  await openFinding(shared, "cve-2024-1001");
  await page.getByRole("button", { name: "Assign…" }).click();
  await dialog.getByRole("button", { name: "Assign to me" }).click();
  await ward(`finding assign F-${number} --assignee radiology`);
  await dialog.getByRole("button", { name: "Assign", exact: true }).click();
  await dialog.getByText("has assigned it meanwhile").waitFor();
  assert.equal((await finding("cve-2024-1001")).assignment.assignee, "radiology");
  await submit(page, "Close");

  await page.getByRole("button", { name: "Assign…" }).click();
  await dialog.getByRole("button", { name: "Assign to me" }).click();
  await submit(page, "Assign");
  await go(page, "Findings");
  await page.getByRole("combobox", { name: "Assignee" }).selectOption("Mine");
  await page.getByText("1 finding", { exact: true }).waitFor();
  const findings = await wardJson("finding list --mine");
  assert.deepEqual(
    findings.map((it) => it.number),
    [number],
  );
}

async function aQuestionIsAnsweredForOneOfItsModels(shared) {
  const { page } = shared;
  await openFinding(shared, "cve-2024-1002");
  await page.getByRole("button", { name: "Another product…" }).click();
  await page.getByLabel("Only the models that I tick").check();
  await page.getByLabel("1 × Acme Cardiovista 40").check();
  await page.getByLabel("Reason").fill("a monitor, not the dock");
  await checkAccessibility(page);
  await submit(page, "Save");
  assert.deepEqual(await states("cve-2024-1002"), ["mon-1 not_affected", "mon-2 open"]);
}

async function aStandingAnswerCoversALaterRecordUntilItIsWithdrawn({ page }) {
  const { number } = await finding("cve-2024-1002");
  await go(page, "Findings");
  await page.getByRole("button", { name: `Answer F-${number}`, exact: true }).click();
  await page.getByRole("radio", { name: /^Not ours/ }).check();
  await page.getByLabel("Reason").fill(MARKUP);
  await page.getByRole("dialog").getByText("In question: Acme Cardiovista Dock").waitFor();
  await checkAccessibility(page);
  await submit(page, "Save");

  await upload(page, [record("CVE-2024-1003", "Cardiovista Dock")]);
  assert.deepEqual(await states("cve-2024-1003"), ["mon-1 not_affected", "mon-2 not_affected"]);

  await go(page, "Findings");
  await go(page, "Standing answers");
  await page.getByRole("cell", { name: MARKUP }).waitFor();
  await checkAccessibility(page);
  await page.getByRole("button", { name: "Withdraw Acme Cardiovista Dock" }).click();
  await page.getByLabel("Reason").fill("we have bought one");
  await submit(page, "Withdraw");
  await page.getByText("None. Answer a question").waitFor();
  assert.deepEqual(await states("cve-2024-1003"), ["mon-1 open", "mon-2 open"]);
}

async function anAnswerForSeveralLeavesAnAcceptance({ page }) {
  const dialog = page.getByRole("dialog");
  const { number } = await finding("cve-2024-1003");
  await ward(`finding accept F-${number} --until 30d --reason`, "until the service visit");
  await go(page, "Findings");
  await page.getByRole("combobox", { name: "Rule" }).selectOption("advisory-question");
  await page.getByRole("button", { name: "Select all 2" }).click();
  await page.getByRole("button", { name: "Decide…" }).click();
  await dialog.getByRole("radio", { name: /^Not affected/ }).check();
  await dialog.getByText(`unsuited to this answer: F-${number}.`).waitFor();
  await dialog.getByLabel("Reason").fill("says the vendor");
  await dialog.getByRole("button", { name: "Save" }).click();
  await submit(page, "Close");

  assert.deepEqual(await states("cve-2024-1002"), ["mon-1 not_affected", "mon-2 not_affected"]);
  assert.deepEqual(await states("cve-2024-1003"), ["mon-1 accepted", "mon-2 accepted"]);
}

async function aQuestionAboutASystemHasTheFieldForItsAnswer(shared) {
  const { page } = shared;
  await openFinding(shared, "windows 10");
  await page.getByLabel("Operating system, with").fill("unknown");
  await checkAccessibility(page);
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText("That is no answer").waitFor();
  await page.getByRole("dialog").getByLabel("Operating system, with").fill("Windwos 7");
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText("Ward knows no such release").waitFor();
  await page.getByRole("dialog").getByLabel("Operating system, with").fill("Windows 10");
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText(/The answer is recorded, but F-\d+ stays open on 1 device/).waitFor();
  await submit(page, "Close");

  await page.getByLabel("Operating system, with").fill("Windows 7");
  await page.keyboard.press("Enter");
  await submit(page, "Save");
  assert.deepEqual(await states("windows 10"), ["ct-1 resolved"]);
  assert.deepEqual(await states("windows 7"), ["ct-1 open"]);
}

async function anImportOfModelsShowsWhatItReplaces({ page }) {
  const dialog = page.getByRole("dialog");
  await go(page, "Models");
  await page.getByRole("button", { name: "Describe Acme Infusor" }).click();
  await dialog.getByLabel("Other names").fill("Drip One");
  await dialog.getByLabel("End of support").fill("Q4 2031");
  await submit(page, "Save");
  await page.getByRole("row", { name: /Infusor.*2031-12-31.*Drip One/ }).waitFor();
  await checkAccessibility(page);

  const list = "vendor;model;other names;end of support\nAcme;Infusor;Drip Two;06/2032";
  await page.getByRole("button", { name: "Import a list…" }).click();
  await dialog.getByLabel("CSV file or Excel workbook").setInputFiles(file("models.csv", list));
  await dialog.getByRole("row", { name: /End of support.*2031-12-31.*2032-06-30/ }).waitFor();
  await checkAccessibility(page);
  await dialog.getByRole("button", { name: "Import" }).click();
  await submit(page, "Close");
  const row = page.getByRole("row", { name: /Infusor.*2032-06-30.*Drip One, Drip Two/ });
  await row.getByRole("link").click();
  await page.getByText("1 of 4", { exact: true }).waitFor();
}

async function severalDevicesAreEditedButLifeSupportIsNotLowered({ page }) {
  const dialog = page.getByRole("dialog");
  await page.getByRole("button", { name: "Clear" }).click();
  await page.getByRole("combobox", { name: "Support" }).selectOption("Ended");
  await page.getByText("3 of 4", { exact: true }).waitFor();
  await page.getByRole("combobox", { name: "System" }).selectOption("Windows XP");
  await page.getByRole("button", { name: "Select all 2" }).click();
  await page.getByText("2 devices selected").waitFor();
  await page.getByRole("button", { name: "Edit…" }).click();
  await dialog.getByLabel("Criticality").fill("diagnostic");
  await dialog.getByLabel("Location").fill("Ward 7");
  await checkAccessibility(page);
  await dialog.getByRole("button", { name: "Save" }).click();
  await dialog.getByText("Saved for 1 of 2 devices").waitFor();
  await dialog.getByText("mon-1: It may be life support").waitFor();
  await submit(page, "Close");

  assert.match(await ward("device show mon-1"), /life-support/);
  const other = await ward("device show mon-2");
  for (const text of [/diagnostic/, /Ward 7/, /Cardiovista 50/]) assert.match(other, text);
}

async function aFeedIsRemoved({ page }) {
  await go(page, "Feeds");
  await page.getByRole("button", { name: "Remove… acme" }).click();
  await submit(page, "Remove");
  await page.getByRole("button", { name: "Follow… kev" }).waitFor();
  await waitFor("no advisory", async () => !/CVE-2024/.test(await ward("advisory list")));
  assert.deepEqual(page.problems, []);
}

support.run(
  filesAreUploadedAsAFeed,
  aSystemWithoutSupportHasTheExploitedWeaknessesOfItsFamily,
  warningsTakeOneLineUntilTheyAreOpened,
  allThatIsFilteredIsAssignedAndExported,
  anAssignmentThatWasNotSeenIsNotOverwritten,
  aQuestionIsAnsweredForOneOfItsModels,
  aStandingAnswerCoversALaterRecordUntilItIsWithdrawn,
  anAnswerForSeveralLeavesAnAcceptance,
  aQuestionAboutASystemHasTheFieldForItsAnswer,
  anImportOfModelsShowsWhatItReplaces,
  severalDevicesAreEditedButLifeSupportIsNotLowered,
  aFeedIsRemoved,
);
