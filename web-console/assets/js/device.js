// One device: who it is, whether it gets through, its conversations and its history.

import { get } from "./api.js";
import { contain, describeModel, edit, nameModel, release } from "./changes.js";
import { what } from "./columns.js";
import { alarms, firmware, rules, segments } from "./controls.js";
import { adviceForBrowser, taskButtons, taskHandlers } from "./device-tasks.js";
import { h, onAction, update } from "./dom.js";
import { DAY_MS, count, date, dateTime, diagnosisText, number, plain, sentence } from "./format.js";
import { HISTORY_ROLES } from "./history.js";
import {
  FIELDS,
  PROTECTIONS,
  STATES,
  ago,
  badge,
  card,
  criticality,
  deviceLink,
  entries,
  icon,
  marked,
  none,
  note,
  simpleTable,
  withCode,
} from "./labels.js";
import { DAY, YEAR, plot } from "./plot.js";
import { findingLink, rating, stateOf, weakness } from "./ratings.js";

/** Longer lists of events show so many, and the rest on request. */
const EVENTS_SHOWN = 5;
const FINDINGS_SHOWN = 10;

/** @type {Record<string, string>} */
const FACTS = {
  address: "IP address",
  mac: "MAC address",
  "hl7.application": "HL7 application",
  "hl7.application_detail": "HL7 application, details",
  "hl7.eui64": "Hardware number (EUI-64)",
  "hl7.facility": "HL7 facility",
  "hl7.version": "HL7 version",
  "hl7.software_vendor": "Software vendor",
  "hl7.software_version": "Software version",
  "hl7.software_product": "Software product",
  "dicom.ae_title": "AE title",
  "dicom.called_ae_title": "Called AE title",
  "dicom.implementation_uid": "DICOM implementation",
  "dicom.implementation_version": "DICOM version name",
  "astm.sender": "ASTM sender",
  "astm.sender_detail": "ASTM sender, details",
  "mqtt.version": "MQTT version",
};

/** @type {Record<string, string>} */
const USAGES = {
  tunnel: "Tunnel (renews itself)",
  device: "Of the device",
  listener: "Shown to the device",
  server: "Of its server",
};

/**
 * @param {string} id
 * @param {() => Promise<void>} refresh
 * @returns {Page<DeviceData>}
 */
export function devicePage(id, refresh) {
  const content = h("div", { class: "device" });
  const announcement = h("p", { class: "unseen", role: "status" });
  const element = h("div", {}, content, announcement);
  /** @type {DeviceData | undefined} */
  let shown;
  const done = async (/** @type {string} */ message) => {
    await refresh();
    announcement.textContent = message;
  };
  onAction(element, {
    contain: () => shown && contain(shown.row, shown.buttons.revoke, done),
    release: () => shown && release(shown.row, done),
    edit: () => edit(id, done),
    name: () => shown && nameModel(shown, done),
    describe: () => shown && describeModel(shown.row, done),
    ...taskHandlers(() => shown, done),
  });
  return {
    title: id,
    element,
    load: () => get("device", { id }),
    show(data) {
      shown = data;
      const isEnrolled = data.row.state !== "unknown";
      const hasHistory = isEnrolled && data.is_observed;
      update(
        content,
        heading(data),
        diagnosis(data),
        h(
          "div",
          { class: "stack" },
          identity(data),
          segments(data),
          isEnrolled && firmware(data),
          hasHistory && facts(data),
        ),
        h(
          "div",
          { class: "stack" },
          findings(data),
          isEnrolled && alarms(data),
          conversations(data),
          isEnrolled && rules(data),
          containment(data),
          hasHistory && events(data),
          hasHistory && certificates(data),
        ),
      );
    },
  };
}

