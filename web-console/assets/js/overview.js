// The overview: totals, what needs attention, and who talks to whom.

import { get } from "./api.js";
import { WaitingApprovals } from "./approvals.js";
import { OpenCases } from "./cases.js";
import { h, svg, update } from "./dom.js";
import { count, date, diagnosisText, number, plain } from "./format.js";
import { drawGraph, highlightOnHover } from "./graph.js";
import {
  ATTENTION,
  FIELDS,
  STATES,
  ago,
  card,
  criticality,
  deviceLink,
  devicesUrl,
  icon,
  marked,
  systemLine,
  withCode,
} from "./labels.js";
import { noDevices } from "./lists.js";

/** The totals that are shown, in this order, with what each means. */
const TOTALS = /** @type {const} */ ([
  ["refused", "cannot connect"],
  ["failing", "do not get through"],
  ["silent", "stopped sending"],
  ["new", "in the last 7 days"],
  ["contained", "cut off by an order"],
  ["unknown", "seen on the network"],
]);

/** @type {Record<string, string | undefined>} */
const DELIVERY_TITLES = { bad: "Routes do not deliver", warning: "A spare does not work" };

/** With more areas than this, the drawing lacks some, and all are listed below it. */
const DRAWN_AREAS_MAX = 12;

/** Beyond so many rows, only those of the kinds below are explained, so that they fit a screen. */
const EXPLAINED_ROWS_MAX = 6;
const ALWAYS_EXPLAINED = ["refused", "failing", "silent", "new"];

/**
 * @param {() => Promise<void>} refresh
 * @returns {Page<OverviewData>}
 */
export function overviewPage(refresh) {
  const approvals = new WaitingApprovals();
  const cases = new OpenCases();
  const element = h("div", { class: "overview" });
  highlightOnHover(element);
  return {
    title: "Overview",
    element,
    load() {
      // The page does not wait for the cluster.
      for (const read of [approvals, cases]) {
        read.poll().then((isNew) => (isNew && element.isConnected ? refresh() : undefined));
      }
      return get("overview");
    },
    show(data) {
      update(
        element,
        h("h1", { class: "unseen" }, "Overview"),
        totals(data),
        attention(data, approvals.group(), cases.group(data.status.now_ms)),
        h(
          "div",
          { class: "stack" },
          card("Who talks to whom", "graph", drawGraph(data.graph)),
          data.areas.length > DRAWN_AREAS_MAX && areas(data.areas),
        ),
      );
    },
  };
}

/** @param {OverviewData} data */
function totals({ totals: counts, protections, status }) {
  const all = h(
    "a",
    { class: "total", href: "#/devices" },
    h("strong", {}, number(counts.devices)),
    h("span", {}, h("b", {}, "Devices"), h("small", {}, "in service")),
  );
  const states = TOTALS.map(([state, meaning]) => {
    const [label, shape, tone] = STATES[state];
    const isKnown = status.is_observed || state === "contained" || counts[state] > 0;
    const href = devicesUrl(state === "unknown" ? { attention: state } : { state });
    return h(
      "a",
      { class: `total ${counts[state] ? tone : "zero"}`, href },
      h("strong", {}, isKnown ? number(counts[state]) : "?"),
      h("span", {}, h("b", {}, icon(shape), label), h("small", {}, meaning)),
    );
  });
  return h("section", { class: "totals", "aria-label": "Totals" }, all, states, share(protections));
}

/**
 * Of enrolled devices: an unknown host may only have been scanned. Unknown protection lowers the
 * share, since a box that does not report may pass plain text.
 * @param {OverviewData["protections"]} counts
 */
function share(counts) {
  const safe = (counts.all_the_way ?? 0) + (counts.all_but_last_metre ?? 0);
  const known = safe + (counts.plaintext ?? 0) + (counts.past_ward ?? 0);
  const unknown = counts.not_known ?? 0;
  const all = known + unknown;
  const percent = all ? Math.floor((100 * safe) / all) : 0;
  const bar = svg(
    "svg",
    { class: "share", viewBox: "0 0 100 4", preserveAspectRatio: "none", "aria-hidden": "true" },
    svg("rect", { width: percent, height: 4 }),
  );
  const label = h("b", {}, icon("lock"), "Protected");
  const suffix = unknown ? `, ${number(unknown)} not known` : " devices";
  const detail = `${number(safe)} of ${number(all)}${suffix}`;
  return h(
    "a",
    { class: "total wide", href: devicesUrl({ sort: "protection" }) },
    h("strong", {}, known ? `${percent}\u202f%` : "–"),
    h("span", {}, label, h("small", {}, detail), bar),
  );
}

