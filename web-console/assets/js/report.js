// The report for the board, as a page and as files. It is made once for each choice, not polled:
// the cluster audits what it reads.

import { ApiError, download, get } from "./api.js";
import { h, onAction, svg, update } from "./dom.js";
import { sentence } from "./format.js";
import { changer, filter } from "./lists.js";
import { load, store } from "./storage.js";

/** The collector retains the totals of a year. */
const MONTHS_OFFERED = 13;

/**
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 * @returns {Page<{status: Status, report: ReportData}>}
 */
export function reportPage(parameters, refresh) {
  const name = h("input", { value: load("organization"), maxlength: 70, autocomplete: "off" });
  const [months, paper] = [h("div", { class: "filters" }), h("article", { class: "card report" })];
  const problem = h("p", { class: "problem", role: "alert" });
  const toolbar = h(
    "div",
    { class: "toolbar report-options" },
    months,
    h("label", {}, "Hospital's name ", name),
    h("button", { "data-action": "save", "data-value": "html" }, "Download HTML"),
    h("button", { "data-action": "save", "data-value": "pdf", class: "primary" }, "Download PDF"),
  );
  const element = h("div", {}, toolbar, problem, paper);
  const change = changer("report", parameters, refresh);
  const query = () => ({
    month: parameters.get("month") ?? "",
    organization: load("organization"),
  });
  /** @type {{key: string, report: ReportData} | undefined} */
  let made;
  months.addEventListener("change", ({ target }) => {
    if (target instanceof HTMLSelectElement) change({ month: target.value || null });
  });
  name.addEventListener("change", () => {
    store("organization", name.value);
    refresh();
  });
  onAction(toolbar, {
    save(format) {
      problem.textContent = "";
      const file = `ward-report-${query().month || made?.report.month}.${format}`;
      download("report", new URLSearchParams({ ...query(), format }), file).catch(
        (error) => (problem.textContent = sentence(ApiError.from(error).message)),
      );
    },
  });
  return {
    title: "Report",
    element,
    async load() {
      const key = JSON.stringify(query());
      const current = made?.key === key ? made : { key, report: await get("report", query()) };
      made = current;
      return { ...(await get("status")), report: current.report };
    },
    show({ status, report }) {
      update(months, filter(parameters, "month", "Month", monthsBefore(status.now_ms)));
      update(paper, content(report));
    },
  };
}

/**
 * @param {number} nowMs
 * @returns {[string, string][]}
 */
function monthsBefore(nowMs) {
  const now = new Date(nowMs);
  return Array.from({ length: MONTHS_OFFERED }, (_, back) => {
    const first = new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - back));
    const name = first.toLocaleString("en", { month: "long", year: "numeric", timeZone: "UTC" });
    return back ? [first.toISOString().slice(0, 7), name] : ["", `${name} so far`];
  });
}

/** @param {ReportData} report */
function content({ document: { title, subtitle, summary, sections, footer } }) {
  return [
    h("h1", {}, title),
    h("p", { class: "subtitle" }, subtitle),
    h("p", { class: "conclusion" }, text(summary)),
    ...sections.map((it) =>
      h("section", {}, h("h2", {}, it.title, " ", h("small", {}, it.period)), it.blocks.map(block)),
    ),
    h("p", { class: "made" }, h("small", {}, footer)),
  ];
}

/** @param {ReportBlock} it */
function block({ kind, value }) {
  if (kind === "paragraph") return h("p", {}, text(value));
  if (kind === "table") return table(value);
  if (kind === "drawing") return drawing(value);
  const items = value.map((item) => h("li", {}, text(item)));
  return h(kind === "numbered" ? "ol" : "ul", {}, items);
}

/** @param {ReportText} it */
function text({ strong, rest, tone }) {
  return [strong && h("b", { class: `tone-${tone}` }, strong), strong && " ", rest];
}

/** @param {ReportTable} it */
function table({ columns, rows }) {
  const align = (/** @type {number} */ index) => columns[index]?.is_number && "number";
  const head = columns.map(({ title, percent }, index) =>
    h("th", { scope: "col", width: `${percent}%`, class: align(index) }, title),
  );
  const cell = (/** @type {ReportText} */ it, /** @type {number} */ index) =>
    h("td", { class: align(index) }, text(it));
  const body = rows.map((cells) => h("tr", {}, cells.map(cell)));
  return h("table", {}, h("thead", {}, h("tr", {}, head)), h("tbody", {}, body));
}

/** @param {ReportDrawing} it */
function drawing({ width, height, description, shapes }) {
  const elements = shapes.map((it) => {
    const common = { x: it.x, y: it.y, class: `tone-${it.tone}` };
    if (it.kind === "rect") return svg("rect", { ...common, width: it.width, height: it.height });
    const font = { "font-size": it.size, "font-weight": it.is_bold && 600 };
    return svg("text", { ...common, ...font, "text-anchor": it.is_centred && "middle" }, it.text);
  });
  const attributes = { role: "img", "aria-label": description, viewBox: `0 0 ${width} ${height}` };
  return svg("svg", attributes, elements);
}
