// The filters of the list of findings, and the query that they make.

import { date } from "./format.js";
import { filter } from "./lists.js";
import { RATINGS } from "./ratings.js";

/** @typedef {[value: string, label: string][]} Options */

/** @type {Options} */
const STATES = [
  ["", "Open or accepted"],
  ["open", "Open"],
  ["accepted", "Accepted"],
  ["ending", "Acceptance ends soon"],
  ["not_affected", "Not affected"],
  ["resolved", "Resolved"],
  ["all", "All"],
];

/** By the number of days from today before which a finding is due. */
/** @type {Options} */
const DUE = [
  ["", "All"],
  ["0", "Overdue"],
  ["8", "Within a week"],
];

/** By the number of days before today. */
/** @type {Options} */
const SINCE = [
  ["", "Any time"],
  ["1", "Yesterday"],
  ["friday", "Friday"],
  ["7", "A week ago"],
  ["30", "30 days ago"],
];

const FRIDAY = 5;

/** Sets an assignee's name apart from `mine` and `nobody`. */
const NAMED = "name:";

/**
 * @param {URLSearchParams} parameters
 * @param {FindingsData} data
 */
export function findingFilters(parameters, data) {
  const ratings = options(Object.keys(RATINGS), (it) => RATINGS[it]?.[0] ?? it);
  const rules = options(data.rules, (it) => it.replaceAll("-", " "));
  /** @type {Options} */
  const named = data.assignees.map((name) => [NAMED + name, name]);
  /** @type {Options} */
  const assignees = [["", "All"], ["mine", "Mine"], ["nobody", "Nobody"], ...named];

  return [
    filter(parameters, "state", "State", STATES),
    filter(parameters, "worst", "Severity", ratings),
    filter(parameters, "who", "Assignee", assignees),
    filter(parameters, "due", "Due", DUE),
    filter(parameters, "since", "New since", SINCE),
    filter(parameters, "area", "Location", options(data.areas, String)),
    filter(parameters, "rule", "Rule", rules),
  ];
}

/**
 * The address has words such as `friday`, so that a bookmark stays current. The console gets days
 * and times of this browser's zone.
 * @param {URLSearchParams} parameters
 */
export function findingQuery(parameters) {
  const { who = "", due, since, ...others } = Object.fromEntries(parameters);
  const query = new URLSearchParams(others);

  if (who === "mine") query.set("mine", "1");
  if (who === "nobody") query.set("unassigned", "1");
  if (who.startsWith(NAMED)) query.set("assignee", who.slice(NAMED.length));
  if (due) query.set("due_before", date(midnightIn(Number(due) || 0)));
  if (since) query.set("since_ms", String(midnightIn(-daysAgo(since))));
  return query;
}

/** @param {string} since */
function daysAgo(since) {
  if (since !== "friday") return Number(since) || 0;
  return (new Date().getDay() + 7 - FRIDAY) % 7 || 7;
}

/** @param {number} days */
function midnightIn(days) {
  const now = new Date();
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() + days).getTime();
}

/**
 * @param {string[]} values
 * @param {(value: string) => string} label
 * @returns {Options}
 */
function options(values, label) {
  return [["", "All"], ...values.map((it) => /** @type {[string, string]} */ ([it, label(it)]))];
}
