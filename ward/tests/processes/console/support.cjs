// What the scripts share: the tool, the console, the browser. WARD names the program, and WARD_HOME
// the data directory of a running `ward up`.

const assert = require("node:assert/strict");
const { execFile, execFileSync, spawn } = require("node:child_process");
const { once } = require("node:events");
const fs = require("node:fs");
const http = require("node:http");
const path = require("node:path");
const readline = require("node:readline");
const { setTimeout: pause } = require("node:timers/promises");
const { promisify } = require("node:util");
const { chromium } = require("playwright-core");

const { WARD, WARD_HOME, FREE_ADDRESSES = "" } = process.env;

/** Long enough for a loaded machine; a condition that holds ends the wait at once. */
const WAIT_MS_MAX = 60_000;
const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 1_000;

const children = [];
const addresses = FREE_ADDRESSES.split(" ");

/** A reserved loopback address. */
function freeAddress() {
  const address = addresses.pop();
  return { address, host: address.split(":")[0], port: Number(address.split(":")[1]) };
}

/** Runs the tool with the words of `line` and further arguments; returns its output. */
async function ward(line, ...more) {
  const options = { maxBuffer: 1 << 28, timeout: WAIT_MS_MAX };
  return (await promisify(execFile)(WARD, [...line.split(" "), ...more], options)).stdout;
}

async function wardJson(line, ...more) {
  return JSON.parse(await ward(`--output json ${line}`, ...more));
}

/** Enrols an operator, and returns the folder of the identity. */
async function operator(id, role) {
  const token = await wardJson(`token create --role operator --id ${id} --as ${role}`);
  const folder = path.join(WARD_HOME, id);
  const from = `--endpoint ${token.endpoint} --ca-sha256 ${token.ca_sha256} --token ${token.token}`;
  await ward(`enroll ${from} --out`, folder);
  return folder;
}

async function auditRecords() {
  const lines = await ward("--output json audit tail --lines 10000");
  return lines
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
}

/** Starts the tool. It is ended with the script. */
function start(...options) {
  const child = spawn(WARD, options);
  children.push(child);
  return child;
}

/** Starts `ward console`. `nextUrl` waits for the next address that it prints. */
async function startConsole(...options) {
  const child = start("console", ...options);
  const running = { child, log: "", exit: once(child, "close") };
  child.stderr.on("data", (data) => (running.log += data));
  const lines = readline.createInterface(child.stdout)[Symbol.asyncIterator]();
  running.nextUrl = async () => (await lines.next()).value;
  running.url = await running.nextUrl();
  if (!running.url) throw new Error(`exit ${(await running.exit)[0]}: ${running.log}`);
  running.origin = new URL(running.url).origin;
  return running;
}

/** Waits until `condition` returns something. As in testkit, a slow poll lengthens the pause. */
async function waitFor(what, condition) {
  const start = performance.now();

  while (performance.now() - start < WAIT_MS_MAX) {
    const polled = performance.now();
    const value = await condition();
    if (value) return value;

    const pauseMs = 4 * (performance.now() - polled);
    await pause(Math.min(Math.max(pauseMs, PAUSE_MS_MIN), PAUSE_MS_MAX));
  }
  throw new Error(`waited in vain for ${what}`);
}

/** A page in a browser profile of its own. `problems` has its errors and policy violations. */
async function newPage(browser, options = {}) {
  const context = await browser.newContext({ viewport: { width: 1366, height: 768 }, ...options });
  context.setDefaultTimeout(WAIT_MS_MAX);
  const page = await context.newPage();
  page.problems = [];
  page.on("pageerror", (error) => page.problems.push(error.message));
  page.on("console", (message) => {
    if (/Security Policy|Trusted/.test(message.text())) page.problems.push(message.text());
  });
  return page;
}

/** A page that also visits the login provider, whose own pages name a font on the internet. */
async function newLoginPage(browser) {
  const page = await newPage(browser, { ignoreHTTPSErrors: true });
  await page.route(
    (it) => it.hostname !== "127.0.0.1",
    (route) => route.abort(),
  );
  return page;
}

/** The status of a request that the page makes with its session. */
function statusOf(page, path, body) {
  return page.evaluate(
    async ([path, body]) => {
      const headers = { "X-Ward-Key": localStorage.getItem("ward-key") ?? "" };
      return (await fetch(`/api/${path}`, { method: body ? "POST" : "GET", headers, body })).status;
    },
    [path, JSON.stringify(body)],
  );
}

/** Fails if axe-core finds anything, or the page is wider than its window. */
async function checkAccessibility(page) {
  if (!(await page.evaluate(() => "axe" in window)))
    await page.evaluate(require("axe-core").source);
  const { violations } = await page.evaluate(() =>
    window.axe.run({ resultTypes: ["violations"], preload: false }),
  );
  const found = violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}`));
  assert.deepEqual(found, []);
  assert(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
}

/** The headers with which a page's session makes requests. */
async function credentialsOf(page) {
  const cookies = await page.context().cookies();
  return {
    cookie: cookies.map(({ name, value }) => `${name}=${value}`).join("; "),
    "x-ward-key": await page.evaluate(() => localStorage.getItem("ward-key")),
    origin: new URL(page.url()).origin,
  };
}

/** A request without a browser; a POST if it has a body. Undefined headers are left out. */
async function request(url, headers, body) {
  const given = Object.entries(headers).filter(([, value]) => value !== undefined);
  const options = {
    method: body ? "POST" : "GET",
    headers: Object.fromEntries(given),
    agent: false,
  };
  const [response] = await once(http.request(url, options).end(JSON.stringify(body)), "response");
  const text = Buffer.concat(await response.toArray()).toString();
  return { status: response.statusCode, headers: response.headers, text };
}

/** Runs the steps in order with a browser, then ends all that was started. */
async function run(...steps) {
  // The shell has no windows of its own, and takes half the CPU time.
  const find = "command -v chromium-headless-shell || command -v chromium";
  const executablePath = execFileSync("sh", ["-c", find]).toString().trim();
  const browser = await chromium.launch({ executablePath });
  const shared = { browser };
  let step;
  try {
    for (step of steps) await step(shared);
  } catch (error) {
    console.error(`${step.name} failed:`, error);
    for (const page of browser.contexts().flatMap((context) => context.pages())) {
      const text = await page.innerText("body", { timeout: 2000 }).catch(() => "");
      console.error(`--- ${page.url()} ${page.problems ?? ""}\n${text}`);
    }
    process.exitCode = 1;
  }
  for (const child of children) child.kill();
  await browser.close();
  process.exit();
}

/** The process id of a process of `ward up`. */
function pidOf(name) {
  return Number(fs.readFileSync(path.join(WARD_HOME, "run", `${name}.pid`), "utf8"));
}

module.exports = {
  WARD_HOME,
  auditRecords,
  checkAccessibility,
  credentialsOf,
  freeAddress,
  newLoginPage,
  newPage,
  operator,
  pidOf,
  request,
  run,
  start,
  startConsole,
  statusOf,
  waitFor,
  ward,
  wardJson,
};