/**
 * @param {OverviewData} data
 * @param {HTMLElement | null} approvals
 * @param {HTMLElement | null} cases
 */
function attention(data, approvals, cases) {
  const { attention: items, status, totals: counts, findings, failed_routes: failed } = data;
  const open = [
    failingDelivery(data.delivery),
    failedRoutes(failed),
    cases,
    failingBackups(data.backups),
    approvals,
    findings && openFindings(findings),
  ].filter(Boolean);
  if (items.length + open.length === 0) {
    return card("Needs attention", "attention", calm(status, counts));
  }
  // What is new comes directly after what is urgent; the rest can wait.
  const rank = (/** @type {Attention} */ it) => (it.urgent ? 0 : it.kind === "new" ? 1 : 2);
  const sorted = items.toSorted((a, b) => rank(a) - rank(b));
  // In a hospital's first week all devices are new.
  const isMany = (/** @type {Attention} */ it) => it.kind === "new" && it.count > it.rows.length;
  const always = items.filter((item) => ALWAYS_EXPLAINED.includes(item.kind) && !isMany(item));
  let explained = always.flatMap((item) => item.rows).length;
  const groups = sorted.map((item) => {
    if (!always.includes(item)) explained += item.rows.length;
    const fits = explained <= EXPLAINED_ROWS_MAX && item.kind !== "unnamed" && !isMany(item);
    const isBrief = !always.includes(item) && !fits;
    return attentionGroup(item, isBrief, status.now_ms);
  });
  // A new installation has no backup yet, and still needs to be told how to begin.
  const firstSteps = items.length === 0 && counts.devices === 0 && noDevices();
  return card("Needs attention", "attention", open, groups, firstSteps);
}

/** @param {OverviewData["delivery"]} delivery */
function failingDelivery(delivery) {
  if (!delivery || ["good", "unused"].includes(delivery.state)) return null;

  const title = DELIVERY_TITLES[delivery.state] ?? "Not known whether all routes deliver";
  const link = h("a", { href: "#/system" }, "Show delivery");
  const details = delivery.details.slice(0, EXPLAINED_ROWS_MAX);
  const lines = details.map((it) => h("li", {}, h("p", {}, withCode(it))));
  return h(
    "div",
    { class: `group ${delivery.state === "bad" ? "bad" : "warn"}`, "data-key": "delivery" },
    h("header", {}, h("h3", {}, icon("alert"), title), link),
    h("ul", {}, lines),
  );
}

/** @param {OverviewData["backups"]} backups */
function failingBackups(backups) {
  if (backups?.state === "good") return null;

  const isKnown = backups && backups.state !== "unknown";
  const title = isKnown ? "Backups are missing or fail" : "Not known whether backups work";
  const link = h("a", { href: "#/system" }, "Show backups");
  const worst = backups?.details[0];
  return h(
    "div",
    { class: `group ${backups?.state === "bad" ? "bad" : "warn"}`, "data-key": "backups" },
    h("header", {}, h("h3", {}, icon("alert"), title), link),
    worst && h("ul", {}, h("li", {}, h("p", {}, withCode(worst)))),
  );
}

/** @param {SystemItem[]} items */
function failedRoutes(items) {
  if (items.length === 0) return null;
  const heading = h("h3", {}, icon("alert"), "Routes that are not in force");
  const lines = items.map((it) => h("li", {}, h("p", {}, systemLine(it))));
  return h(
    "div",
    { class: "group bad", "data-key": "routes" },
    h("header", {}, heading, h("a", { href: "#/system" }, "Show all routes")),
    h("ul", {}, lines),
  );
}

/** @param {collector.FindingTotals} totals */
function openFindings({ open_findings: open, ending_findings: ending }) {
  const all = Object.values(open).reduce((sum, it) => sum + it, 0);
  if (all + ending === 0) return null;
  const parts = [
    `Open findings: ${number(all)}`,
    open.KEV && `${number(open.KEV)} exploited elsewhere`,
    ending && `${count(ending, "acceptance")} ending`,
  ];
  const heading = h("h3", {}, icon("alert"), parts.filter(Boolean).join(", "));
  return h(
    "div",
    { class: `group ${open.KEV || open.critical ? "bad" : "warn"}`, "data-key": "findings" },
    h("header", {}, heading, h("a", { href: "#/findings" }, "Show them")),
  );
}

/**
 * @param {Status} status
 * @param {Counts} counts
 */
function calm(status, counts) {
  if (counts.devices === 0) return noDevices();
  if (!status.is_observed) return h("p", { class: "empty" }, "Not known without the collector.");
  return h("p", { class: "empty" }, marked(["Nothing needs attention.", "check", "good"]));
}

