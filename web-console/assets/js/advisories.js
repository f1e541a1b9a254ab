// The advisories that the collector has read, those that concern devices first; and its feeds.

import { get } from "./api.js";
import { h, onAction, update } from "./dom.js";
import { count, date, number, sentence } from "./format.js";
import { age, badge, card, marked, none, simpleTable } from "./labels.js";
import { changer, filter, onFilter, pageQuery, pager, searchField } from "./lists.js";
import { QUESTION, externalLink } from "./ratings.js";
import { warningNotes } from "./warnings.js";

const CISA_FEEDS = [
  "https://www.cisa.gov/sites/default/files/csaf/provider-metadata.json",
  "https://www.cisa.gov/sites/default/files/feeds/known_exploited_vulnerabilities.json",
];

/** @type {[string, string][]} */
const SHOWN = [
  ["", "All"],
  ["concerning", "Those that concern devices"],
];

/** @type {Record<string, string>} */
const FEED_KINDS = { copy: "Copy of", folder: "Follows the folder", address: "Follows" };

/**
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 * @returns {Page<AdvisoriesData>}
 */
export function advisoriesPage(parameters, refresh) {
  const search = searchField(parameters, "advisories", "id, title, publisher, or a whole CVE");
  const summary = h("p", { class: "summary", role: "status" });
  const filters = h("div", { class: "filters" }, filter(parameters, "show", "Show", SHOWN));
  const [notes, lists] = [h("div", { class: "notes" }), h("div", { class: "stack" })];
  const toolbar = h("div", { class: "toolbar" }, h("h1", {}, "Advisories"), summary, search);
  const element = h("div", {}, toolbar, filters, notes, lists);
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
      update(notes, warningNotes(data.warnings));
      update(lists, feeds(data), h("div", { class: "card listed" }, table(data), pager(data)));
    },
  };
}

/** @param {AdvisoriesData} data */
function table({ rows, has_findings: hasFindings }) {
  const empty = "No advisory is listed. Add a feed, type less, or show all.";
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

/** @param {AdvisoriesData} data */
function feeds({ feeds: all, status }) {
  if (all.length === 0) {
    const commands = CISA_FEEDS.map((url) => h("p", {}, h("code", {}, `ward advisory add ${url}`)));
    const advice = "None. These commands add CISA's advisories and its exploited vulnerabilities:";
    return card("Feeds", "brief", none(advice), ...commands);
  }
  const rows = all.map((it) => [
    h("b", {}, it.name),
    `${FEED_KINDS[it.kind] ?? it.kind} ${it.origin}`,
    content(it),
    age(it.last_success_ms, status.now_ms),
    health(it),
  ]);
  const headings = ["Feed", "Source", "Content", "Last read", "State"];
  return card("Feeds", "listed", simpleTable("Feeds", headings, rows));
}

/** @param {Feed} feed */
function content({ content: it }) {
  const noun = it?.advisories === 1 ? "advisory" : "advisories";
  const parts = it && [
    it.advisories && `${number(it.advisories)} ${noun} up to ${date(it.newest_advisory_ms)}`,
    it.kev_ms !== null && `KEV catalog of ${date(it.kev_ms)}`,
    it.epss_ms !== null && `EPSS scores of ${date(it.epss_ms)}`,
    it.support_dates && `End-of-support dates: ${number(it.support_dates)}`,
  ];
  return parts?.filter(Boolean).join("; ") || "Nothing";
}

/** @param {Feed} feed */
function health({ state, state_reason: reason, error, remarks, ...counts }) {
  const { all_remarks: all, missing_files: missing } = counts;
  const lines = [
    state !== "ok" && (reason || error) && sentence(reason || error),
    missing && `${count(missing, "file")} no longer in the folder.`,
    ...remarks.map((it) => `${it.file}: ${it.message}`),
    all > remarks.length && `${count(all - remarks.length, "more remark")}.`,
  ].filter(Boolean);
  const details = lines.map((it) => h("small", { class: "advice" }, it));
  if (state === "ok") return [marked(["OK", "check", "good"]), ...details];
  if (state === "failing" || error) return [badge(["Fails", "alert", "bad"]), ...details];
  return [badge(["Unknown", "question", "warn"]), ...details];
}
