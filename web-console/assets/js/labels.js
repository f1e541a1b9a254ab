// The words, icons and links that all pages share. A state always has a word and a shape, never
// only a colour.

import { DEVICE_FIELDS } from "./device-fields.js";
import { h, svg } from "./dom.js";
import { dateTime, duration, plain, sentence } from "./format.js";

/** Outlines in a square of 16. */
const ICONS = {
  cross: "M8 1.5a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13M5.7 5.7l4.6 4.6M10.3 5.7l-4.6 4.6",
  alert: "M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.1",
  pause: "M8 1.5a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13M6.4 5.7v4.6M9.6 5.7v4.6",
  stop: "M5.3 1.5h5.4l3.8 3.8v5.4l-3.8 3.8H5.3l-3.8-3.8V5.3zM5 8h6",
  plus: "M2.5 2.5h11v11h-11zM8 5.2v5.6M5.2 8h5.6",
  question: "M8 1l7 7-7 7-7-7zM6.5 6.6c.2-1.9 3.1-1.6 3 .1C9.4 7.8 8 7.7 8 9M8 11v.1",
  check: "M3 8.5l3.2 3.2L13 5",
  dash: "M4 8h8",
  info: "M8 1.5a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13M8 7.5v3.5M8 5.2v.1",
  lock: "M3.5 7h9v7h-9zM5.5 7V4.5a2.5 2.5 0 0 1 5 0V7M8 9.8v1.4",
  half: "M8 1.5l5.5 2v4c0 3.3-2.3 5.8-5.5 7-3.2-1.2-5.5-3.7-5.5-7v-4zM8 1.5v13",
  open: "M3.5 7h9v7h-9zM5.5 7V4a2.5 2.5 0 0 1 4.8-1",
  heart: "M8 13.5C-2 7 4 0 8 5c4-5 10 2 0 8.5",
};

/** @typedef {keyof typeof ICONS} Icon */
/** @typedef {[label: string, icon: Icon, tone: Tone]} Label */

/** @type {Record<State, Label>} */
export const STATES = {
  refused: ["Refused", "cross", "bad"],
  failing: ["Failing", "alert", "bad"],
  silent: ["Silent", "pause", "warn"],
  contained: ["Contained", "stop", "bad"],
  unknown: ["Not enrolled", "question", "warn"],
  never_seen: ["Never seen", "dash", "plain"],
  idle: ["Idle", "pause", "plain"],
  unconfirmed: ["Unconfirmed", "question", "plain"],
  new: ["New", "plus", "info"],
  absent: ["Planned absence", "dash", "plain"],
  active: ["Active", "check", "good"],
  enrolled: ["Enrolled", "dash", "plain"],
  revoked: ["Revoked", "stop", "plain"],
  retired: ["Retired", "dash", "plain"],
};

/** @type {Record<Protection, Label>} */
export const PROTECTIONS = {
  all_the_way: ["All the way", "lock", "good"],
  all_but_last_metre: ["All but the last metre", "half", "good"],
  past_ward: ["No, goes past Ward", "open", "bad"],
  plaintext: ["No, in plain text", "open", "bad"],
  not_enrolled: ["No, not enrolled", "open", "bad"],
  not_known: ["Not known", "dash", "plain"],
};

/** @type {Label} */
export const CABLE = ["All but the last metre (cable)", "half", "good"];

/** @type {Record<string, Label>} */
export const ATTENTION = {
  gateway: ["Gateway", "alert", "bad"],
  collector: ["Collector", "alert", "warn"],
  refused: STATES.refused,
  failing: STATES.failing,
  never_seen: ["Routed, but never seen", "dash", "warn"],
  idle: STATES.idle,
  unconfirmed: STATES.unconfirmed,
  silent: STATES.silent,
  plaintext: ["In plain text", "open", "bad"],
  same_hardware: ["Same hardware number", "alert", "bad"],
  contained: STATES.contained,
  archive_gap: ["Gaps in the archive", "alert", "warn"],
  certificate: ["Certificate ends soon", "alert", "warn"],
  past_ward: ["Traffic past Ward", "open", "warn"],
  unknown: STATES.unknown,
  differs: ["Not as declared", "info", "plain"],
  new: STATES.new,
  unnamed: ["Not named yet", "info", "plain"],
};

/**
 * Of a segment, and of the rules of a route.
 * @type {Record<Mode, Label>}
 */
export const MODES = {
  audit: ["Audit mode", "info", "info"],
  enforce: ["Enforced", "lock", "plain"],
};

export const FIELDS = /** @type {Record<Field, string>} */ (
  Object.fromEntries(DEVICE_FIELDS.map(({ name, label }) => [name, label]))
);

/**
 * `Object.entries` with the type of the keys.
 * @template {string} K
 * @template V
 * @param {Record<K, V>} record
 */
export function entries(record) {
  return /** @type {[K, V][]} */ (Object.entries(record));
}

/**
 * @param {Icon} name
 * @param {Tone | ""} tone
 */
