// The feeds from which the collector reads advisories, exploited vulnerabilities and dates.

import { get } from "./api.js";
import { h, onAction, update } from "./dom.js";
import { CISA_FEEDS, followAddress, removeFeed, uploadFiles } from "./feed-changes.js";
import { count, date, number, sentence } from "./format.js";
import { age, badge, card, entries, marked, none, simpleTable, withCode } from "./labels.js";
import { foldedWarnings } from "./warnings.js";

/** @type {Record<string, string>} */
const KINDS = { copy: "Copy of", folder: "Follows the folder", address: "Follows" };

/**
 * @param {() => Promise<void>} refresh
 * @returns {Page<FeedsData>}
 */
export function feedsPage(refresh) {
  const element = h("div", { class: "stack" });
  const addresses = new Map(entries(CISA_FEEDS));
  onAction(element, {
    follow: (name) => followAddress(name, addresses.get(name) ?? "", refresh),
    upload: () => uploadFiles(refresh),
    remove: (name) => removeFeed(name, refresh),
  });

  return {
    title: "Feeds",
    element,
    load: () => get("feeds"),
    show(data) {
      const notes = h("div", { class: "notes" }, foldedWarnings(data.warnings));
      update(element, heading(data), notes, data.feeds.length > 0 ? table(data) : advice(data));
    },
  };
}

/**
 * @param {string} label
 * @param {string} action
 */
function button(label, action, value = "") {
  const attributes = { "data-action": action, "data-value": value };
  return h("button", { ...attributes, "aria-label": `${label} ${value}`.trim() }, label);
}

/** @param {FeedsData} data */
function heading({ buttons }) {
  const own = [button("Follow an address…", "follow"), button("Upload files…", "upload")];
  const other = "Feeds are changed with `ward advisory add`, or in an operator's own console.";
  const right = buttons.change_feeds ? own : h("p", { class: "aside" }, withCode(other));
  return h(
    "header",
    { class: "heading" },
    h("h1", {}, "Feeds"),
    h("div", { class: "buttons" }, right),
  );
}

/** @param {FeedsData} data */
function advice({ buttons }) {
  const lines = entries(CISA_FEEDS).map(([name, url]) => {
    const follow = [button("Follow…", "follow", name), ` ${url}`];
    return h("p", {}, buttons.change_feeds ? follow : h("code", {}, `ward advisory add ${url}`));
  });
  const text = "None. Begin with CISA's advisories and its exploited vulnerabilities:";
  return card("Sources", "brief", none(text), ...lines);
}

/** @param {FeedsData} data */
function table({ feeds, status, buttons }) {
  const rows = feeds.map((it) => [
    h("b", {}, it.name),
    `${KINDS[it.kind] ?? it.kind} ${it.origin}`,
    content(it),
    age(it.last_success_ms, status.now_ms),
    health(it),
    buttons.change_feeds && button("Remove…", "remove", it.name),
  ]);
  const headings = ["Feed", "Source", "Content", "Last read", "State", "Action"];
  const listed = simpleTable("Feeds", headings, rows, (index) => feeds[index]?.name);
  return h("div", { class: "card listed" }, listed);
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