/** @param {DeviceData} data */
function heading({ row, buttons, may_read_audit: mayReadAudit, now_ms: nowMs }) {
  const isInService = !["unknown", "revoked", "retired"].includes(row.state);
  const hasModel = Boolean(row.declared.model || row.class);
  const level = row.containment?.level ?? "none";
  const button = (/** @type {string} */ action, /** @type {string} */ label, className = "") =>
    h("button", { "data-action": action, "data-key": action, class: className }, label);
  const history = mayReadAudit
    ? h("a", { href: `#/history?${new URLSearchParams({ id: row.id })}` }, "History")
    : h("small", {}, `Its history needs ${HISTORY_ROLES}.`);
  const parts = [
    what(row),
    row.kind,
    row.place,
    criticality(row),
    `first seen ${ago(row.first_seen_ms, nowMs)}`,
    `last seen ${ago(row.last_seen_ms, nowMs)}`,
  ].slice(0, row.last_seen_ms ? 6 : 4);
  return h(
    "header",
    { class: "heading" },
    h(
      "div",
      {},
      h(
        "div",
        { class: "title" },
        h("h1", {}, row.id),
        badge(STATES[row.state]),
        row.is_new && row.state !== "new" && badge(STATES.new),
        level === "observe" && badge(["Under observation", "info", "warn"]),
      ),
      h(
        "p",
        { class: "parts" },
        parts.filter(Boolean).map((part) => h("span", {}, part)),
      ),
    ),
    h(
      "div",
      { class: "buttons" },
      row.state !== "unknown" && history,
      isInService && buttons.edit && row.observed?.fingerprint && button("name", "Name model…"),
      isInService && buttons.edit && hasModel && button("describe", "Describe model…"),
      isInService && buttons.edit && button("edit", "Edit…"),
      isInService && buttons.release && level !== "none" && button("release", "Release…"),
      isInService && buttons.contain && button("contain", "Contain…", "danger"),
    ),
  );
}

/** @param {DeviceData} data */
function diagnosis(data) {
  const { row, pending, statement, warnings, controls } = data;
  const { status } = data.diagnosis;
  const why = diagnosisText(data.diagnosis);
  const advice = adviceForBrowser(data);
  const isFine = status.state === "good";
  const tone = isFine ? "good" : STATES[row.state][2] === "bad" ? "bad" : "warn";
  const twins = row.observed?.same_hardware_as ?? [];
  const { firewall } = controls;
  const waiting = pending?.map((it) => it.gateway).join(", ");
  return h(
    "section",
    { class: "diagnosis", "aria-label": "Diagnosis" },
    h(
      "p",
      { class: `note ${tone}` },
      icon(isFine ? "check" : "alert"),
      h("span", {}, h("b", {}, why), h("span", { class: "advice" }, withCode(advice))),
    ),
    waiting &&
      note(
        "warn",
        `The order is recorded, and ${waiting} has not carried it out yet. `,
        "The device may still get through there.",
      ),
    statement && note("info", `The order is ${statement} that a revoked host is off.`),
    pending === null &&
      note("warn", "The order is recorded; how far it is carried out is not known."),
    firewall &&
      note(firewall.state === "applied" ? "info" : "warn", `Firewall: ${plain(firewall.message)}.`),
    switchNote(controls.switch),
    warnings.map((text) => note("warn", sentence(`${text}.`))),
    twins.length > 0 &&
      note(
        "warn",
        "It states the same hardware number as ",
        twins.slice(0, 10).map((id) => [deviceLink(id), " "]),
      ),
    taskButtons(data),
  );
}

/** @param {DeviceData["controls"]["switch"]} effect */
function switchNote(effect) {
  if (!effect) return null;

  const isConfirmed = ["quarantined", "released"].includes(effect.state);
  return note(isConfirmed ? "info" : "warn", withCode(`Switch: ${effect.message}.`));
}

/** @param {DeviceData} data */
function identity({ row, comparison }) {
  const lines = entries(FIELDS).flatMap(([field, label]) => {
    const compared = comparison.find((it) => it.field === field);
    const declared = declaredValue(row, field);
    if (!declared && !compared && field !== "contact") return [];
    const differs = compared?.differs && badge(["differs", "alert", "warn"]);
    return [[h("span", { class: "label" }, label), declared || "–", [compared?.observed, differs]]];
  });
  const host = row.hosts[0];
  const observed = [
    ["IP address", row.address],
    ["Host name", host?.hostname],
    ["Open ports", host?.open_ports.join(", ")],
    ["Known from", row.seen_by],
  ].flatMap(([label, it]) => (it ? [[h("span", { class: "label" }, label), "", it]] : []));
  const model = row.class && [h("span", { class: "label" }, "Model's name"), row.class.name, ""];
  const all = [...(model ? [model] : []), ...lines, ...observed];
  const absences = row.absences.map(({ period_ms: { start, end }, reason }) =>
    h("p", { class: "foot" }, `Planned absence: ${dateTime(start)} to ${dateTime(end)}. ${reason}`),
  );
  const table = simpleTable("Declared and observed", ["Field", "Declared", "Observed"], all);
  const notes = row.identity_notes.map((text) => h("p", { class: "foot" }, text));
  return card("Who it is", "comparison", table, notes, absences);
}

