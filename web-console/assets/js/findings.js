// The queue of findings, the worst first, with reminders of acceptances that end.

import { ApiError, get } from "./api.js";
import { assign, work } from "./assign.js";
import { decideSeveral } from "./decide-several.js";
import { ASKED_FACTS, openDecision } from "./decisions.js";
import { h, onAction, update } from "./dom.js";
import { exportCsv } from "./files.js";
import { findingFilters, findingQuery } from "./finding-filters.js";
import { count, date, dateTime, number, sentence } from "./format.js";
import { marked, note, simpleTable, withCode } from "./labels.js";
import { changer, onFilter, pageQuery, pager, searchField } from "./lists.js";
import {
  QUESTION,
  RATINGS,
  findingLink,
  rating,
  someDevices,
  stateOf,
  until,
  weakness,
} from "./ratings.js";
import { SELECTED_MAX, rowBox, selectionBar, showTicks } from "./selection.js";
import { folded, foldedWarnings } from "./warnings.js";

/**
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 * @returns {Page<FindingsData>}
 */
export function findingsPage(parameters, refresh) {
  const search = searchField(parameters, "findings", "F-31, CVE, product, device, ward");
  const summary = h("p", { class: "summary", role: "status" });
  const [filters, notes] = [h("div", { class: "filters" }), h("div", { class: "notes" })];
  const results = h("div", { class: "card listed" });
  const problem = h("p", { class: "problem", role: "alert" });
  const toolbar = h("div", { class: "toolbar" }, h("h1", {}, "Findings"), summary, search);
  toolbar.append(
    h("a", { href: "#/standing" }, "Standing answers"),
    h("button", { "data-action": "csv", "data-value": "findings" }, "Export CSV"),
    h("button", { "data-action": "csv", "data-value": "patches" }, "Export patch work list"),
  );
  const element = h("div", {}, toolbar, filters, problem, notes, results);
  const change = changer("findings", parameters, refresh);
  const queue = new Queue(results, problem, refresh);

  let isPrinting = false;
  onFilter(search, filters, (changes) => {
    queue.select([]);
    return change(changes);
  });
  onAction(element, {
    page: (offset) => change({ offset }),
    csv: (name) => exportCsv(name, findingQuery(parameters), problem),
  });

  return {
    title: "Findings",
    element,
    load: () => get("findings", pageQuery(findingQuery(parameters), isPrinting)),
    setPrinting: (value) => void (isPrinting = value),
    show(data) {
      update(summary, data.totals && count(data.matching, "finding"));
      update(filters, findingFilters(parameters, data));
      update(notes, warnings(data), reminders(data.ending));
      queue.show(data);
    },
  };
}

/** The table, and what is done with its selected rows. */
class Queue {
  /** @type {Set<number>} */
  #selected = new Set();
  /** @type {FindingsData | undefined} */
  #data;
  #element;

