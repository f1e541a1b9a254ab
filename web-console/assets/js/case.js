// One case: its steps, team, devices and timeline.

import { ApiError, get } from "./api.js";
import { containCase, openingWarnings, record } from "./case-changes.js";
import { closeCase, releaseCase } from "./case-endings.js";
import { caseState, due } from "./cases.js";
import { h, onAction, update } from "./dom.js";
import { count, dateTime, sentence } from "./format.js";
import { badge, card, deviceLink, entries, marked, none, note, withCode } from "./labels.js";
import { findingLink } from "./ratings.js";
import { folded } from "./warnings.js";

/** @type {Record<CaseState | "outdated", import("./labels.js").Label>} */
const STATES = {
  failed: ["Failed", "cross", "bad"],
  open: ["Open", "pause", "warn"],
  unknown: ["Unknown", "question", "warn"],
  skipped: ["Skipped", "dash", "plain"],
  done: ["Done", "check", "plain"],
  passed: ["Passed", "check", "good"],
  outdated: ["Not current", "question", "warn"],
};

const WARNINGS_SHOWN = 3;

/** Those that stay open when the case is closed. */
const LATER = { notify: "Deadlines", "follow-up": "Follow-ups" };
const PHASES = { contain: "Contain", eradicate: "Eradicate", recover: "Recover", review: "Review" };

/**
 * @param {string} id
 * @param {() => Promise<void>} refresh
 * @returns {Page<CaseData>}
 */
export function casePage(id, refresh) {
  const [head, body] = [h("div", { class: "stack" }), h("div", { class: "finding" })];
  const result = h("div", { class: "notes", role: "status" }, warnings(openingWarnings.splice(0)));
  const history = h("div");
  const element = h("div", { class: "stack cases" }, head, result, body, history);
  /** @type {CaseData | undefined} */
  let shown;
  let reads = 0;
  // It reads the audit logs of all nodes, so it is not polled.
  async function readTimeline() {
    const read = (reads += 1);
    const again = button("Read again", "timeline");
    update(history, card("Timeline", "events", again, none("Reading…")));
    const failed = (/** @type {unknown} */ error) => warnings([ApiError.from(error).message]);
    const content = await get("timeline", { id }).then(timeline, failed);
    if (read === reads) update(history, card("Timeline", "events", again, ...content));
  }
  // The dialog does not wait for the checks, which take long without the collector.
  const done = async () => void Promise.all([refresh(), readTimeline()]);
  const saved = (/** @type {{warnings: string[]}} */ answer) => {
    result.append(...warnings(answer.warnings.filter((it) => !shown?.warnings.includes(it))));
    return done();
  };
  const change = (/** @type {string} */ action, /** @type {string} */ field) => {
    return (/** @type {string} */ step) => {
      const about = shown?.steps.find((it) => it.id === step)?.text;
      const title = `${action === "done" ? "Answer" : "Skip"} ${step}`;
      record(id, { title, about, field, change: { action, step } }, saved);
    };
  };
  onAction(element, {
    timeline: readTimeline,
    answer: change("done", "answer"),
    skip: change("skip", "reason"),
    note: () => record(id, { title: "Note", field: "text", change: { action: "note" } }, done),
    take: (role) =>
      record(id, { title: `Take the role ${role}`, change: { action: "take", role } }, saved),
    contain: () => containCase(id, (notes) => (result.replaceChildren(...notes), done())),
    release: () => shown && releaseCase(shown, () => (result.replaceChildren(), done())),
    close: () => shown && closeCase(shown, () => (result.replaceChildren(), done())),
  });
  const show = (/** @type {CaseData} */ data, isLive = true) => {
    if (!shown) readTimeline();
    shown = data;
    const isCurrent = isLive && !data.status.stale && !data.status.cluster_outage;
    const phases = entries({ ...PHASES, ...LATER }).map(([phase, title]) => {
      const steps = data.steps.filter((it) => it.phase === phase);
      const items = steps.map((it) => step(data, it, isCurrent || data.closed_ms > 0));
      return items.length > 0 && card(title, "events", h("ul", {}, items));
    });
    update(head, heading(data), caseWarnings(data.warnings));
    update(body, h("div", { class: "stack" }, phases), h("div", { class: "stack" }, about(data)));
  };
  const setOutdated = () => shown && show(shown, false);
  return { title: `Case ${id}`, element, load: () => get("case", { id }), show, setOutdated };
}

/**
 * One for each device would push the steps off the screen.
 * @param {string[]} all
 */
function caseWarnings(all) {
  if (all.length <= WARNINGS_SHOWN) return warnings(all);
  return [folded("warn", count(all.length, "warning"), all[0], warnings(all))];
}

