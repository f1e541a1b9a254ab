// The advisories that the collector has read, those that concern devices first.

import { get } from "./api.js";
import { h, onAction, update } from "./dom.js";
import { date, number } from "./format.js";
import { badge, simpleTable } from "./labels.js";
import { changer, filter, onFilter, pageQuery, pager, searchField } from "./lists.js";
import { QUESTION, externalLink } from "./ratings.js";
import { foldedWarnings } from "./warnings.js";

/** @type {[string, string][]} */
const SHOWN = [
  ["", "All"],
  ["concerning", "Those that concern devices"],
];

/**
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 * @returns {Page<AdvisoriesData>}
 */
export function advisoriesPage(parameters, refresh) {
  const search = searchField(parameters, "advisories", "id, title, publisher, or a whole CVE");
  const summary = h("p", { class: "summary", role: "status" });
  const filters = h("div", { class: "filters" }, filter(parameters, "show", "Show", SHOWN));
  const [notes, results] = [h("div", { class: "notes" }), h("div", { class: "card listed" })];
  const toolbar = h("div", { class: "toolbar" }, h("h1", {}, "Advisories"), summary, search);
  const element = h("div", {}, toolbar, filters, notes, results);
  const change = changer("advisories", parameters, refresh);
  let isPrinting = false;
  onFilter(search, filters, change);
  onAction(element, { page: (offset) => change({ offset }) });
  return {
    title: "Advisories",
    element,
    load: () => get("advisories", pageQuery(parameters, isPrinting)),
    setPrinting: (value) => void (isPrinting = value),
    show(data) {
      update(summary, `${number(data.matching)} listed`);
      update(filters, filter(parameters, "show", "Show", SHOWN));
      update(notes, foldedWarnings(data.warnings));
      update(results, table(data), pager(data));
    },
  };
}

/** @param {AdvisoriesData} data */
function table({ rows, has_findings: hasFindings }) {
  const link = h("a", { href: "#/feeds" }, "Add a feed");
  const empty = ["No advisory is listed. ", link, ", type less, or show all."];
  if (rows.length === 0) return h("p", { class: "empty" }, empty);
  const cells = rows.map((it) => [
    h("b", { class: "nowrap" }, externalLink(it.id, it.url)),
    [it.title, it.withdrawn && badge(["Withdrawn", "dash", "plain"])],
    [
      it.cvss?.toFixed(1) ?? "Unrated",
      it.known_exploited && [" ", badge(["Exploited elsewhere", "stop", "bad"])],
    ].flat(),
    h("span", { class: "nowrap" }, it.updated_ms ? date(it.updated_ms) : "–"),
    it.findings.matching > 0 ? concerned(it.id, it.findings) : hasFindings ? "None" : "Not known",
  ]);
  const headings = ["Advisory", "Title", "CVSS", "Revised", "Your devices"];
  const keys = rows.map((row) => `${row.id}@${row.namespace}`);
  return simpleTable("Advisories", headings, cells, (index) => keys[index]);
}

/**
 * @param {string} id
 * @param {Rows<Finding>} findings
 */
function concerned(id, { rows, matching }) {
  const link = (/** @type {string} */ href, /** @type {string} */ text) =>
    h("a", { class: "advice nowrap", href }, text);
  const links = rows.map((it) => {
    const open = `${number(it.open_devices)} ${it.rule === QUESTION ? "in question" : "affected"}`;
    const accepted = `${number(it.accepted_devices)} accepted`;
    const parts = [it.open_devices && open, it.accepted_devices && accepted].filter(Boolean);
    return link(`#/finding?id=F-${it.number}`, `F-${it.number}: ${parts.join(", ")}`);
  });
  const all = `#/findings?${new URLSearchParams({ search: id })}`;
  return [...links, matching > rows.length && link(all, `Show all ${number(matching)}`)];
}
