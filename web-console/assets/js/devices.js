// The table of devices. The console searches, filters, sorts and pages; the address has the choice.

import { get } from "./api.js";
import { COLUMNS, SUPPORT, chooseColumn, chosenColumns } from "./columns.js";
import { DeviceSelection } from "./device-selection.js";
import { deviceListButtons } from "./device-tasks.js";
import { h, onAction, update } from "./dom.js";
import { exportCsv } from "./files.js";
import { number } from "./format.js";
import { ATTENTION, PROTECTIONS, STATES, entries, reason } from "./labels.js";
import { PAGE_ROWS, PRINTED_ROWS, changer, noDevices, pager, searchField } from "./lists.js";
import { RATINGS } from "./ratings.js";

/** Each filter by its parameter. */
const FILTERS = {
  state: "State",
  finding: "Worst finding",
  area: "Location",
  kind: "Kind",
  criticality: "Criticality",
  operating_system: "System",
  support: "Support",
  gateway: "Gateway",
  peer: "Server",
  protocol: "Protocol",
  protection: "Protected",
  attention: "Attention",
  model: "Model",
};

/** With one of these filters, the columns of the same names are shown. */
const SYSTEM_FILTERS = ["operating_system", "support"];

/** @type {Record<string, import("./labels.js").Label>} */
const FINDINGS = {
  open: ["Any open one", "alert", "warn"],
  ...RATINGS,
  accepted: ["Only accepted ones", "pause", "info"],
  none: ["None found", "dash", "plain"],
};

/** The labels of the filters whose values are fixed. */
/** @type {Record<string, Record<string, import("./labels.js").Label>>} */
const FIXED = {
  state: STATES,
  finding: FINDINGS,
  support: SUPPORT,
  protection: PROTECTIONS,
  attention: ATTENTION,
};

/** The value of the option that does not filter; the empty text selects devices without a value. */
const ANY = "\n";

/**
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 * @returns {Page<TableData>}
 */
export function devicesPage(parameters, refresh) {
  const search = searchField(
    parameters,
    "devices",
    "name, model, location, address, serial or asset number, AE title",
  );
  const [filters, results] = [h("div", { class: "filters" }), h("div", { class: "card results" })];
  const summary = h("p", { class: "summary", role: "status" });
  const problem = h("p", { class: "problem", role: "alert" });
  const csv = h("button", { "data-action": "csv" }, "Export CSV");
  const toolbar = h(
    "div",
    { class: "toolbar" },
    h("h1", {}, "Devices"),
    summary,
    search,
    columnChooser(refresh),
    csv,
    deviceListButtons(refresh),
  );
  const element = h("div", { class: "devices" }, toolbar, filters, problem, results);
  const change = changer("devices", parameters, refresh);
  const first = (/** @type {number} */ rows) => get("devices", selection(parameters, rows));
  const selected = new DeviceSelection(results, problem, first, refresh);
  const changeFilter = (/** @type {Record<string, string | null>} */ changes) => {
    selected.clear();
    change(changes);
  };
  let limit = PAGE_ROWS;

  search.addEventListener("input", () => changeFilter({ search: search.value || null }));
  filters.addEventListener("change", ({ target }) => {
    if (!(target instanceof HTMLSelectElement)) return;
    changeFilter({ [target.name]: target.value === ANY ? null : target.value });
  });
  onAction(element, {
    sort(sort) {
      const isAscending = sortOf(parameters) === sort && !parameters.has("reverse");
      change({ sort, reverse: isAscending ? "1" : null });
    },
    page: (offset) => change({ offset }),
    clear() {
      for (const select of filters.querySelectorAll("select")) select.value = ANY;
      search.value = "";
      search.focus();
      changeFilter(
        Object.fromEntries(["search", ...Object.keys(FILTERS)].map((name) => [name, null])),
      );
    },
    csv: () => exportCsv("devices", selection(parameters, 0), problem),
  });
  return {
    title: "Devices",
    element,
    load: () => get("devices", selection(parameters, limit)),
    setPrinting: (isPrinting) => void (limit = isPrinting ? PRINTED_ROWS : PAGE_ROWS),
    show(data) {
      const isAll = data.matching === data.total;
      update(summary, `${isAll ? "" : `${number(data.matching)} of `}${number(data.total)}`);
      update(filters, filterControls(parameters, data.filter_values));
      update(results, selected.bar(data), table(parameters, data, selected), pager(data));
      selected.showTicks();
    },
  };
}

