// One search in devices, locations and findings.

import { get } from "./api.js";
import { what } from "./columns.js";
import { h, update } from "./dom.js";
import { locations } from "./findings.js";
import { count, number } from "./format.js";
import { card, deviceLink, devicesUrl, none, simpleTable, stateBadge } from "./labels.js";
import { changer, searchField } from "./lists.js";
import { findingLink, findingsUrl, rating, stateOf, vulnerabilitiesOf } from "./ratings.js";

/**
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 * @returns {Page<SearchData>}
 */
export function searchPage(parameters, refresh) {
  const search = searchField(parameters, "everything", "device, ward, asset number, finding, CVE");
  const summary = h("p", { class: "summary", role: "status" });
  const results = h("div", { class: "stack" });
  const toolbar = h("div", { class: "toolbar" }, h("h1", {}, "Search"), search, summary);
  const change = changer("search", parameters, refresh);
  search.addEventListener("input", () => change({ search: search.value || null }));
  // The page is in the document by then.
  queueMicrotask(() => search.focus());
  return {
    title: "Search",
    element: h("div", { class: "stack" }, toolbar, results),
    load: () => get("search", parameters),
    show(data) {
      const text = parameters.get("search")?.trim();
      const all = data.devices.matching + data.areas.matching + data.findings.matching;
      const hint = h("p", { class: "empty" }, "Type anything that you know of what you look for.");
      update(summary, text && count(all, "result"));
      update(results, text ? sections(data, text) : hint);
    },
  };
}

/**
 * @param {SearchData} data
 * @param {string} search
 */
function sections(data, search) {
  // "No device matches" above a finding would read as "no device has it".
  const isWeakness = data.devices.matching === 0 && data.findings.matching > 0;
  return [areas(data), !isWeakness && devices(data, search), findings(data, search)];
}

/** @param {SearchData} data */
function areas({ areas: { rows } }) {
  const cells = rows.map(([area, size]) => [
    h("b", {}, area),
    h("a", { href: devicesUrl({ area }) }, count(size, "device")),
    h("a", { href: findingsUrl({ area }) }, `Findings in ${area}`),
  ]);
  const table = simpleTable("Locations", ["Location", "Devices", "Findings"], cells);
  return rows.length > 0 && card("Locations", "listed", table);
}

/**
 * @param {SearchData} data
 * @param {string} search
 */
function devices({ devices: found }, search) {
  if (found.matching === 0) return card("Devices", "brief", none("No device matches."));
  const cells = found.rows.map((it) => [
    deviceLink(it.id),
    stateBadge(it),
    what(it),
    it.place,
    it.declared.asset_number,
  ]);
  const headings = ["Device", "State", "What it is", "Location", "Asset number"];
  const table = simpleTable("Devices", headings, cells, (index) => found.rows[index]?.id);
  return card("Devices", "listed", table, more(found, devicesUrl({ search })));
}

/**
 * @param {SearchData} data
 * @param {string} search
 */
function findings({ findings: found, has_findings: isKnown }, search) {
  const empty = isKnown ? "No finding matches." : "Not known without the collector.";
  if (found.matching === 0) return card("Findings", "brief", none(empty));
  const terms = search.toUpperCase().split(/\s+/);
  const cells = found.rows.map((it) => {
    const named = vulnerabilitiesOf(it).find(({ id }) => terms.includes(id.toUpperCase()));
    const note = named && h("small", { class: "advice" }, `It includes ${named.id}.`);
    return [rating(it), [findingLink(it), note], locations(it), stateOf(it)];
  });
  const table = simpleTable("Findings", ["Worst", "Finding", "Where", "State"], cells);
  return card("Findings", "listed", table, more(found, findingsUrl({ search, state: "all" })));
}

/**
 * @param {Rows<unknown>} found
 * @param {string} href
 */
function more({ rows, matching }, href) {
  return matching > rows.length && none(h("a", { href }, `Show all ${number(matching)}`));
}