/**
 * @param {Attention} item
 * @param {boolean} isBrief Whether its rows are only named.
 * @param {number} nowMs
 */
function attentionGroup(item, isBrief, nowMs) {
  const { rows, title, noun } = item;
  const [, shape, usual] = ATTENTION[item.kind] ?? STATES.unknown;
  const tone = item.kind === "gateway" && !item.urgent ? "warn" : usual;
  const href = devicesUrl({
    attention: item.kind,
    sort: item.kind === "new" ? "first_seen" : "state",
  });
  const more = item.count > rows.length && h("a", { href }, `Show all ${number(item.count)}`);
  const message = noun ? `${title}: ${count(item.count, noun)}` : plain(item.message);
  const line = (/** @type {DiagnosedRow} */ row) => {
    if (isBrief) return h("li", { "data-key": row.id }, deviceLink(row.id));
    const known = [row.what, row.place].filter(Boolean).join(" · ");
    const isCritical = row.criticality === "life-support";
    return h(
      "li",
      { "data-key": row.id },
      h(
        "div",
        { class: "who" },
        deviceLink(row.id),
        h("span", { title: known }, known),
        isCritical && criticality(row),
      ),
      h("p", {}, explanation(item.kind, row, nowMs)),
    );
  };
  return h(
    "div",
    { class: `group ${tone}`, "data-key": item.count ? item.kind : item.message },
    h("header", {}, h("h3", {}, icon(shape), message), more),
    rows.length > 0 && h("ul", { class: isBrief && "names" }, rows.map(line)),
  );
}

/**
 * @param {string} kind
 * @param {DiagnosedRow} row
 * @param {number} nowMs
 */
function explanation(kind, row, nowMs) {
  const pastWard = row.peers.filter((peer) => peer.protection === "past_ward").slice(0, 3);
  switch (kind) {
    case "new":
      return `First seen ${ago(row.first_seen_ms, nowMs)}, ${firstSeenBy(row)}.`;
    case "silent":
      if (row.diagnosis.cause !== "silent") return diagnosisText(row.diagnosis);
      return `Sent regularly until ${ago(row.last_seen_ms, nowMs)}, and nothing since.`;
    case "idle":
      if (row.diagnosis.cause !== "idle") return diagnosisText(row.diagnosis);
      return `Last seen ${ago(row.last_seen_ms, nowMs)}.`;
    case "unknown":
      return `Last seen ${ago(row.last_seen_ms, nowMs)}${row.talks_to && `; ${row.talks_to}`}.`;
    case "plaintext":
      return "Its traffic goes past the tunnel unencrypted, by an order.";
    case "past_ward":
      if (pastWard[0]?.conversation) return `Sends files to ${pastWard[0].name} by FTP.`;
      return `Also talks to ${pastWard.map((peer) => peer.name).join(", ")}.`;
    case "same_hardware":
      return `States the same number as ${row.observed?.same_hardware_as.slice(0, 3).join(", ")}.`;
    case "archive_gap":
      return `The last gap was ${ago(row.observed?.last_archive_gap_ms ?? 0, nowMs)}.`;
    case "certificate":
      return `A certificate is valid until ${date(row.observed?.certificate_ends_ms ?? 0)}.`;
    case "differs":
      return `Differs in: ${row.differences.map((field) => FIELDS[field]).join(", ")}.`;
    default:
      return diagnosisText(row.diagnosis);
  }
}

/**
 * A device has the gateway of its route even if it has never connected.
 * @param {DiagnosedRow} row
 */
function firstSeenBy(row) {
  const connectedMs = row.observed?.first_seen_ms || Infinity;
  if (connectedMs <= row.first_seen_ms) return `at ${row.gateway}`;
  const sources = new Set(row.hosts.flatMap((host) => host.sources));
  const never = connectedMs === Infinity ? "; it has not sent through Ward" : "";
  return `by ${[...sources].join(", ")}${never}`;
}

/** @param {OverviewData["areas"]} all */
function areas(all) {
  const tiles = all.map(([area, counts]) => {
    const states = TOTALS.filter(([state]) => counts[state] > 0).map(([state]) => {
      const [label, shape, tone] = STATES[state];
      return marked([`${number(counts[state])} ${label.toLowerCase()}`, shape, tone]);
    });
    const name = h("b", {}, area || "No location");
    const link = h(
      "a",
      { href: devicesUrl({ area }) },
      name,
      h("small", {}, count(counts.devices, "device")),
      states,
    );
    return h("li", { "data-key": area }, link);
  });
  return card("All locations", "areas", h("ul", {}, tiles));
}
