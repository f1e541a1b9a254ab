// Ward itself: what waits for approval, its weaknesses, its processes, backups, seals and keys.

import { ApiError, get } from "./api.js";
import { approvalsSection } from "./approvals.js";
import { ChangeDialog } from "./dialog.js";
import { h, onAction, update } from "./dom.js";
import { date, duration, sentence } from "./format.js";
import { ago, badge, card, marked, none, simpleTable, withCode } from "./labels.js";
import { changer, pageQuery, pager, searchField } from "./lists.js";
import { RestrictedRead, unavailable } from "./restricted.js";
import { warningNotes } from "./warnings.js";

/** Keys and seals are read again after this time. */
const AUDITED_AGE_MS = 300_000;

/** @type {Record<SystemItem["state"], import("./labels.js").Label>} */
const HEALTH = {
  good: ["OK", "check", "good"],
  bad: ["Problem", "alert", "bad"],
  unknown: ["Unknown", "question", "warn"],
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
  const element = h("div", { class: "stack" }, title, approvalsSection(), sections, keysCard);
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
      update(sections, health(data, true));
      update(keys, keyTable(data));
    },
    setOutdated: () => shown && update(sections, health(shown, false)),
  };
}

/**
 * @param {Shown} data
 * @param {boolean} isCurrent
 */
function health(data, isCurrent) {
  const list = (/** @type {SystemItem[]} */ items) => {
    const lines = items.map(({ name, state, text }) => {
      const label = HEALTH[state === "good" && !isCurrent ? "unknown" : state];
      const mark = label === HEALTH.good ? marked(label) : badge(label);
      const about = [name && h("b", {}, `${name}: `), ...withCode(sentence(text))];
      return h("li", {}, mark, h("span", {}, about));
    });
    return h("ul", {}, lines);
  };
  return [
    card("Nodes", "events", list(data.nodes)),
    card("Gateways", "events", list(data.gateways)),
    card("Backups", "events", list(data.backups)),
    card("Seals", "events", list(data.seals), sealTable(data)),
    card("SIEM", "events", list(data.siem)),
    card("Security", "", security(isCurrent ? data.warnings : null)),
  ];
}

/** @param {SystemData["warnings"]} warnings */
function security(warnings) {
  if (!warnings) return none("Unknown: the cluster does not answer.");
  if (warnings.length === 0) return none(marked(["Every check has passed.", "check", "good"]));
  const texts = warnings.map((it) => `${it.text} ${it.remedy}`);
  return h("div", { class: "notes" }, warningNotes(texts));
}

/** @param {Shown} data */
function sealTable({ listed, status }) {
  if (listed instanceof ApiError) return unavailable(listed, "the list of seals");
  const rows = listed.map((it) => [
    it.name,
    SEAL_KINDS[it.kind] ?? "Unknown",
    it.is_pending ? "Not in use before its first proof" : ago(it.proved_ms, status.now_ms),
  ]);
  return simpleTable("Seals", ["Seal", "Kind", "Last proved"], rows);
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
  const { fields } = new ChangeDialog({
    id: name,
    path: "rotate",
    title: `Rotate ${name}`,
    verb: "Rotate",
    change() {
      onSend();
      return { version };
    },
    done: (answer) => done(`${name} now has version ${answer.version}.`),
  });
  const text = `A new version replaces version ${version} for new data. Older data stays readable.`;
  fields.append(h("p", {}, text));
}
