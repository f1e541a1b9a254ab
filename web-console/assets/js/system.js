// Ward itself: what waits for approval, its weaknesses, its processes, backups, seals and keys.

import { ApiError, get } from "./api.js";
import { approvalsSection } from "./approvals.js";
import { report } from "./changes.js";
import { ChangeDialog } from "./dialog.js";
import { h, onAction, update } from "./dom.js";
import { count, date, duration } from "./format.js";
import {
  ago,
  badge,
  card,
  entries,
  marked,
  none,
  note,
  simpleTable,
  systemLine,
} from "./labels.js";
import { changer, pageQuery, pager, searchField } from "./lists.js";
import { RestrictedRead, unavailable } from "./restricted.js";
import { detailLines, warningNotes } from "./warnings.js";

const ACCEPTED =
  "Accepted risk: the sole administrator, or whoever has one of the two keys, acts alone.";

/** Keys and seals are read again after this time. */
const AUDITED_AGE_MS = 300_000;

/** @type {Record<SystemItem["state"], import("./labels.js").Label>} */
const HEALTH = {
  good: ["OK", "check", "good"],
  bad: ["Problem", "alert", "bad"],
  warning: ["Warning", "alert", "warn"],
  pending: ["Pending", "pause", "warn"],
  unknown: ["Unknown", "question", "warn"],
  unused: ["Not set up", "info", "plain"],
};

/** @type {Record<SystemSection, string>} */
const SECTIONS = {
  nodes: "Nodes",
  gateways: "Gateways",
  routes: "Routes",
  network: "Firewalls and RADIUS",
  disks: "Disks",
  backups: "Backups",
  seals: "Seals",
  kmip: "KMIP",
  siem: "SIEM",
  versions: "Versions",
};

/** @type {Record<string, string>} */
const SEAL_KINDS = { file: "A file on each node", shares: "Shares", pkcs11: "A hardware token" };

/** @typedef {SystemData & {keys: KeysData | ApiError, listed: ListedSeal[] | ApiError}} Shown */

/**
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 * @returns {Page<Shown>}
 */
export function systemPage(parameters, refresh) {
  const [sections, keys] = [h("div", { class: "system" }), h("div")];
  const search = searchField(parameters, "keys", "how a key's name begins");
  const announcement = h("p", { class: "foot", role: "status" });
  const keysCard = card("Keys", "listed keys", search, announcement, keys);
  const title = h("h1", {}, "System");
  const [top, weaknesses] = [h("div", { class: "verdict" }), h("div", { class: "security" })];
  const parts = [title, top, approvalsSection(), sections, weaknesses, keysCard];
  const element = h("div", { class: "stack" }, parts);
  const showHealth = (/** @type {Shown} */ data, /** @type {boolean} */ isCurrent) => {
    update(top, verdict(data, isCurrent));
    update(sections, health(data, isCurrent));
    update(weaknesses, card("Security", "", security(isCurrent ? data.warnings : null)));
  };
  const change = changer("system", parameters, refresh);
  /** @type {RestrictedRead<KeysData>} */
  const keysRead = new RestrictedRead("keys", AUDITED_AGE_MS);
  /** @type {RestrictedRead<ListedSeal[]>} */
  const sealsRead = new RestrictedRead("seals", AUDITED_AGE_MS);
  /** @type {Shown | undefined} */
  let shown;
  const done = async (/** @type {string} */ message) => {
    keysRead.invalidate();
    await refresh();
    announcement.textContent = message;
  };
  // Not for each letter, since each read is audited.
  search.addEventListener("change", () => change({ search: search.value || null }));
  onAction(keysCard, {
    page: (offset) => change({ offset }),
    rotate(name) {
      const all = !shown || shown.keys instanceof ApiError ? [] : shown.keys.keys.rows;
      const key = all.find((it) => it.name === name);
      if (key) rotate(key, done, () => keysRead.invalidate());
    },
  });
  return {
    title: "System",
    element,
    async load() {
      const reads = [keysRead.get(pageQuery(parameters, false)), sealsRead.get()];
      const [system, page, listed] = await Promise.all([get("system"), ...reads]);
      return { ...system, keys: page, listed };
    },
    show(data) {
      shown = data;
      showHealth(data, true);
      update(keys, keyTable(data));
    },
    setOutdated: () => shown && showHealth(shown, false),
  };
}

/**
 * The worst of all sections. Warnings count also when they are put away.
 * @param {Shown} data
 * @param {boolean} isCurrent
 */
