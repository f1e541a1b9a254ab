// The columns of the table of devices, and which of them are shown.

import { h } from "./dom.js";
import { bytes } from "./format.js";
import {
  CABLE,
  FIELDS,
  PROTECTIONS,
  age,
  badge,
  criticality,
  deviceLink,
  icon,
  marked,
  stateBadge,
} from "./labels.js";
import { RATINGS } from "./ratings.js";
import { load, store } from "./storage.js";

/**
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: RatedRow, nowMs: number) => import("./dom.js").Child} cell
 * @property {boolean} [sorts] Whether the console sorts by its name.
 */

/** What the findings say about the support of a device's system or model. */
/** @type {Record<string, import("./labels.js").Label>} */
export const SUPPORT = {
  ended: ["Ended", "alert", "bad"],
  ending: ["Ends within a year", "alert", "warn"],
  unclear: ["Unclear", "question", "warn"],
};

/** @type {Record<string, Column>} */
export const COLUMNS = {
  id: { title: "Device", sorts: true, cell: (row) => deviceLink(row.id) },
  state: { title: "State", sorts: true, cell: stateBadge },
  finding: { title: "Worst finding", sorts: true, cell: worst },
  what: { title: "What it is", sorts: true, cell: what },
  kind: { title: FIELDS.kind, sorts: true, cell: (row) => row.kind },
  place: { title: "Location", sorts: true, cell: (row) => row.place },
  criticality: { title: "Criticality", sorts: true, cell: criticality },
  seen_by: { title: "Known from", sorts: true, cell: (row) => row.seen_by },
  gateway: { title: "Gateway", sorts: true, cell: (row) => row.gateway },
  first_seen: { title: "First seen", sorts: true, cell: (row, now) => age(row.first_seen_ms, now) },
  last_seen: { title: "Last seen", sorts: true, cell: (row, now) => age(row.last_seen_ms, now) },
  talks_to: { title: "Talks to", sorts: true, cell: (row) => row.talks_to },
  volume: { title: "24 hours", cell: volume },
  protection: { title: "Protected", sorts: true, cell: protection },
  address: { title: "IP address", cell: (row) => row.address },
  contact: { title: FIELDS.contact, sorts: true, cell: (row) => row.contact },
  owner: declared("owner"),
  serial: declared("serial"),
  asset_number: declared("asset_number"),
  software_version: { ...declared("software_version"), title: "Version, declared" },
  observed_version: { title: "Version, observed", cell: (row) => row.observed_version },
  operating_system: { title: FIELDS.operating_system, cell: system },
  support: { title: "Support", cell: support },
  mac: { ...declared("mac"), title: "MAC, declared" },
  observed_mac: { title: "MAC, observed", cell: (row) => row.observed?.mac || row.hosts[0]?.mac },
};

const DEFAULT = "id state finding what kind place criticality last_seen talks_to protection";

/**
 * The columns that this browser shows, in order. The first is always the device.
 * @param {string[]} more Those that a filter is about.
 */
export function chosenColumns(more = []) {
  const names = [...(load("columns") || DEFAULT).split(" "), ...more];
  return Object.entries(COLUMNS).filter(([name]) => name === "id" || names.includes(name));
}

/**
 * @param {string} name
 * @param {boolean} isShown
 */
export function chooseColumn(name, isShown) {
  const others = chosenColumns()
    .map(([it]) => it)
    .filter((it) => it !== name);
  store("columns", [...others, ...(isShown ? [name] : [])].join(" "));
}

/**
 * @param {Field} field
 * @returns {Column}
 */
function declared(field) {
  const differs = h("span", { title: "Differs from what was observed" }, icon("alert", "warn"));
  return {
    title: FIELDS[field],
    cell: (row) => [
      row.declared[field],
      row.differences.includes(field) && differs.cloneNode(true),
    ],
  };
}

/**
 * A name that the device gives itself is marked: nobody has confirmed it.
 * @param {Row} row
 */
export function what(row) {
  if (row.what_source !== "observed") return row.what;
  return h("i", { title: "Observed; nobody has confirmed it" }, row.what);
}

/** @param {RatedRow} row */
function worst({ worst: it, is_checked: isChecked }) {
  if (!it) return h("small", {}, isChecked ? "None found" : "Not known");
  const [text, shape, tone] = RATINGS[it.rating] ?? [it.rating, "info", "plain"];
  const href = `#/finding?id=F-${it.number}`;
  const accepted = marked([`${text}, accepted`, shape, "plain"]);
  return h("a", { class: "rated", href }, it.is_open ? badge([text, shape, tone]) : accepted);
}

/**
 * The usual case is short, so that the others stand out.
 * @param {Row} row
 */
function protection(row) {
  const label = row.last_metre === "cable" ? CABLE : PROTECTIONS[row.protection];
  if (row.protection !== "all_but_last_metre") return marked(label);
  return h("span", { title: label[0] }, marked(["In the tunnel", label[1], label[2]]));
}

/** @param {Row} row */
function volume(row) {
  const sum = row.peers.reduce((all, peer) => all + (peer.conversation?.bytes_24h ?? 0), 0);
  return sum ? bytes(sum) : "";
}

/** @param {Row} row */
function system({ declared: own, profile }) {
  return own.operating_system || profile?.operating_system;
}

/** @param {RatedRow} row */
function support(row) {
  const label = row.support && SUPPORT[row.support];
  return label && marked(label);
}
