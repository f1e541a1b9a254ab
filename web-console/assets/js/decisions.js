// The dialogs that decide about a finding. Each shows the devices as they were when it was opened,
// and the console refuses the decision if they have changed since.

import { ChangeDialog } from "./dialog.js";
import { h, update } from "./dom.js";
import { choice, setShown, textField } from "./fields.js";
import { DAY_MS, count, date, number, sentence } from "./format.js";
import { note } from "./labels.js";
import { PATCH_STATES, QUESTION, modelOf } from "./ratings.js";

/**
 * @typedef {object} Draft
 * @property {string} action An outcome, or `patch`.
 * @property {FindingData} data
 * @property {Occurrence[]} selected
 * @property {Record<string, string>} [values] What was entered before.
 */

/** By the number of the finding. An approval is for exactly one request, so it is remembered. */
/** @type {Map<number, {draft: Draft, message: string}>} */
export const waitingDecisions = new Map();

/** The label of each action, and its effect. */
/** @type {Record<string, [label: string, effect: string]>} */
const ACTIONS = {
  affected: ["Affected", "The question becomes a finding of this advisory."],
  not_affected: ["Not affected", "It opens again on a device whose version changes."],
  another_product: [
    "Another product",
    "It holds for all versions, and opens again when the model or the advisory changes.",
  ],
  accepted: ["Accept", "It opens again after the last day, or on a device whose version changes."],
  patch: [
    "Set patch state",
    "This does not close the finding; a fixed version does. " +
      "A new version also reopens the device's other findings that were accepted or not affected.",
  ],
  withdrawn: ["Reopen", "The decision in force is withdrawn. The history retains it."],
};

const ACCEPTANCE_DAYS = 90;
const PRODUCTS_SHOWN = 6;

/**
 * What this identity can do with the finding now, with the labels.
 * @param {FindingData} data
 * @returns {[action: string, label: string][]}
 */
export function offeredActions({ finding, groups, buttons }) {
  if (!buttons.decide) return [];
  /** @type {Record<string, boolean>} */
  const isOffered = {
    affected: finding.rule === QUESTION,
    not_affected: !!finding.advisory && finding.state !== "not_affected",
    another_product: finding.rule === QUESTION && finding.state !== "not_affected",
    accepted: true,
    patch: finding.rule === "advisory",
    withdrawn: true,
  };
  return Object.entries(ACTIONS)
    .filter(([action]) => isOffered[action] && targets(action, groups).length > 0)
    .map(([action, [label]]) => [action, label]);
}

/**
 * @param {Draft} draft
 * @param {(message: string) => Promise<void>} done
 */
export function openDecision(draft, done) {
  const { action, data, values = {} } = draft;
  const [label, effect] = ACTIONS[action] ?? [action, ""];
  const id = `F-${data.finding.number}`;
  /** @type {Record<string, string>} */
  let sent = {};
  const dialog = new ChangeDialog({
    id,
    path: "decide",
    title: `${label}: ${id}`,
    verb: action === "accepted" || action === "withdrawn" ? `${label} ${id}` : "Save",
    change(form) {
      sent = Object.fromEntries([...form].map(([name, value]) => [name, String(value)]));
      return { scope: scopeOf(draft, sent.scope), action: actionOf(action, sent) };
    },
    /** @param {collector.Occurrence[] | null} affected */
    async done(affected) {
      waitingDecisions.delete(data.finding.number);
      await done(`It is recorded for ${id}.`);
      if (affected?.length) dialog.finish(stillAffected(id, affected));
    },
    waiting(message) {
      waitingDecisions.set(data.finding.number, { draft: { ...draft, values: sent }, message });
    },
  });
  const products = h("ul", { class: "products", "aria-label": "It applies to" });
  const scopes = scopeField(draft);
  const fields = action === "patch" ? patchFields(values) : decisionFields(action, values);
  dialog.fields.append(h("p", {}, effect), scopes, products, ...fields);
  const showProducts = () => update(products, productLines(draft, dialog.values().get("scope")));
  scopes.addEventListener("change", showProducts);
  showProducts();
  fields[0]?.querySelector("input")?.focus();
}

/**
 * @param {string} id
 * @param {collector.Occurrence[]} devices
 */
function stillAffected(id, devices) {
  const reason = (/** @type {collector.Occurrence} */ it) => {
    const why = sentence(it.missing_evidence || it.why);
    const next = "Ward checks again when it reports the new version.";
    return it.stated_version
      ? `The device still reports ${it.stated_version}. ${why} ${next}`
      : why;
  };
  const reasons = [...new Set(devices.map(reason))];
  const where = count(devices.length, "device");
  const text = `The version is recorded, but ${id} stays open on ${where}`;
  return note("warn", `${text}. ${reasons.slice(0, PRODUCTS_SHOWN).join(" ")}`);
}

/**
 * The devices that an action applies to when none is selected, as `findings::decide` chooses them.
 * @param {string} action
 * @param {DeviceGroup[]} groups
 */