function verdict(data, isCurrent) {
  const states = ["bad", "warning", "pending", "unknown"];
  const [bad, warning, pending, unknown] = states.map((state) => {
    const worstOf = (/** @type {{ state: string }[]} */ rows) =>
      states.find((worst) => rows.some((it) => it.state === worst));
    const found = entries(SECTIONS).filter(([key]) => worstOf(data[key]) === state);
    return found.map(([, title]) => title).join(", ");
  });
  const warnings = openWarnings(data.warnings ?? []).length;
  const text = [
    bad && `Problems: ${bad}.`,
    warning && `Warnings: ${warning}.`,
    pending && `Pending: ${pending}.`,
    unknown && `Not known: ${unknown}.`,
    !isCurrent && "Nothing here is current.",
    warnings > 0 && `${count(warnings, "warning")} about security, below.`,
  ].filter(Boolean);
  if (text.length > 0) return note(bad ? "bad" : "warn", h("b", {}, text.join(" ")));
  return h("p", { class: "note good" }, marked(["All is well.", "check", "good"]));
}

/**
 * @param {Shown} data
 * @param {boolean} isCurrent
 */
function health(data, isCurrent) {
  const list = (/** @type {SystemItem[]} */ items) => {
    const lines = items.map((item) => {
      const label = HEALTH[item.state === "good" && !isCurrent ? "unknown" : item.state];
      const mark = label === HEALTH.good ? marked(label) : badge(label);
      return h("li", {}, mark, h("span", {}, systemLine(item)));
    });
    return h("ul", {}, lines);
  };
  const kmipLink = (/** @type {SystemSection} */ key) =>
    key === "kmip" &&
    data.kmip.some((it) => it.state !== "unused") &&
    h("p", { class: "foot" }, h("a", { href: "#/kmip" }, "Scopes and objects"));
  return entries(SECTIONS).map(([key, title]) =>
    card(title, "events", list(data[key]), key === "seals" && sealTable(data), kmipLink(key)),
  );
}

/** @param {SystemData["warnings"]} warnings */
function security(warnings) {
  if (!warnings) return none("Unknown: the cluster does not answer.");
  if (warnings.length === 0) return none(marked(["Every check has passed.", "check", "good"]));

  const accepted = warnings.filter((it) => it.accepted).map((it) => it.text);
  const risk = accepted.length > 0 && note("info", ACCEPTED, detailLines(accepted));
  return h("div", { class: "notes" }, warningNotes(openWarnings(warnings)), risk);
}

/**
 * The texts of those that are not accepted. All that one person can do is one, with details.
 * @param {NonNullable<SystemData["warnings"]>} warnings
 */
function openWarnings(warnings) {
  const open = warnings.filter((it) => !it.accepted);
  const alone = open.filter((it) => it.id.startsWith("alone-"));
  const others = open.filter((it) => !alone.includes(it)).map((it) => `${it.text} ${it.remedy}`);
  if (!alone[0]) return others;

  const headline = `Dangerous actions lack a two-person rule. ${alone[0].remedy}`;
  return [[headline, ...alone.map((it) => it.text)].join("\n"), ...others];
}

/** @param {Shown} data */
function sealTable({ listed, status }) {
  if (listed instanceof ApiError) return unavailable(listed, "the list of seals");
  const rows = listed.map((it) => [
    it.name,
    SEAL_KINDS[it.kind] ?? "Unknown",
    it.is_pending ? "Not in use before its first test" : ago(it.proved_ms, status.now_ms),
  ]);
  return simpleTable("Seals", ["Seal", "Kind", "Last tested by a person"], rows);
}

/** @param {Shown} data */
function keyTable({ keys: data, status }) {
  if (data instanceof ApiError) return unavailable(data, "the keys");
  const { rows } = data.keys;
  if (rows.length === 0) return none("No key matches. Those of devices begin with “device/”.");
  const cells = rows.map((it) => {
    const action = { "data-action": "rotate", "data-value": it.name };
    const button = h("button", { ...action, "aria-label": `Rotate ${it.name}` }, "Rotate…");
    const next = it.due_ms ? date(it.due_ms) : "Only by hand";
    return [
      [h("b", {}, it.name), " ", !it.is_enabled && badge(["Disabled", "stop", "warn"])],
      it.version,
      duration(status.now_ms - it.created_ms),
      it.is_overdue ? badge([`Overdue since ${next}`, "alert", "warn"]) : next,
      ...(data.may_rotate ? [it.is_enabled && button] : []),
    ];
  });
  const headings = ["Key", "Version", "Age", "Next rotation"];
  if (data.may_rotate) headings.push("Action");
  return [simpleTable("Keys", headings, cells, (index) => rows[index]?.name), pager(data.keys)];
}

/**
 * @param {ListedKey} key
 * @param {(message: string) => Promise<void>} done
 * @param {() => void} onSend The key may change also if the request fails.
 */
function rotate({ name, version }, done, onSend) {
  const dialog = new ChangeDialog({
    id: name,
    path: "rotate",
    title: `Rotate ${name}`,
    verb: "Rotate",
    change() {
      onSend();
      return { version };
    },
    async done(answer) {
      await report(dialog, done, `${name} now has version ${answer.version}.`, answer.warnings);
    },
  });
  const text = `A new version replaces version ${version} for new data. Older data stays readable.`;
  dialog.fields.append(h("p", {}, text));
}
