// The dialogs that decide about a finding. Each shows the devices as they were when it was opened,
// and the console refuses the decision if they have changed since.

import { ChangeDialog } from "./dialog.js";
import { h } from "./dom.js";
import { choice, setShown, textField } from "./fields.js";
import { DAY_MS, count, date, sentence } from "./format.js";
import { note } from "./labels.js";
import { PATCH_STATES, QUESTION, isOfScanner } from "./ratings.js";
import { scopeFields, scopeOf, targets } from "./scope.js";

/**
 * @typedef {object} Draft
 * @property {string} action A key of `ACTIONS`.
 * @property {FindingData} data
 * @property {Occurrence[]} selected
 * @property {Record<string, string>} [values] What was entered before.
 */

/** By the number of the finding. An approval is for exactly one request, so it is remembered. */
/** @type {Map<number, {draft: Draft, message: string}>} */
export const waitingDecisions = new Map();

/** The label of each action, and its effect. */
/** @type {Record<string, [label: string, effect: string]>} */
export const ACTIONS = {
  declare: [
    "Answer",
    "Your answer is stored with the model. Where a device has its own value, it replaces that.",
  ],
  confirm_ends: [
    "Confirm later support",
    "These devices have a later end of support than their model. Confirm it only if a contract " +
      "or the maker says so.",
  ],
  affected: ["Affected", "The question becomes a finding of this advisory."],
  not_affected: ["Not affected", "It opens again on a device whose version changes."],
  another_product: [
    "Another product",
    "This advisory is about something else. That holds for all versions, until the model's names " +
      "or the advisory's products or description change.",
  ],
  not_ours: [
    "Not ours",
    "We have none of the products in question. Every other question about them is answered " +
      "too, now and later. A model that is added later is asked about again.",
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
const REASONS_SHOWN = 6;

/** The label of the answer, by the rules that ask for a fact of the inventory. */
/** @type {Record<string, string>} */
export const ASKED_FACTS = {
  "unclear-system": "Operating system, with edition and release",
  "unnamed-model": "Name under which the product is sold",
};

/**
 * What this identity can do with the finding now, with the labels.
 * @param {FindingData} data
 * @returns {[action: string, label: string][]}
 */
export function offeredActions(data) {
  const isAllowed = (/** @type {string} */ action) => {
    if (action === "confirm_ends") return data.buttons.edit && data.unconfirmed_ends > 0;
    return action === "declare" ? data.buttons.edit : data.buttons.decide;
  };
  return Object.entries(ACTIONS)
    .filter(([action]) => isAllowed(action) && fits(action, data))
    .map(([action, [label]]) => [action, label]);
}

/**
 * Whether an action is possible for a finding, for somebody who has the role.
 * @param {string} action
 * @param {SelectedFinding} data
 */
export function fits(action, data) {
  const { rule, state, advisory } = data.finding;
  /** @type {Record<string, boolean>} */
  const conditions = {
    declare: Object.hasOwn(ASKED_FACTS, rule),
    affected: rule === QUESTION,
    not_affected: (!!advisory || isOfScanner(data.finding)) && state !== "not_affected",
    another_product: rule === QUESTION && state !== "not_affected",
    not_ours: rule === QUESTION && data.products.length > 0,
    patch: rule === "advisory",
  };
  return (conditions[action] ?? true) && targets(action, data).length > 0;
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
      return { scope: scopeOf(draft, sent), action: actionOf(action, sent) };
    },
    /** @param {collector.Occurrence[] | null} affected */
    async done(affected) {
      waitingDecisions.delete(data.finding.number);
      await done(`It is recorded for ${id}.`);
      if (affected?.length) dialog.finish(stillOpen(id, action, affected));
    },
    waiting(message) {
      waitingDecisions.set(data.finding.number, { draft: { ...draft, values: sent }, message });
    },
  });
  const fields = fieldsOf(action, data, values);
  const listed = action === "not_ours" && h("b", {}, ` In question: ${data.products.join("; ")}.`);
  dialog.fields.append(h("p", {}, effect, listed), ...scopeFields(draft), ...fields);
  fields[0]?.querySelector("input")?.focus();
}

/**
 * @param {string} id
 * @param {string} action
 * @param {collector.Occurrence[]} devices
 */
function stillOpen(id, action, devices) {
  const reason = (/** @type {collector.Occurrence} */ it) => {
    const why = sentence(it.missing_evidence || it.why);
    const next = "Ward checks again when it reports the new version.";
    return it.stated_version && action === "patch"
      ? `The device still reports ${it.stated_version}. ${why} ${next}`
      : why;
  };
  const reasons = [...new Set(devices.map(reason))];
  const where = count(devices.length, "device");
  const what = action === "patch" ? "version" : "answer";
  const text = `The ${what} is recorded, but ${id} stays open on ${where}`;
  return note("warn", `${text}. ${reasons.slice(0, REASONS_SHOWN).join(" ")}`);
}

/**
 * @param {string} action
 * @param {FindingData} data
 * @param {Record<string, string>} values
 */
function fieldsOf(action, { finding }, values) {
  if (action === "patch") return patchFields(values);
  if (action === "confirm_ends") return [];
  if (action !== "declare") return decisionFields(action, values);

  const label = ASKED_FACTS[finding.rule] ?? "Answer";
  return [textField("value", label, values.value ?? "", { required: true })];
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
 * @param {string} action
 * @param {Record<string, string>} values
 */
export function actionOf(action, values) {
  const { reason, owner = "", until, state, due, work_order, note, version } = values;
  if (action === "declare") return { declare: { value: values.value } };
  if (action === "confirm_ends") return { confirm_ends: {} };
  if (action === "not_ours") return { not_ours: { reason } };
  if (action === "patch" && state === "installed") return { install: { version, work_order } };
  if (action === "patch") {
    return { patch: { state, due: state === "planned" ? due : "", work_order, note } };
  }
  const untilMs = until ? Date.parse(`${until}T23:59:59`) : 0;
  return { decide: { outcome: action, until_ms: untilMs, owner, reason } };
}