  /**
   * @param {HTMLElement} element
   * @param {HTMLElement} problem
   * @param {() => Promise<void>} refresh
   */
  constructor(element, problem, refresh) {
    this.#element = element;
    const done = () => {
      this.#selected.clear();
      return refresh();
    };
    const names = () => (this.#data ? [this.#data.own_name, ...this.#data.assignees] : []);

    onAction(element, {
      select: (value) => this.select(this.#selected.symmetricDifference(new Set([Number(value)]))),
      "select-all": () => this.select(this.#data?.selectable ?? []),
      "select-none": () => this.select([]),
      assign: () => assign([...this.#selected], names(), done),
      decide: () => decideSeveral([...this.#selected], done),
      answer: (value) => decideSeveral([Number(value)], refresh),
      async declare(value) {
        problem.textContent = "";
        try {
          const data = await get("finding", { id: `F-${value}` });
          openDecision({ action: "declare", data, selected: [] }, refresh);
        } catch (error) {
          problem.textContent = sentence(ApiError.from(error).message);
        }
      },
    });
  }

  /** @param {Iterable<number>} numbers */
  select(numbers) {
    this.#selected = new Set([...numbers].slice(0, SELECTED_MAX));
    if (this.#data) this.show(this.#data);
  }

  /** @param {FindingsData} data */
  show(data) {
    this.#data = data;
    const counts = { selected: this.#selected.size, selectable: data.selectable.length };
    const actions = { assign: "Assign…", decide: "Decide…" };
    const bar = data.buttons.decide && selectionBar({ ...counts, noun: "finding" }, actions);
    const above = h("div", { class: "above" }, bar, data.totals && openCounts(data.totals));

    update(this.#element, above, table(data), pager(data));
    showTicks(this.#element, (value) => this.#selected.has(Number(value)));
  }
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
function warnings({ failure, read_ms: readMs, warnings: all, totals, has_devices: hasDevices }) {
  const asOf = readMs ? `Out of date: these findings are as of ${dateTime(readMs)}. ` : "";
  const lacking = "Their devices cannot be read now, so no device or location finds a finding.";
  return [
    failure && note("warn", withCode(asOf + sentence(failure))),
    totals && !hasDevices && note("warn", lacking),
    ...foldedWarnings([...all, ...(totals?.stale_sources ?? [])], unchecked(totals)),
  ];
}

/** @param {Rows<Finding>} ending */
function reminders({ rows, matching }) {
  const lines = rows.map((it) => {
    const text = ` is accepted until ${date(it.accepted_until_ms)}, and then opens again.`;
    return h("span", { class: "advice" }, findingLink(it), text);
  });
  const all = h("a", { href: "#/findings?state=ending" }, `Show all ${number(matching)}`);
  const first = rows[0] && `The first ends on ${date(rows[0].accepted_until_ms)}.`;
  const title = `Acceptances that end soon: ${number(matching)}`;
  return (
    matching > 0 && folded("info", title, first, h("p", {}, lines, matching > rows.length && all))
  );
}

/** @param {collector.FindingTotals | null} totals */
function unchecked(totals) {
  const missing = totals?.missing_sources ?? [];
  const all = [coverage(totals), ...missing.map((it) => h("p", { class: "aside" }, withCode(it)))];
  return all.filter((it) => it !== null);
}

/** @param {collector.FindingTotals | null} totals */
function coverage(totals) {
  if (totals?.advisories === 0) {
    const link = h("a", { href: "#/feeds" }, "add a feed");
    return h("p", { class: "aside" }, "No advisories are matched yet: ", link);
  }
  if (!totals?.unmatched_devices) return null;
  const devices = `${number(totals.unmatched_devices)} of ${count(totals.devices, "device")}`;
  const link = h("a", { href: "#/devices?sort=what&reverse=1" }, "Name their models");
  const text = `Advisories can be missed on ${devices}, whose vendor or model is not known. `;
  return h("p", { class: "aside" }, text, link);
}

/** @param {FindingsData} data */
function table({ rows, totals, rules, buttons, status }) {
  if (!totals) return h("p", { class: "empty" }, "Not known without the collector.");
  if (rows.length === 0) {
    const link = h("a", { href: "#/feeds" }, "check the feeds of advisories");
    const none = ["None was found in what Ward knows. Name the devices' models, and ", link, "."];
    const filtered = "No finding matches. Type less, or set the filters to All.";
    return h("p", { class: "empty" }, rules.length ? filtered : none);
  }
  const box = (/** @type {Finding} */ it) =>
    buttons.decide && it.state !== "resolved" && rowBox(String(it.number), `F-${it.number}`);
  const cells = rows.map((it) => [
    h("span", { class: "selectable" }, box(it), rating(it)),
    [findingLink(it), h("small", { class: "advice" }, explanation(it))],
    devices(it),
    locations(it),
    h("span", { class: "nowrap" }, date(it.since_ms)),
    work(it, status.now_ms),
    [...stateOf(it), answerButton(it, buttons)],
  ]);
  const headings = ["Worst", "Finding", "Devices", "Where", "Since", "Assignee", "State"];
  return simpleTable("Findings", headings, cells, (index) => rows[index]?.number);
}

/**
 * Of a question, why it is asked says more than what the weakness is.
 * @param {Finding} finding
 */
function explanation(finding) {
  return (finding.worst !== "ask" && weakness(finding)) || sentence(finding.why);
}

/**
 * @param {Finding} finding
 * @param {Buttons} buttons
 */
function answerButton({ number: id, rule, state }, buttons) {
  const asksForFact = Object.hasOwn(ASKED_FACTS, rule);
  const canAnswer = asksForFact ? buttons.edit : buttons.decide && rule === QUESTION;
  const attributes = {
    "data-action": asksForFact ? "declare" : "answer",
    "data-value": id,
    "aria-label": `Answer F-${id}`,
  };
  return (
    canAnswer &&
    state === "open" &&
    h("div", { class: "below" }, h("button", attributes, "Answer…"))
  );
}

/** @param {LocatedFinding} it */
export function locations({ areas: { rows, matching }, device_ids: ids, ...it }) {
  const names = rows.map(([area, size]) => `${area || "No location"} (${number(size)})`);
  const others = matching > rows.length && ` and ${number(matching - rows.length)} more`;
  const links = ids.length > 0 && someDevices(ids, it.open_devices + it.accepted_devices);
  return [names.join(", "), others, h("small", { class: "named" }, links)];
}

/** @param {LocatedFinding} it */
function devices(it) {
  const [open, accepted] = [it.open_devices, it.accepted_devices];
  const critical = it.open_life_support_devices;
  const [models, others] = [it.models.rows, it.models.matching - it.models.rows.length];
  const line = (/** @type {import("./dom.js").Child[]} */ ...text) =>
    h("small", { class: "advice nowrap" }, ...text);
  return [
    h("b", {}, open + accepted > 0 ? number(open || accepted) : "–"),
    h("small", { class: "advice" }, models.join(", "), others > 0 && ` and ${number(others)} more`),
    critical > 0 && line(marked([`${number(critical)} life-support`, "heart", "plain"])),
    open > 0 &&
      accepted > 0 &&
      line(`and ${number(accepted)} accepted`, until(it.accepted_until_ms)),
  ];
}
