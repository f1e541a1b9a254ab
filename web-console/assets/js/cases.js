// The list of cases, and the cases of a finding.

import { ApiError, get } from "./api.js";
import { h, update } from "./dom.js";
import { dateTime, duration, number } from "./format.js";
import { badge, icon, marked, note, simpleTable, withCode } from "./labels.js";
import { RestrictedRead } from "./restricted.js";

const EMPTY = "There is no case. Open one on a finding's page, or with `ward case open TITLE`.";
const SUMMARIES = "This session only reads, so it shows only summaries: no titles, steps or notes.";

/** The overview reads the cases again after this time, since each read is audited. */
const OVERVIEW_AGE_MS = 300_000;
const OVERVIEW_ROWS_MAX = 3;

/** @returns {Page<CasesData>} */
export function casesPage() {
  const element = h("div", { class: "stack cases" });
  const show = (/** @type {CasesData} */ data) => {
    const all = data.cases.toSorted((a, b) => Number(a.closed_ms > 0) - Number(b.closed_ms > 0));
    const rows = all.map((it) => {
      const next = nextDeadline(it);
      return [
        data.is_summary ? it.id : caseLink(it),
        caseState(it),
        it.has_lead ? "Taken" : it.closed_ms ? "–" : badge(["Nobody", "alert", "warn"]),
        number(it.device_count),
        next ? [`${next[0]} `, due(next[1], data.status.now_ms)] : "–",
      ];
    });
    const headings = ["Case", "State", "Lead", "Devices", "Next deadline"];
    const table = simpleTable("Cases", headings, rows, (index) => all[index]?.id);
    const list = rows.length ? table : h("p", { class: "empty" }, withCode(EMPTY));
    const notice = data.is_summary && note("info", SUMMARIES);
    update(element, h("h1", {}, "Cases"), notice, h("div", { class: "card listed" }, list));
  };
  return { title: "Cases", element, load: () => get("cases"), show };
}

/** The cases that are open, or have a deadline or follow-up left, for the overview. */
export class OpenCases {
  /** @type {RestrictedRead<CasesData>} */
  #read = new RestrictedRead("cases", OVERVIEW_AGE_MS);
  /** @type {CasesData | ApiError | undefined} */
  #answer;

  /** Reads them if that is due, and returns whether there is a new answer. */
  async poll() {
    const before = this.#answer;
    // If the session has ended, the page's own request says so.
    this.#answer = await this.#read.get().catch(() => before);
    return this.#answer !== before;
  }

  /**
   * A group of "Needs attention" with the nearest deadlines, unless no case has work left.
   * @param {number} nowMs
   */
  group(nowMs) {
    const answer = this.#answer;
    if (!answer) return null;
    if (answer instanceof ApiError) return casesGroup("warn", "Not known whether cases are open");

    const open = answer.cases.filter((it) => !it.closed_ms || nextDeadline(it));
    if (open.length === 0) return null;

    const dueMs = (/** @type {CaseSummary} */ it) => nextDeadline(it)?.[1] ?? Number.MAX_VALUE;
    const nearest = open.toSorted((a, b) => dueMs(a) - dueMs(b)).slice(0, OVERVIEW_ROWS_MAX);
    const lines = nearest.map((it) => {
      const next = nextDeadline(it);
      const deadline = next && [` ${next[0]} `, due(next[1], nowMs)];
      return h("li", {}, h("p", {}, caseLink(it, answer.is_summary), " ", caseState(it), deadline));
    });

    const isUrgent = open.some((it) => !it.is_drill && (!it.closed_ms || dueMs(it) < nowMs));
    const title = `Cases with work left: ${number(open.length)}`;
    return casesGroup(isUrgent ? "bad" : "warn", title, h("ul", {}, lines));
  }
}

/**
 * @param {string} tone
 * @param {string} title
 * @param {HTMLElement} [list]
 */
function casesGroup(tone, title, list) {
  const link = h("a", { href: "#/cases" }, "Show the list");
  const header = h("header", {}, h("h3", {}, icon("alert"), title), link);
  return h("div", { class: `group ${tone}`, "data-key": "cases" }, header, list);
}

/** @param {CaseSummary} summary */
function nextDeadline(summary) {
  const times = Object.entries({ ...summary.deadlines_ms, ...summary.follow_ups_ms });
  return times.sort((a, b) => a[1] - b[1])[0];
}

/**
 * Links to the open cases of a finding.
 * @param {number} finding
 */
export async function casesOf(finding) {
  /** @type {CasesData | null} */
  const data = await get("cases").catch(() => null);
  if (!data) return [note("warn", "Whether it has a case is not known.")];
  return data.cases
    .filter((it) => !it.closed_ms && it.findings.some((other) => other.number === finding))
    .map((it) => note("info", caseLink(it, data.is_summary), " ", ...caseState(it)));
}

/** @param {CaseHead} head */
function caseLink({ id, title }, isSummary = false) {
  const href = isSummary ? "#/cases" : `#/case?${new URLSearchParams({ id })}`;
  return h("a", { class: "finding-link", href }, `Case ${id}`, title && `: ${title}`);
}

/** @param {CaseHead} head */
export function caseState({ closed_ms: closedMs, is_drill: isDrill }) {
  const state = closedMs ? marked(["Closed", "dash", "plain"]) : badge(["Open", "alert", "warn"]);
  return [state, " ", isDrill && badge(["Drill", "info", "info"])];
}

/**
 * @param {number} dueMs
 * @param {number} nowMs
 */
export function due(dueMs, nowMs) {
  if (dueMs < nowMs) return badge([`Overdue by ${duration(nowMs - dueMs)}`, "alert", "bad"]);
  return h("small", {}, `due in ${duration(dueMs - nowMs)}, ${dateTime(dueMs)}`);
}