function targets(action, groups) {
  const having = (/** @type {FindingState[]} */ ...states) =>
    groups.filter((it) => states.includes(it.state));
  if (action === "withdrawn") return groups.filter((it) => it.has_decision);
  if (action === "patch") return having("open", "accepted");
  if (action !== "accepted") return groups;
  return having("open").length > 0 ? having("open") : having("accepted");
}

/** @param {Draft} draft */
function scopeField({ action, data, selected, values }) {
  const all = targets(action, data.groups).reduce((sum, it) => sum + it.count, 0);
  const devices = count(all, "device");
  const isAnswer = data.finding.rule === QUESTION && action.endsWith("affected");
  const isForAllVersions = action === "another_product";
  const isForModel = isForAllVersions || (isAnswer && data.groups.every((it) => it.version));
  const others = isForAllVersions ? "all of this model" : "later ones of this model and version";
  const scopes = [
    ["devices", selected.length > 0 && `The selected: ${count(selected.length, "device")}`],
    ["finding", isForModel ? `${devices}, and ${others}` : devices],
    [
      "class",
      action !== "patch" &&
        !isForModel &&
        `${devices}, and all of their class with these versions, later ones too`,
    ],
  ].filter(([, text]) => text);
  const chosen = values?.scope ?? scopes[0]?.[0];
  const radios = scopes.map(([value, text]) =>
    choice({ type: "radio", name: "scope", value, checked: value === chosen }, text),
  );
  return h("fieldset", {}, h("legend", {}, "For"), radios);
}

/**
 * @param {Draft} draft
 * @param {FormDataEntryValue | null} scope
 */
export function productLines({ action, data, selected }, scope) {
  const all =
    scope === "devices"
      ? selected.map((it) => ({ ...it, count: 1 }))
      : targets(action, data.groups);
  /** @type {Map<string, number>} */
  const counts = new Map();
  for (const it of all) {
    const name = `${modelOf(it) || "unknown model"}, version ${it.version || "unknown"}`;
    counts.set(name, (counts.get(name) ?? 0) + it.count);
  }
  const lines = [...counts].map(([name, value]) => h("li", {}, `${number(value)} × ${name}`));
  const more = lines.splice(PRODUCTS_SHOWN).length;
  return [
    ...lines,
    more > 0 && h("li", {}, `and ${number(more)} more, as in the table of devices`),
  ];
}

/**
 * @param {string} action
 * @param {Record<string, string>} values
 */
export function decisionFields(action, { reason = "", owner = "", until }) {
  const why = textField("reason", "Reason", reason, { required: true, maxlength: 2000 });
  if (action !== "accepted") return [why];
  const last = until ?? date(Date.now() + ACCEPTANCE_DAYS * DAY_MS);
  const days = { type: "date", required: true, min: date(Date.now()), max: "2999-12-31" };
  const who = textField("owner", "Owner (if empty, you)", owner, { maxlength: 256 });
  return [why, h("div", { class: "fields two" }, who, textField("until", "Last day", last, days))];
}

/** @param {Record<string, string>} values */
function patchFields({ state = "planned", due = "", work_order: order = "", note = "", version }) {
  const radios = Object.entries({ ...PATCH_STATES, installed: "Installed" }).map(([value, text]) =>
    choice({ type: "radio", name: "state", value, checked: value === state }, text),
  );
  const states = h("fieldset", {}, h("legend", {}, "The patch is"), radios);
  const installed = textField("version", "Version that the devices show now", version ?? "", {
    required: true,
  });
  const day = textField("due", "Day, if it is planned", due, { type: "date", max: "2999-12-31" });
  const workOrder = textField("work_order", "Work order (optional)", order, { maxlength: 256 });
  const remark = textField("note", "Note (optional)", note, { maxlength: 2000 });
  const show = () => {
    const isInstalled = !!states.querySelector("[value=installed]:checked");
    setShown(installed, isInstalled);
    for (const field of [day, remark]) setShown(field, !isInstalled);
  };
  states.addEventListener("change", show);
  show();
  return [states, h("div", { class: "fields two" }, installed, day, workOrder), remark];
}

/**
 * @param {Draft} draft
 * @param {string | undefined} scope
 */
function scopeOf({ data, selected }, scope) {
  if (scope === "devices") return { devices: selected.map((it) => [it.device_id, it.seen]) };
  return scope === "class" ? { class: data.seen } : { finding: data.seen };
}

/**
 * @param {string} action
 * @param {Record<string, string>} values
 */
export function actionOf(action, values) {
  const { reason, owner = "", until, state, due, work_order, note, version } = values;
  if (action === "patch" && state === "installed") return { install: { version, work_order } };
  if (action === "patch") {
    return { patch: { state, due: state === "planned" ? due : "", work_order, note } };
  }
  const untilMs = until ? Date.parse(`${until}T23:59:59`) : 0;
  return { decide: { outcome: action, until_ms: untilMs, owner, reason } };
}