/**
 * What is declared of a device, or else of its model. Other names of both apply.
 * @param {Row} row
 * @param {Field} field
 */
function declaredValue(row, field) {
  const own = row.declared[field];
  const isOfClass =
    (field === "criticality" || field === "kind") && row[`${field}_source`] === "class";
  const shared = isOfClass ? row[field] : row.profile?.[field];
  if (!shared || (own && field !== "other_names")) return own;

  return [own, `${shared} (of its model)`].filter(Boolean).join("; ");
}

/** @param {DeviceData} data */
function facts({ facts: all }) {
  const rows = all.map((fact) => [
    h("span", { class: "label" }, FACTS[fact.name] ?? fact.name),
    fact.value,
    h("small", {}, date(fact.first_seen_ms)),
    h("small", {}, date(fact.last_seen_ms), h("br"), `by ${fact.source}`),
  ]);
  const table = simpleTable("Facts", ["Fact", "Value", "First seen", "Last seen"], rows);
  return card("What it says about itself", "facts", rows.length ? table : none("Nothing so far."));
}

/** @param {DeviceData} data */
function findings({ findings: all }) {
  const empty = all ? "None in what Ward has seen of it." : "Not known.";
  if (!all?.length) return card("Findings", "brief", none(empty));
  const rows = all.map((it) => [
    rating(it),
    [findingLink(it), h("small", {}, weakness(it))],
    plain(it.why),
    stateOf(it),
  ]);
  const headings = ["Worst", "Finding", "Why", "State"];
  const others = rows.splice(FINDINGS_SHOWN);
  const summary = h("summary", {}, `${number(others.length)} more`);
  return card(
    "Findings",
    "listed",
    simpleTable("Findings", headings, rows),
    others.length > 0 && h("details", {}, summary, simpleTable("More findings", headings, others)),
  );
}

/** @param {DeviceData} data */
function conversations(data) {
  const { peers, routes, reverse_routes: reverseRoutes = [] } = data.row;
  const byName = peers.toSorted(
    (a, b) => Number(!a.conversation) - Number(!b.conversation) || a.name.localeCompare(b.name),
  );
  const rows = routes.map((it) => [
    it.service,
    it.from.join(", "),
    `${it.listen} at ${it.edge}`,
    it.server,
  ]);
  const reverse = reverseRoutes.map((it) => [
    it.service,
    it.from.join(", "),
    Object.entries(it.listeners)
      .map(([core, listen]) => `${listen} at ${core}`)
      .join(", "),
    it.target,
  ]);
  return card(
    "Conversations",
    "conversations",
    peers.length === 0 && none("It has not talked to anybody."),
    byName.map((peer) => conversation(peer, data)),
    data.row.protection_note !== "" && none(data.row.protection_note),
    rows.length > 0 && simpleTable("Routes", ["Route to", "From", "Connects to", "Server"], rows),
    reverse.length > 0 &&
      simpleTable("Reverse routes", ["Reverse route", "From", "Connects to", "Device"], reverse),
  );
}

/**
 * @param {Peer} peer
 * @param {DeviceData} data
 */
function conversation(peer, { row, history, now_ms: nowMs }) {
  const it = peer.conversation;
  const points = (/** @type {Series[]} */ all) =>
    all.find(
      ({ conversation: id }) =>
        id.service === peer.name && id.protocol === peer.protocol && id.reverse === it?.id.reverse,
    )?.points ?? [];
  const about = [
    peer.protocol.toUpperCase(),
    it?.message_kinds.join(", "),
    it?.id.reverse && "the server connects",
    peer.device_port && `connects to the device's port ${peer.device_port}`,
    peer.refused && "refused",
    `last ${ago(peer.last_seen_ms, nowMs)}`,
    it?.answers?.accepted_ms && `accepted ${ago(it.answers.accepted_ms, nowMs)}`,
    it?.answers?.rejections && `${it.answers.rejections} rejected (${it.answers.rejection})`,
  ];
  return h(
    "article",
    { "data-key": `${peer.name} ${peer.protocol} ${peer.device_port ?? it?.id.reverse}` },
    h(
      "header",
      {},
      h("h3", {}, peer.name),
      h("span", {}, about.filter(Boolean).join(" · ")),
      marked(PROTECTIONS[peer.protection]),
    ),
    it && path(row, peer, it),
    it &&
      history &&
      h(
        "div",
        { class: "plots" },
        plot(DAY, points(history.hours), nowMs),
        plot(YEAR, points(history.days), nowMs),
      ),
  );
}

