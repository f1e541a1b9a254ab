// The list of findings, the worst first, with reminders of acceptances that end.

import { get } from "./api.js";
import { decideSeveralButton } from "./decide-several.js";
import { h, onAction, update } from "./dom.js";
import { count, date, dateTime, number, sentence } from "./format.js";
import { marked, note, simpleTable, withCode } from "./labels.js";
import { changer, filter, onFilter, pageQuery, pager, searchField } from "./lists.js";
import { RATINGS, findingLink, rating, stateOf, until } from "./ratings.js";

/** @type {[string, string][]} */
const STATE_FILTERS = [
  ["", "Open or accepted"],
  ["open", "Open"],
  ["accepted", "Accepted"],
  ["ending", "Acceptance ends soon"],
  ["not_affected", "Not affected"],
  ["resolved", "Resolved"],
  ["all", "All"],
];

/**
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 * @returns {Page<FindingsData>}
 */
export function findingsPage(parameters, refresh) {
  const search = searchField(parameters, "findings", "F-31, CVE, advisory, product");
  const summary = h("p", { class: "summary", role: "status" });
  const [filters, notes] = [h("div", { class: "filters" }), h("div", { class: "notes" })];
  const results = h("div", { class: "card listed" });
  const toolbar = h("div", { class: "toolbar" }, h("h1", {}, "Findings"), summary, search);
  toolbar.append(decideSeveralButton(parameters, refresh));
  const element = h("div", {}, toolbar, filters, notes, results);
  const change = changer("findings", parameters, refresh);
  let isPrinting = false;
  onFilter(search, filters, change);
  onAction(element, { page: (offset) => change({ offset }) });
  return {
    title: "Findings",
    element,
    load: () => get("findings", pageQuery(parameters, isPrinting)),
    setPrinting: (value) => void (isPrinting = value),
    show(data) {
      /** @type {[string, string][]} */
      const rules = data.rules.map((it) => [it, it]);
      update(summary, data.totals && count(data.matching, "finding"));
      update(
        filters,
        filter(parameters, "state", "State", STATE_FILTERS),
        filter(parameters, "rule", "Rule", [["", "All"], ...rules]),
        data.totals && openCounts(data.totals),
      );
      update(notes, warnings(data), reminders(data.ending), coverage(data.totals), sources(data));
      update(results, table(data), pager(data));
    },
  };
}

/** @param {collector.FindingTotals} totals */
function openCounts({ open_findings: open }) {
  const counts = Object.entries(RATINGS).flatMap(([worst, [label, shape, tone]]) => {
    const value = open[worst];
    const text = worst === "ask" ? count(value ?? 0, "question") : `${value} ${label}`;
    return value ? [marked([text.toLowerCase(), shape, tone])] : [];
  });
  return counts.length > 0 && h("p", { class: "counts" }, "Open:", counts);
}

/** @param {FindingsData} data */
function warnings({ failure, read_ms: readMs, warnings: all }) {
  const asOf = readMs ? `Out of date: these findings are as of ${dateTime(readMs)}. ` : "";
  const texts = [...(failure ? [asOf + sentence(failure)] : []), ...all.map(sentence)];
  return texts.map((text) => note("warn", withCode(text)));
}

/** @param {Rows<Finding>} ending */
function reminders({ rows, matching }) {
  const lines = rows.map((it) => {
    const text = ` is accepted until ${date(it.accepted_until_ms)}, and then opens again.`;
    return h("span", { class: "advice" }, findingLink(it), text);
  });
  const all = h("a", { href: "#/findings?state=ending" }, `Show all ${number(matching)}`);
  const title = h("b", {}, "Acceptances that end soon");
  return matching > 0 && note("info", title, lines, matching > rows.length && all);
}

/** @param {collector.FindingTotals | null} totals */
function coverage(totals) {
  if (totals?.advisories === 0) {
    const link = h("a", { href: "#/advisories" }, "add a feed");
    return h("p", { class: "aside" }, "No advisories are matched yet: ", link);
  }
  if (!totals?.unmatched_devices) return null;
  const devices = `${number(totals.unmatched_devices)} of ${count(totals.devices, "device")}`;
  const link = h("a", { href: "#/devices?attention=unnamed" }, devices);
  return h("p", { class: "aside" }, "Advisories can be missed where no model is named: ", link);
}

/** @param {FindingsData} data */
function sources({ totals }) {
  const stale = (totals?.stale_sources ?? []).map((text) => note("warn", withCode(text)));
  const missing = totals?.missing_sources ?? [];
  return [...stale, ...missing.map((text) => h("p", { class: "aside" }, withCode(text)))];
}

/** @param {FindingsData} data */
function table({ rows, totals, rules }) {
  if (!totals) return h("p", { class: "empty" }, "Not known without the collector.");
  if (rows.length === 0) {
    return h("p", { class: "empty" }, rules.length ? "No finding matches." : "None was found.");
  }
  const cells = rows.map((it) => [
    rating(it),
    [findingLink(it), it.advisory && h("small", { class: "advice" }, it.advisory.title)],
    devices(it),
    it.why,
    h("span", { class: "nowrap" }, date(it.since_ms)),
    stateOf(it),
  ]);
  const headings = ["Worst", "Finding", "Devices", "Why", "Since", "State"];
  return simpleTable("Findings", headings, cells, (index) => rows[index]?.number);
}

/** @param {Finding} it */
function devices(it) {
  const [open, accepted] = [it.open_devices, it.accepted_devices];
  const critical = it.open_life_support_devices;
  const line = (/** @type {import("./dom.js").Child[]} */ ...text) =>
    h("small", { class: "advice nowrap" }, ...text);
  return [
    h("b", {}, open + accepted > 0 ? number(open || accepted) : "–"),
    critical > 0 && line(marked([`${number(critical)} life-support`, "heart", "plain"])),
    open > 0 &&
      accepted > 0 &&
      line(`and ${number(accepted)} accepted`, until(it.accepted_until_ms)),
  ];
}