/** @param {string[]} all */
function warnings(all) {
  return all.map((it) => note("warn", withCode(sentence(it))));
}

/**
 * @param {string} label
 * @param {string} action
 */
function button(label, action, value = "") {
  const attributes = { "data-action": action, "data-value": value, "data-key": action };
  return h("button", { ...attributes, "aria-label": `${label} ${value}`.trim() }, label);
}

/** @param {CaseData} data */
function heading(data) {
  const checkedMs = data.closed_ms || data.now_ms;
  const times = entries({
    opened: data.opened_ms,
    "aware since": data.aware_ms,
    checked: checkedMs,
  });
  const parts = times.map(([label, ms]) => h("span", {}, `${label} ${dateTime(ms)}`));
  const title = h("h1", {}, `Case ${data.id}: ${data.title}`);
  const left = [
    h("div", { class: "title" }, title, caseState(data)),
    h("p", { class: "parts" }, parts),
  ];
  const { buttons, closed_ms: closedMs } = data;
  const changes = !closedMs && [
    buttons.contain && button("Contain…", "contain"),
    buttons.release && button("Release…", "release"),
    buttons.decide && button("Close…", "close"),
  ];
  const right = h("div", { class: "buttons" }, buttons.decide && button("Note…", "note"), changes);
  return h("header", { class: "heading" }, h("div", {}, left), right);
}

/**
 * @param {CaseData} data
 * @param {CaseStep} it
 * @param {boolean} isCurrent
 */
function step(data, it, isCurrent) {
  const shown = (/** @type {CaseState} */ state) =>
    STATES[state === "passed" && !isCurrent ? "outdated" : state];
  const isLeft = ["failed", "open", "unknown"].includes(it.state);
  const canChange = isLeft && data.buttons.decide && (!data.closed_ms || it.phase in LATER);
  const rows = it.devices.map(({ device, state, detail }) =>
    h("p", {}, marked(shown(state)), " ", deviceLink(device), ` ${detail}`),
  );
  const all = Object.keys(data.devices).length;
  const summary = rows.length < all ? `The worst ${rows.length} of ${all} devices` : "Each device";
  const text = [
    h("p", {}, withCode(it.text), " ", h("small", {}, `${it.role} · ${it.id}`)),
    h("p", { class: "aside" }, it.detail),
    isLeft && it.due_ms !== null && due(it.due_ms, data.status.now_ms),
    rows.length > 0 && h("details", {}, h("summary", {}, summary), rows),
  ];
  const buttons = [
    !it.is_check && button("Answer…", "answer", it.id),
    button("Skip…", "skip", it.id),
  ];
  return h(
    "li",
    { "data-key": it.id },
    badge(shown(it.state)),
    h("div", {}, text),
    canChange && buttons,
  );
}

/** @param {CaseData} data */
function about({ team, roles, findings, devices, buttons, closed_ms: closedMs }) {
  const names = new Set(["lead", ...team.map((it) => it.name), ...Object.keys(roles)]);
  const items = [...names].map((name) => {
    const role = team.find((it) => it.name === name);
    const people = role?.people.map((it) => h("p", {}, `${it.name} `, h("b", {}, it.phone)));
    const holder = Object.hasOwn(roles, name) ? roles[name] : "not taken";
    const text = [h("p", {}, h("b", {}, name), `: ${holder}`), h("small", {}, role?.duty)];
    const take = buttons.decide && !closedMs && button("Take…", "take", name);
    return h("li", {}, h("div", {}, text, people), take);
  });
  const links = Object.keys(devices).map(deviceLink);
  const all = h("p", { class: "foot links" }, links);
  const found = findings.map((it) => h("p", { class: "foot" }, findingLink(it)));
  return [
    card("Team", "events", h("ul", {}, items), !team.length && none("No plan names whom to call.")),
    card("Devices", "", links.length ? all : none("None.")),
    card("Findings", "", found.length ? found : none("None.")),
  ];
}

/** @param {TimelineData} data */
function timeline({ lines, omitted, gaps, times, read_ms: readMs }) {
  const items = lines.toReversed().map(({ time_ms: ms, source, who, device, text }) => {
    const time = `${dateTime(ms)}:${String(new Date(ms).getSeconds()).padStart(2, "0")}`;
    const what = h("div", {}, device && `${device}: `, text);
    return h("li", {}, h("time", {}, time), what, h("small", {}, who || source));
  });
  const older = omitted ? ` \`ward case report\` has ${count(omitted, "older line")}.` : "";
  return [
    h("p", { class: "foot" }, withCode(`As of ${dateTime(readMs)}, the latest first.${older}`)),
    none(times.map(([label, value]) => `Time ${label}: ${value}.`).join(" ")),
    ...warnings(gaps),
    h("ul", {}, items),
  ];
}
