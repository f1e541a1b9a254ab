// Takes screenshots of the pages, and prints how long the first table and a search take.
//
//   WARD=PROGRAM WARD_HOME=DATA_DIR node screenshots.cjs FOLDER [--for-documents]
//
// With --for-documents it takes one of each page about devices, and measures nothing.
// WARD_ADVISORIES names a folder of advisories to add first.

const fs = require("node:fs");
const path = require("node:path");
const support = require("./support.cjs");

const [folder, isForDocuments] = process.argv.slice(2);

async function open(shared) {
  if (process.env.WARD_ADVISORIES) await support.ward("advisory add", process.env.WARD_ADVISORIES);
  const start = performance.now();
  shared.running = await support.startConsole("--no-browser");
  console.log(`the console starts in ${Math.round(performance.now() - start)} ms`);
  shared.page = await support.newPage(shared.browser);
  await shared.page.goto(shared.running.url);
  await shared.page.getByRole("heading", { name: /^Silent/ }).waitFor();
}

/** Prints each item of attention that can be seen without scrolling. */
async function printFirstScreen({ page }) {
  const texts = await page
    .locator(".group")
    .evaluateAll((groups) =>
      groups
        .filter((it) => it.getBoundingClientRect().bottom <= innerHeight)
        .map((it) => it.innerText),
    );
  for (const text of texts) console.log(`on the first screen: ${text.replace(/\s+/g, " ")}`);
}

async function takeScreenshots({ page, running }) {
  const take = async (name, hash, selector) => {
    await page.goto(`${running.origin}/${hash}`);
    await page.locator(selector).first().waitFor();
    await page.screenshot({ path: path.join(folder, `console-${name}.png`) });
    await support.checkAccessibility(page);
    if (isForDocuments) return;
    await page.screenshot({ path: path.join(folder, `${name}-whole.png`), fullPage: true });
    await page.emulateMedia({ colorScheme: "dark" });
    await page.getByRole("button", { name: "Light" }).waitFor();
    await page.screenshot({ path: path.join(folder, `${name}-dark.png`) });
    await page.emulateMedia({ colorScheme: "light" });
    await page.pdf({ path: path.join(folder, `${name}.pdf`), preferCSSPageSize: true });
  };
  fs.mkdirSync(folder, { recursive: true });
  await take("overview", "#/", ".attention");
  await take("devices", "#/devices", ".results tbody");
  const link = page.locator(".results a").first();
  await take("device", await link.getAttribute("href"), ".comparison table");
  if (isForDocuments) return;
  await take("findings", "#/findings", ".listed tbody");
  const finding = page.locator(".listed .finding-link").first();
  await take("finding", await finding.getAttribute("href"), ".finding dl");
  await take("system", "#/system", ".keys table");
  await take("advisories", "#/advisories", ".listed table, .listed .empty");
  await take("report", "#/report", ".conclusion");
}

function report(what, times) {
  const sorted = times.map(Math.round).sort((a, b) => a - b);
  console.log(`${what}: median ${sorted[sorted.length >> 1]} ms, at most ${sorted.at(-1)} ms`);
}

/** From loading the page, with nothing cached, until its rows are drawn. */
async function measureFirstTable({ page, running }) {
  await page.addInitScript(() => {
    window.firstTable = new Promise((resolve) => {
      const drawn = () => requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
      const observer = new MutationObserver(() => document.querySelector("tbody") && drawn());
      observer.observe(document, { childList: true, subtree: true });
    });
  });
  await page.goto(`${running.origin}/#/devices`);
  const times = [];
  while (times.length < 9) {
    await page.reload();
    times.push(await page.evaluate(() => window.firstTable));
  }
  report(`first table of ${await page.locator(".summary").innerText()} rows`, times);
}

/** From the key until the rows are drawn. */
async function measureSearch({ page }) {
  const measure = (text) =>
    new Promise((resolve) => {
      const [start, field] = [performance.now(), document.getElementById("search")];
      const observer = new MutationObserver(() => {
        observer.disconnect();
        requestAnimationFrame(() => setTimeout(() => resolve(performance.now() - start)));
      });
      observer.observe(document.querySelector(".summary"), { characterData: true, subtree: true });
      field.value = text;
      field.dispatchEvent(new Event("input"));
    });
  const times = [];
  // Each changes the number of rows, which is what is waited for.
  for (const text of [
    "ct-2",
    "hl7",
    "no such device",
    "e",
    "ct-2",
    "dicom",
    "zzz",
    "active",
    "zzz",
  ]) {
    times.push(await page.evaluate(measure, text));
  }
  report("search", times);
}

function reportMemory({ running }) {
  const status = fs.readFileSync(`/proc/${running.child.pid}/status`, "utf8");
  console.log(`the console's memory: at most ${/VmHWM:\s*(\d+)/.exec(status)[1] >> 10} MiB`);
}

const measurements = isForDocuments ? [] : [measureFirstTable, measureSearch, reportMemory];
support.run(open, printFirstScreen, takeScreenshots, ...measurements);
