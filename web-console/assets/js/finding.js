// One finding: its evidence, what to do, its devices with their decisions, and its history.

import { get } from "./api.js";
import { assign, work } from "./assign.js";
import { openCase } from "./case-changes.js";
import { casesOf } from "./cases.js";
import { ASKED_FACTS, offeredActions, openDecision, waitingDecisions } from "./decisions.js";
import { h, onAction, update } from "./dom.js";
import { textField } from "./fields.js";
import { count, date, dateTime, number, plain, sentence } from "./format.js";
import { badge, card, deviceLink, marked, none, note, simpleTable, withCode } from "./labels.js";
import { changer, pageQuery, pager } from "./lists.js";
import {
  FINDING_STATES,
  PATCH_STATES,
  QUESTION,
  externalLink,
  findingTitle,
  isOfScanner,
  modelOf,
  rating,
  someDevices,
  stateOf,
  until,
  vulnerabilitiesOf,
  weakness,
} from "./ratings.js";
import { SELECTED_MAX, rowBox, showTicks } from "./selection.js";
import { foldedWarnings } from "./warnings.js";

/** Longer lists show so many vulnerabilities, and the rest on request. */
const VULNERABILITIES_SHOWN = 5;

/** The rules whose remedy is to connect a host that is not a device yet. */
const RULES_OF_HOSTS = ["not-enrolled", "wrong-segment"];

/** @typedef {Map<string, Occurrence>} Selected */

/**
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 * @returns {Page<FindingData>}
 */
export function findingPage(parameters, refresh) {
  const content = h("div", { class: "finding" });
  const announcement = h("p", { class: "unseen", role: "status" });
  const cases = h("div", { class: "notes" });
  const element = h("div", {}, cases, content, announcement);
  const change = changer("finding", parameters, refresh);
  /** As they were last shown. */
  /** @type {Selected} */
  const selected = new Map();
  /** @type {FindingData | undefined} */
  let shown;
  let isPrinting = false;
  /** The page does not wait for the cluster, which has the cases. */
  let casesRead = /** @type {Promise<void> | null} */ (null);
  const done = async (/** @type {string} */ message) => {
    selected.clear();
    await refresh();
    announcement.textContent = message;
  };
  const show = (/** @type {FindingData} */ data) => {
    shown = data;
    casesRead ??= casesOf(data.finding.number).then((links) => {
      update(cases, links);
      casesRead = null;
    });
    for (const it of data.devices.rows) {
      if (it.state === "resolved") selected.delete(it.device_id);
      if (selected.has(it.device_id)) selected.set(it.device_id, it);
    }
    update(content, ...sections(data, selected, parameters));
    showTicks(content, (id) => selected.has(id));
  };
  const decide = (/** @type {string} */ action, values = {}) =>
    shown && openDecision({ action, data: shown, selected: [...selected.values()], values }, done);
  content.addEventListener("submit", (event) => {
    event.preventDefault();
    if (event.target instanceof HTMLFormElement) {
      decide("declare", Object.fromEntries(new FormData(event.target)));
    }
  });
  onAction(element, {
    page: (offset) => change({ offset }),
    before: (before) => change({ before: before || null, offset: parameters.get("offset") }),
    select(id) {
      const device = shown?.devices.rows.find((it) => it.device_id === id);
      if (!selected.delete(id) && device && selected.size < SELECTED_MAX) selected.set(id, device);
      if (shown) show(shown);
    },
    decide: (action) => decide(action),
    assign: () => shown && assign([shown.finding.number], [shown.own_name], refresh),
    case: () => shown && openCase(shown.finding),
    repeat() {
      const waiting = shown && waitingDecisions.get(shown.finding.number);
      if (waiting) openDecision(waiting.draft, done);
    },
  });
  return {
    title: parameters.get("id") ?? "Finding",
    element,
    load: () => get("finding", pageQuery(parameters, isPrinting)),
    setPrinting: (value) => void (isPrinting = value),
    show,
  };
}

/**
 * @param {FindingData} data
 * @param {Selected} selected
 * @param {URLSearchParams} parameters
 */
function sections(data, selected, parameters) {
  return [
    heading(data),
    notes(data),
    h("div", { class: "stack" }, problem(data), remedy(data)),
    h("div", { class: "stack" }, evidence(data), scores(data), exploitedFamily(data)),
    devices(data, selected),
    steps(data, parameters),
  ];
}