export function icon(name, tone = "") {
  const attributes = { class: `icon ${tone}`, viewBox: "0 0 16 16", "aria-hidden": "true" };
  return svg("svg", attributes, svg("path", { d: ICONS[name] }));
}

/** @param {Label} label */
export function badge([text, name, tone]) {
  return h("span", { class: `badge ${tone}` }, icon(name), text);
}

/**
 * Quieter than a badge.
 * @param {Label} label
 */
export function marked([text, name, tone]) {
  return h("span", { class: "marked" }, icon(name, tone), text);
}

/** @param {Row} row */
export function stateBadge(row) {
  if (row.is_order_unconfirmed) return badge(["Contained, unconfirmed", "alert", "bad"]);
  // In a hospital's first week all devices are new; only one that gets through has this state.
  if (row.state === "new") return marked(["New, active", "check", "good"]);
  const label = STATES[row.state];
  return row.state === "active" ? marked(label) : badge(label);
}

/** @param {Row} row */
export function criticality(row) {
  const isLifeSupport = row.criticality === "life-support";
  return isLifeSupport ? marked(["life-support", "heart", "plain"]) : row.criticality;
}

/**
 * Why a row has its state, if that needs saying.
 * @param {DiagnosedRow} row
 */
export function reason(row) {
  const { cause } = row.diagnosis;
  const isObvious =
    ["none", "not_observed", "not_enrolled", "never_seen", "idle", "unconfirmed"].includes(cause) ||
    (cause === "no_route" && row.state === "never_seen");
  return isObvious ? "" : sentence(row.diagnosis.why);
}

/**
 * @param {number} ms
 * @param {number} nowMs
 */
export function ago(ms, nowMs) {
  return ms ? `${duration(nowMs - ms)} ago` : "never";
}

/**
 * An age, with the date as its tooltip.
 * @param {number} ms
 * @param {number} nowMs
 */
export function age(ms, nowMs) {
  return h("span", { class: "nowrap", title: ms ? dateTime(ms) : null }, ago(ms, nowMs));
}

/** @param {string} id */
export function deviceUrl(id) {
  return `#/device?${new URLSearchParams({ id })}`;
}

/** @param {Record<string, string>} filters */
export function devicesUrl(filters) {
  return `#/devices?${new URLSearchParams(filters)}`;
}

/** @param {string} id */
export function deviceLink(id) {
  return h("a", { class: "id", href: deviceUrl(id) }, id);
}

/** @param {string} name */
export function segmentLink(name) {
  return h("a", { class: "id", href: `#/segment?${new URLSearchParams({ name })}` }, name);
}

/**
 * Whether both the collector and the cluster answer, without which nothing is shown as good.
 * @param {{is_observed: boolean, status: Status}} data
 */
export function isCurrent({ is_observed: isObserved, status }) {
  return isObserved && !status.stale && !status.cluster_outage;
}

/**
 * A table with a row of headings.
 * @param {string} name For screen readers.
 * @param {string[]} headings
 * @param {import("./dom.js").Child[][]} rows
 * @param {(index: number) => string | number | undefined} [key] Of a row that may move.
 */
export function simpleTable(name, headings, rows, key) {
  const head = h(
    "tr",
    {},
    headings.map((text) => h("th", { scope: "col" }, text)),
  );
  const body = rows.map((cells, index) =>
    h(
      "tr",
      { "data-key": key?.(index) },
      cells.map((cell, column) => h("td", { "data-label": headings[column] }, cell)),
    ),
  );
  return h("table", { "aria-label": name }, h("thead", {}, head), h("tbody", {}, body));
}

/**
 * A section with a heading.
 * @param {string} title
 * @param {string} className
 * @param {import("./dom.js").Child[]} children
 */
export function card(title, className, ...children) {
  const attributes = { class: `card ${className}`, "aria-label": title, "data-key": title };
  return h("section", attributes, h("h2", {}, title), ...children);
}

/**
 * A line that stands out.
 * @param {Tone} tone
 * @param {import("./dom.js").Child[]} text
 */
export function note(tone, ...text) {
  const shape = icon(tone === "info" ? "info" : "alert");
  return h("p", { class: `note ${tone}` }, shape, h("span", {}, ...text));
}

/**
 * Sets off the commands and settings in a sentence.
 * @param {string} text
 */
export function withCode(text) {
  const parts = text.split(/(`[^`]+`|(?<=\()ward [^),]+)/);
  const code = (/** @type {string} */ part) => h("code", {}, part.replaceAll("`", ""));
  return parts.map((part, index) => (index % 2 ? code(part) : plain(part)));
}

/**
 * A line about Ward itself, with a link to its device.
 * @param {SystemItem} item
 */
export function systemLine({ name, text, device }) {
  const link = device ? [deviceLink(device), ", "] : [];
  return [...link, name && h("b", {}, `${name}: `), ...withCode(sentence(text))];
}

/**
 * What a card shows instead of a list.
 * @param {import("./dom.js").Child} text
 */
export function none(text) {
  return h("p", { class: "foot" }, text);
}