/** @param {URLSearchParams} parameters */
function sortOf(parameters) {
  return parameters.get("sort") ?? "state";
}

/**
 * @param {URLSearchParams} parameters
 * @param {number} limit
 */
function selection(parameters, limit) {
  const given = Object.fromEntries(parameters);
  const { area, finding, support, model, state, offset, search = "", ...others } = given;
  const sortsByFinding = sortOf(parameters) === "finding";
  const query = {
    ...others,
    search,
    states: state ? [state] : [],
    sort: sortsByFinding ? "state" : sortOf(parameters),
    reverse: parameters.has("reverse"),
  };
  const first = limit === PAGE_ROWS ? Math.max(0, Math.floor(Number(offset)) || 0) : 0;
  const all = {
    query,
    area,
    finding,
    support,
    model,
    sorts_by_finding: sortsByFinding,
    offset: first,
    limit,
  };
  return new URLSearchParams({ selection: JSON.stringify(all) });
}

/**
 * @param {URLSearchParams} parameters
 * @param {Record<string, string[]>} values
 */
function filterControls(parameters, values) {
  // Only a link of the page of models chooses one.
  const offered = entries(FILTERS).filter(([name]) => name !== "model" || parameters.has(name));
  const selects = offered.map(([name, title]) => {
    const chosen = parameters.get(name);
    const fixed = Object.keys(FIXED[name] ?? {}).filter((it) => !/^(gateway|collector)$/.test(it));
    const all = new Set([...(values[name] ?? fixed), ...(chosen === null ? [] : [chosen])]);
    const options = [...all].map((value) => {
      const label = FIXED[name]?.[value]?.[0] ?? (value || "None");
      return h("option", { value, selected: value === chosen, "data-key": value }, label);
    });
    const select = h("select", { name }, h("option", { value: ANY }, "All"), options);
    return h("label", { class: chosen === null ? "" : "chosen" }, h("span", {}, title), select);
  });
  const isFiltered = ["search", ...Object.keys(FILTERS)].some((name) => parameters.has(name));
  return [
    ...selects,
    isFiltered && h("button", { class: "quiet", "data-action": "clear" }, "Clear"),
  ];
}

/** @param {() => unknown} refresh */
function columnChooser(refresh) {
  const chosen = chosenColumns().map(([name]) => name);
  const boxes = Object.entries(COLUMNS)
    .slice(1)
    .map(([name, { title }]) => {
      const box = h("input", { type: "checkbox", checked: chosen.includes(name) });
      box.addEventListener("change", () => {
        chooseColumn(name, box.checked);
        refresh();
      });
      return h("label", {}, box, title);
    });
  const attributes = { id: "columns", popover: "auto", role: "group", "aria-label": "Columns" };
  return [h("button", { popovertarget: "columns" }, "Columns"), h("div", attributes, boxes)];
}

/**
 * @param {URLSearchParams} parameters
 * @param {TableData} data
 * @param {DeviceSelection} selected
 */
function table(parameters, { rows, total, status }, selected) {
  if (rows.length === 0) {
    const text = "No device matches. Type less, or clear the filters.";
    return total ? h("p", { class: "empty" }, text) : noDevices();
  }
  const isAboutSystems = SYSTEM_FILTERS.some((name) => parameters.has(name));
  const columns = chosenColumns(isAboutSystems ? SYSTEM_FILTERS : []);
  const headings = columns.map(([name, { title, sorts }]) => {
    const order = parameters.has("reverse") ? "descending" : "ascending";
    const button = h("button", { "data-action": "sort", "data-value": name }, title);
    const sorted = sortOf(parameters) === name && order;
    return h("th", { scope: "col", "aria-sort": sorted, "data-key": name }, sorts ? button : title);
  });
  const bodies = rows.map((row) => {
    const cells = columns.map(([name, { cell }]) => {
      const content = cell(row, status.now_ms);
      const title = typeof content === "string" && content.length > 20 && content;
      const isId = name === "id";
      return h(
        isId ? "th" : "td",
        { scope: isId && "row", title },
        isId && selected.box(row),
        content,
      );
    });
    const why = reason(row);
    const colspan = Math.max(1, columns.length - 1);
    const note = h("td", { class: "why", colspan }, h("div", {}, why));
    const second = why && h("tr", {}, columns.length > 1 && h("td"), note);
    return h("tbody", { "data-key": row.id }, h("tr", {}, cells), second);
  });
  const head = h("thead", {}, h("tr", {}, headings));
  return h("div", { class: "scroll" }, h("table", { "aria-label": "Devices" }, head, bodies));
}
