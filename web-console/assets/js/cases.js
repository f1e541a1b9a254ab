// The list of cases, and the cases of a finding.

import { get } from "./api.js";
import { h, update } from "./dom.js";
import { dateTime, duration, number } from "./format.js";
import { badge, marked, note, simpleTable, withCode } from "./labels.js";

const EMPTY = "There is no case. Open one on a finding's page, or with `ward case open TITLE`.";
const SUMMARIES = "This session only reads, so it shows only summaries: no titles, steps or notes.";

/** @returns {Page<CasesData>} */
export function casesPage() {
  const element = h("div", { class: "stack cases" });
  const show = (/** @type {CasesData} */ data) => {
    const all = data.cases.toSorted((a, b) => Number(a.closed_ms > 0) - Number(b.closed_ms > 0));
    const rows = all.map((it) => {
      const times = Object.entries({ ...it.deadlines_ms, ...it.follow_ups_ms });
      const [next] = times.sort((a, b) => a[1] - b[1]);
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