/** @param {FindingData} data */
function heading(data) {
  const { finding } = data;
  /** @type {import("./dom.js").Child[]} */
  const parts = [stateOf(finding), `found ${date(finding.since_ms)}`];
  if (finding.advisory) parts.push(finding.title);
  const assigned = work(finding, data.status.now_ms);
  if (assigned.some(Boolean)) parts.push(["assigned: ", ...assigned]);
  const canAssign = data.buttons.decide && finding.state !== "resolved";
  const handOn = canAssign && h("button", { "data-action": "assign" }, "Assign…");
  const actions = offeredActions(data).filter(([action]) => action !== "declare");
  const buttons = actions.map(([action, label]) =>
    h("button", { "data-action": "decide", "data-value": action, "data-key": action }, `${label}…`),
  );
  const open = data.buttons.decide && h("button", { "data-action": "case" }, "Open a case…");
  const title = h("h1", {}, findingTitle(finding));
  return h(
    "header",
    { class: "heading" },
    h(
      "div",
      {},
      h("div", { class: "title" }, title, rating(finding)),
      h(
        "p",
        { class: "parts" },
        parts.map((part) => h("span", {}, part)),
      ),
    ),
    h("div", { class: "buttons" }, buttons, handOn, open),
  );
}

/** @param {FindingData} data */
function notes({ finding, warnings }) {
  const waiting = waitingDecisions.get(finding.number);
  const repeat = h("button", { "data-action": "repeat" }, "Repeat it…");
  const title = h("b", {}, "Your request needs a second operator. ");
  const all = [
    waiting && note("info", title, withCode(sentence(waiting.message)), " ", repeat),
    ...foldedWarnings(warnings),
  ];
  return h("div", { class: "notes" }, all);
}

/** @param {FindingData} data */
function problem({ finding }) {
  const elsewhere = "Attackers have used it elsewhere. That does not say that they did here.";
  const texts = [weakness(finding) || sentence(finding.why), finding.worst === "KEV" && elsewhere];
  const own = finding.advisory?.description;
  return card(
    "What is wrong",
    "",
    h("p", { class: "prose" }, texts.filter(Boolean).join(" ")),
    own && h("p", { class: "prose" }, "The advisory says: ", h("q", {}, own)),
  );
}

/** @param {FindingData} data */
function evidence({ finding: { why, advisory, rule }, devices: { rows } }) {
  const entries = [...new Set(rows.map((it) => it.entry).filter(Boolean))];
  const line = (/** @type {string} */ term, /** @type {import("./dom.js").Child} */ value) => [
    h("dt", {}, term),
    h("dd", {}, value),
  ];
  const quotes = entries.map((it) => h("q", { class: "advice" }, it));
  const source = advisory && [externalLink(advisory.id, advisory.url), `: ${advisory.title}`];
  const list = h(
    "dl",
    {},
    line("Why", plain(why)),
    quotes.length > 0 && line(rule === QUESTION ? "Entry in question" : "Deciding entry", quotes),
    source && line("Advisory", source),
    advisory?.publisher && line("Published by", advisory.publisher),
  );
  return card("Evidence", "", list);
}

/** @param {FindingData} data */
function remedy(data) {
  const { finding, buttons } = data;
  if (offeredActions(data).some(([action]) => action === "declare")) return answerForm(finding);

  const route = RULES_OF_HOSTS.includes(finding.rule)
    ? "“Connect a device” in Devices"
    : "“Add route” on the device's page";
  const contain = buttons.contain && "“Contain” on the device's page";

  /** Where this person finds the same in the console, by command. */
  const equivalents = new Map([
    ["ward device diagnose DEVICE", "`ward device diagnose DEVICE` (or read the device's page)"],
    ["ward device absence", buttons.edit && "“Plan absence” on the device's page"],
    ["ward route add", buttons.edit && route],
    ["ward device contain", contain],
    ["ward device contain --dry-run", contain],
  ]);
  const own = finding.remedy.replace(/`([^`]+)`/g, (code, name) => equivalents.get(name) || code);

  // The text of an advisory or a scanner has no commands of Ward.
  const text = finding.advisory || isOfScanner(finding) ? finding.remedy : withCode(own);
  return card("What to do", "", h("p", { class: "prose" }, text));
}

/** @param {Finding} finding */
function answerForm({ rule }) {
  const field = textField("value", ASKED_FACTS[rule] ?? "Answer", "", { required: true });
  const form = h("form", { class: "answer" }, field, h("button", { class: "primary" }, "Answer…"));
  return card("What to do", "", none("The device's label, its manual or its maker has it."), form);
}

/** @param {FindingData} data */
export function scores({ finding, has_kev: hasKev }) {
  const unlisted = hasKev ? "Not listed" : "Not known";
  const unrated = finding.advisory ? "Unrated" : "–";
  return vulnerabilities("Vulnerabilities", vulnerabilitiesOf(finding), unlisted, unrated);
}

/** @param {FindingData} data */
function exploitedFamily({ finding: { exploited_family: family } }) {
  if (!family) return null;
  const element = vulnerabilities(`Exploited in ${family.name}`, family.examples, "");
  const total = `CISA's catalog lists ${number(family.count)} for this family of systems. `;
  element?.append(none(`${total}It names no releases, so not each need apply to this one.`));
  return element;
}