/**
 * Each hop from the device to its server, with how it is protected.
 * @param {Row} row
 * @param {Peer} peer
 * @param {NonNullable<Peer["conversation"]>} it
 */
function path(row, peer, it) {
  const stop = (/** @type {string} */ name) => h("b", {}, name);
  const hop = (/** @type {string} */ security, /** @type {string} */ label) =>
    h("span", { class: `hop ${security}` }, label);
  const last = (/** @type {string} */ tls, link = "") => {
    if (tls.startsWith("TLS") || peer.protection === "all_the_way")
      return hop("encrypted", tls.replace(/^(none)?$/, "TLS"));
    return hop("last_metre", tls ? `${link}not encrypted` : "not known");
  };
  const middle =
    peer.protection === "plaintext"
      ? [hop("unprotected", "plain text, past the tunnel")]
      : [hop("encrypted", "encrypted tunnel"), stop(it.core || "core"), last(it.server_tls)];
  return h(
    "p",
    { class: "path" },
    stop(row.id),
    last(it.device_tls, row.last_metre === "cable" ? "own cable, " : ""),
    stop(it.edge),
    middle,
    stop(it.server || peer.name),
  );
}

/** @param {DeviceData} data */
function containment({ orders }) {
  if (!orders) return card("Containment", "brief", none("Not known."));
  const rows = orders.map((order) => [dateTime(order.time_ms), order.action, order.by, order.case]);
  const table = simpleTable("Containment orders", ["When", "Order", "By", "Case"], rows);
  return rows.length > 0 && card("Containment", "orders", table);
}

/** @param {DeviceData} data */
function events({ events: all, history, without_payloads_at: cores, has_former_archive }) {
  const others = all.filter(
    (it) => !["refused", "archive_gap", "alarm", "audited"].includes(it.kind),
  );
  const audited = all.filter((it) => it.kind === "audited");
  const omission = `It archives no payloads at ${cores.join(", ")}: its traffic is only counted.`;
  const former = "What was lost with a former archive is not listed. See `ward archive register`.";
  const unlisted = [
    ...(cores.length > 0 ? [note("info", omission)] : []),
    ...(has_former_archive ? [note("info", ...withCode(former))] : []),
  ];
  return [
    eventCard(
      "Refusals",
      all.filter((it) => it.kind === "refused"),
    ),
    audited.length > 0 && eventCard("Forwarded in audit mode", audited),
    eventCard("Gaps in the archive", history?.gaps, unlisted.length > 0 && h("div", {}, unlisted)),
    eventCard("Other events", others),
  ];
}

/**
 * @param {string} title
 * @param {collector.Event[] | undefined} all
 * @param {import("./dom.js").Child} remark What no event shows. It replaces "None."
 */
function eventCard(title, all, remark = false) {
  if (!all) return card(title, "events brief", remark, none("Not known."));
  if (all.length === 0) return card(title, "events brief", remark || none("None."));
  const list = (/** @type {collector.Event[]} */ some) =>
    h(
      "ul",
      {},
      some.map((it) =>
        h(
          "li",
          { "data-key": it.id },
          h("time", {}, dateTime(it.time_ms)),
          h("span", {}, plain(it.message)),
          h("small", {}, it.gateway),
        ),
      ),
    );
  const older = all.slice(EVENTS_SHOWN);
  const more = h("details", {}, h("summary", {}, count(older.length, "older event")), list(older));
  return card(title, "events", remark, list(all.slice(0, EVENTS_SHOWN)), older.length > 0 && more);
}

/** @param {DeviceData} data */
function certificates({ certificates: all, now_ms: nowMs }) {
  if (all.length === 0) return card("Certificates", "brief", none("None."));
  const rows = all.map(({ certificate: it }) => {
    const left = it.not_after_ms - nowMs;
    const warning =
      it.usage === "tunnel"
        ? left < 0 && badge(["ended", "dash", "plain"])
        : left < 30 * DAY_MS && badge([left < 0 ? "ended" : "soon", "alert", "warn"]);
    const end = h("span", { class: "nowrap" }, dateTime(it.not_after_ms));
    const hash = h("code", { title: it.sha256 }, it.sha256.slice(0, 12));
    return [USAGES[it.usage] ?? it.usage, it.subject, [end, warning], hash];
  });
  const table = simpleTable("Certificates", ["Use", "Subject", "Valid until", "SHA-256"], rows);
  return card("Certificates", "certificates", table);
}
