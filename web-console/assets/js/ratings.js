// The words and links for findings that several pages share.

import { h } from "./dom.js";
import { date, number, sentence } from "./format.js";
import { badge, deviceLink, marked } from "./labels.js";

/** @typedef {import("./labels.js").Label} Label */

export const QUESTION = "advisory-question";

/** By `Finding.worst`, the worst first. */
/** @type {Record<string, Label>} */
export const RATINGS = {
  KEV: ["Exploited elsewhere", "stop", "bad"],
  critical: ["Critical", "alert", "bad"],
  high: ["High", "alert", "warn"],
  unrated: ["Unrated", "question", "warn"],
  medium: ["Medium", "info", "plain"],
  low: ["Low", "dash", "plain"],
  ask: ["Question", "question", "info"],
};

/** @type {Record<FindingState, Label>} */
export const FINDING_STATES = {
  open: ["Open", "alert", "warn"],
  accepted: ["Accepted", "pause", "info"],
  not_affected: ["Not affected", "check", "good"],
  resolved: ["Resolved", "check", "good"],
};

/** @type {Record<string, string>} */
export const PATCH_STATES = {
  available: "Available",
  planned: "Planned",
  forbidden: "Forbidden by the vendor",
  mitigated: "Mitigated otherwise",
  none: "None known",
};

/** @param {Finding} finding */
export function rating({ worst, state }) {
  const label = RATINGS[worst] ?? [worst, "info", "plain"];
  return state === "open" ? badge(label) : marked([label[0], label[1], "plain"]);
}

/** @param {Finding} finding */
export function stateOf({ state, accepted_until_ms: untilMs }) {
  return [marked(FINDING_STATES[state]), state === "accepted" && until(untilMs)];
}

/** @param {number} ms */
export function until(ms) {
  return h("small", { class: "nowrap" }, ` until ${date(ms)}`);
}

/**
 * Its number and its plain title. Those of a case have only the released title.
 * @param {Finding} finding
 */
export function findingTitle({ number: id, title, plain_title: plainTitle }) {
  return `F-${id}: ${plainTitle ?? title}`;
}

/**
 * The identifiers follow the plain title.
 * @param {Finding} finding
 */
export function findingLink(finding) {
  const { number: id, title, plain_title: plainTitle } = finding;
  const reference = plainTitle && plainTitle !== title && [" ", h("small", {}, title)];
  const attributes = { class: "finding-link", href: `#/finding?id=F-${id}` };
  return h("a", attributes, findingTitle(finding), reference);
}

/**
 * What is wrong, in whole sentences.
 * @param {Finding} finding
 */
export function weakness({ weakness: text }) {
  return sentence(text ?? "");
}

/** @param {Record<string, string>} filters */
export function findingsUrl(filters) {
  return `#/findings?${new URLSearchParams(filters)}`;
}

/**
 * A link to an address that an advisory names, if it is one of the web.
 * @param {string} text
 * @param {string} url
 */
export function externalLink(text, url) {
  if (!/^https?:\/\//i.test(url)) return text;
  return h("a", { href: url, title: url, target: "_blank", rel: "noopener noreferrer" }, text);
}

/**
 * Links to the first of `count` devices.
 * @param {string[]} ids
 * @param {number} count
 */
export function someDevices(ids, count) {
  const links = ids.flatMap((id, index) => [index > 0 && ", ", deviceLink(id)]);
  return [...links, count > ids.length && ` and ${number(count - ids.length)} more`];
}

/** @param {Product} product */
export function modelOf({ vendor, model }) {
  const hasVendor = model.toLowerCase().startsWith(vendor.toLowerCase());
  return (hasVendor ? model : `${vendor} ${model}`).trim();
}

/** @param {Finding} finding */
export function isOfScanner({ rule, subject }) {
  return rule === "scan-vulnerability" && /^(nessus|greenbone|qualys):/.test(subject);
}

/** @param {Finding} finding */
export function vulnerabilitiesOf(finding) {
  return finding.advisory?.vulnerabilities ?? finding.scanned_vulnerabilities;
}