/**
 * @param {string} title
 * @param {collector.FindingVulnerability[]} all
 * @param {string} unlisted Of one that is not known to be exploited.
 * @param {string} unrated Of one without a CVSS score. A scanner rates only its check.
 */
function vulnerabilities(title, all, unlisted, unrated = "Unrated") {
  const rows = all.map((it) => [
    [h("b", { class: "nowrap" }, it.id), h("small", { class: "advice" }, it.title || it.cwe)],
    it.known_exploited ? badge(["Yes", "stop", "bad"]) : unlisted,
    it.epss === null ? "–" : `${(100 * it.epss).toFixed(1)}\u202f%`,
    it.cvss === null ? unrated : h("span", { title: it.cvss_vector }, it.cvss.toFixed(1)),
  ]);
  if (rows.length === 0) return null;
  const headings = ["Vulnerability", "Exploited elsewhere", "Chance in 30 days (EPSS)", "CVSS"];
  const others = rows.splice(VULNERABILITIES_SHOWN);
  const summary = h("summary", {}, `${number(others.length)} more`);
  return card(
    title,
    "listed",
    simpleTable("The worst vulnerabilities", headings, rows),
    others.length > 0 && h("details", {}, summary, simpleTable("The others", headings, others)),
  );
}

/**
 * @param {FindingData} data
 * @param {Selected} selected
 */
function devices(data, selected) {
  const { rows } = data.devices;
  const canSelect = offeredActions(data).length > 0;
  const hasPatches = rows.some((it) => it.patch);
  const cells = rows.map((it) => {
    const { device_id: id, decision } = it;
    const input = canSelect && it.state !== "resolved" && rowBox(id, id);
    const isCritical = it.criticality === "life-support";
    const decided = decision && `${decision.owner}: ${decision.reason} (by ${decision.author})`;
    return [
      h("span", { class: "selectable" }, input, deviceLink(id)),
      [modelOf(it), !it.entry && detail(plain(it.why))],
      versions(it),
      [
        it.location,
        isCritical && [" ", h("small", {}, marked(["life-support", "heart", "plain"]))],
      ].flat(),
      [
        marked(FINDING_STATES[it.state]),
        !!decision?.until_ms && until(decision.until_ms),
        detail(decided),
      ],
      ...(hasPatches ? [patch(it)] : []),
    ];
  });
  const headings = [
    "Device",
    "What",
    "Version",
    "Location",
    "State",
    ...(hasPatches ? ["Patch"] : []),
  ];
  const table = simpleTable("Devices", headings, cells, (index) => rows[index]?.device_id);
  const text = [
    count(data.devices.matching, "device"),
    selected.size && `${selected.size} selected`,
  ];
  const summary = h("p", { class: "beside", role: "status" }, text.filter(Boolean).join(", "));
  return card("Devices", "listed wide", summary, table, pager(data.devices));
}

/**
 * The version that a resolved device has in place of the affected one, or "".
 * @param {Occurrence} device
 */
function installed({ state, current_version: current, version }) {
  return state === "resolved" && current !== version ? current : "";
}

/** @param {Occurrence} device */
function versions(device) {
  const { version, main_version: main, stated_version: stated } = device;
  const current = installed(device);
  if (!current) return version || "–";
  return [current, detail(`was ${(current === main ? stated : main) || version || "–"}`)];
}

/** @param {Occurrence} device */
export function patch(device) {
  const it = device.patch;
  if (!it) return null;
  if (device.state === "resolved") {
    return installed(device) ? ["Installed", detail(it.work_order)] : "–";
  }
  // The collector and the console learn of a new version one after the other.
  const { declared_version: declared, main_version: main } = device;
  if (declared && main && declared !== main) return "Checking the new version…";
  const state = [PATCH_STATES[it.state] ?? it.state, it.due].filter(Boolean).join(" for ");
  return [state, detail([it.work_order, it.note].filter(Boolean).join(": "))];
}

/** @param {string | null} text */
function detail(text) {
  return text && h("small", { class: "advice" }, text);
}

/**
 * @param {FindingData} data
 * @param {URLSearchParams} parameters
 */
function steps({ history, older, has_new_version: hasNewVersion }, parameters) {
  const items = history.map((it) =>
    h(
      "li",
      {},
      h("time", {}, dateTime(it.time_ms)),
      h("span", {}, plain(it.message)),
      h("small", {}, someDevices(it.device_ids, it.count)),
    ),
  );
  const button = (/** @type {string} */ label, /** @type {string | number} */ before) =>
    h("button", { "data-action": "before", "data-value": before, "data-key": label }, label);
  const buttons = [
    parameters.has("before") && button("Newest", ""),
    older && button("Older", older),
  ];
  const navigation = h("nav", { class: "pager", "aria-label": "Steps" }, buttons);
  const author =
    hasNewVersion && none("If a person recorded the new version, the device's History says who.");
  return card(
    "History",
    "events wide",
    h("ul", {}, items),
    author,
    buttons.some(Boolean) && navigation,
  );
}
