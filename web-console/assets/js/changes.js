// The dialogs that contain, release and edit a device, and that name and describe its model.

import { ChangeDialog } from "./dialog.js";
import { h, update } from "./dom.js";
import { choice, modelFields, setShown, textField } from "./fields.js";
import { count } from "./format.js";
import { FIELDS, entries, icon, note, withCode } from "./labels.js";

/** @typedef {(message: string) => Promise<void>} Done */

/** The levels of `ward device contain`. */
export const LEVELS = {
  isolate: ["Isolate", "Its connections through Ward end, until it is released."],
  restrict: ["Restrict", "Through Ward it reaches only the servers that you choose."],
  observe: ["Observe", "Nothing stops; gateways report each connection."],
  revoke: ["Revoke", "Cut off for good. This cannot be undone; its archive stays."],
};

/**
 * @param {Row} row
 * @param {boolean} mayRevoke
 * @param {Done} done
 */
export function contain(row, mayRevoke, done) {
  const { id } = row;
  const through = row.peers.filter((peer) => peer.conversation).map((peer) => peer.name);
  const names = [...new Set([...through, ...row.routes.map((route) => route.service)])].sort();
  const offered = entries(LEVELS).filter(([value]) => mayRevoke || value !== "revoke");
  const levels = offered.map(([value, [label, effect]]) =>
    choice(
      { type: "radio", name: "level", value, checked: value === "isolate" },
      h("b", {}, label),
      h("span", {}, effect),
    ),
  );
  const boxes = names.map((value) => choice({ type: "checkbox", name: "service", value }, value));
  const services = h("fieldset", {}, h("legend", {}, "It may still reach"), boxes);
  const impact = h("div", { role: "status" });
  const known = choice({ type: "checkbox", required: true }, "I know what stops, and whom to call");
  const typed = textField("confirmation", `To revoke, type ${id} again`, "", { required: true });
  const order = (/** @type {FormData} */ values) => {
    const [level, incident, confirmation] = ["level", "case", "confirmation"].map((name) =>
      String(values.get(name) ?? ""),
    );
    const chosen = level === "restrict" ? values.getAll("service") : [];
    return { level, services: chosen, case: incident, confirmation };
  };
  const dialog = new ChangeDialog({
    id,
    title: `Contain ${id}`,
    verb: "Isolate",
    change: (values) => ({ contain: order(values) }),
    async done(warnings) {
      await report(dialog, done, `The order for ${id} is recorded.`, warnings);
    },
  });
  async function showImpact() {
    const chosen = order(dialog.values());
    const { level } = chosen;
    const label = entries(LEVELS).find(([value]) => value === level)?.[1][0];
    dialog.submit.textContent = `${label} ${id}`;
    services.hidden = level !== "restrict";
    setShown(typed, level === "revoke");
    update(impact);
    const effect = (await dialog.preview({ contain: chosen }))?.impact;
    if (!effect) return;
    setShown(known, effect.needs_confirmation && level !== "revoke");
    const lines = effect.sentences.map((text) => h("span", { class: "advice" }, text));
    const className = `note ${effect.needs_confirmation ? "bad" : "warn"}`;
    update(impact, h("p", { class: className }, icon("alert"), h("span", {}, lines)));
  }
  const levelSet = h("fieldset", { class: "levels" }, h("legend", {}, "How far"), levels);
  const incident = textField("case", "Case or ticket (optional)", row.containment?.case_id ?? "");
  dialog.fields.append(levelSet, services, incident, impact, known, typed);
  if (!mayRevoke) {
    const text = "You can isolate the device here. Revoking it for good needs the tool ward.";
    levelSet.after(note("info", text));
  }
  dialog.submit.className = "primary danger";
  for (const set of [levelSet, services]) set.addEventListener("change", showImpact);
  setShown(known, false);
  levelSet.querySelector("input")?.focus();
  return showImpact();
}

/**
 * @param {Row} row
 * @param {Done} done
 */
export function release({ id, containment }, done) {
  const change = () => ({ release: {} });
  const dialog = new ChangeDialog({
    id,
    title: `Release ${id}`,
    verb: `Release ${id}`,
    change,
    done: () => done(`${id} is released.`),
  });
  const by = containment?.by.split("/").at(-1);
  const incident = containment?.case_id ? `, case ${containment.case_id}` : "";
  const text = `This ends the order "${containment?.level}" of ${by}${incident}.`;
  dialog.fields.append(h("p", {}, `${text} The device can then use all its routes again.`));
  return dialog.preview(change());
}

/**
 * @param {string} id
 * @param {Done} done
 */
export async function edit(id, done) {
  /** @type {Row | undefined} */
  let row = undefined;
  const change = (/** @type {FormData} */ values) => {
    const typed = entries(FIELDS).map(([it]) => /** @type {const} */ ([it, values.get(it)]));
    const changed = typed.filter(([it, value]) => row && value !== withoutBreaks(row.declared[it]));
    const revisions = row?.revisions ?? { device: 0, document: 0, class: 0 };
    return { edit: { fields: Object.fromEntries(changed), revisions } };
  };
  const dialog = new ChangeDialog({
    id,
    title: `Edit ${id}`,
    verb: "Save",
    change,
    async done(warnings) {
      await report(dialog, done, `${id} is saved.`, warnings);
    },
  });
  row = (await dialog.preview(change(dialog.values())))?.row;
  if (!row) return;
  const { declared } = row;
  dialog.fields.classList.add("two");
  dialog.fields.append(...entries(FIELDS).map(([it, label]) => textField(it, label, declared[it])));
  dialog.fields.querySelector("input")?.focus();
}

/**
 * @param {DeviceData} data
 * @param {Done} done
 */
export function nameModel({ row, siblings }, done) {
  const change = (/** @type {FormData} */ values) => ({
    name: {
      fingerprint: row.observed?.fingerprint,
      class: Object.fromEntries(values),
      revision: row.revisions.class,
    },
  });
  const dialog = new ChangeDialog({
    id: row.id,
    title: "Name this model",
    verb: "Save",
    change,
    async done(warnings) {
      await report(dialog, done, "It is named.", warnings);
    },
  });
  const scope = `${count(siblings, "device")} with this fingerprint, and for later ones`;
  dialog.fields.append(
    h("p", {}, `The name is for ${scope}. What is declared of a single device comes first.`),
    textField("name", "Name", row.class?.name ?? "", { required: true }),
    textField("vendor", FIELDS.vendor, row.class?.vendor ?? ""),
    textField("criticality", FIELDS.criticality, row.class?.criticality ?? ""),
    textField("kind", FIELDS.kind, row.class?.kind ?? ""),
  );
  if (row.fingerprint_warning) dialog.fields.prepend(note("warn", row.fingerprint_warning));
  dialog.fields.querySelector("input")?.focus();
}

/**
 * @param {Row} row
 * @param {Done} done
 */
export function describeModel({ id, what, profile, revisions }, done) {
  const dialog = new ChangeDialog({
    id,
    title: `Describe ${profile?.model ?? what}`,
    verb: "Save",
    change: (values) => ({
      describe: { fields: Object.fromEntries(values), revision: revisions.profile },
    }),
    done: () => done("The model is saved."),
  });
  dialog.fields.append(...modelFields(profile));
  dialog.fields.querySelector("input")?.focus();
}

/**
 * A text as an input holds it.
 * @param {string} text
 */
function withoutBreaks(text) {
  return text.replace(/[\r\n]/g, "");
}

/**
 * The dialog stays open if there are warnings.
 * @param {ChangeDialog} dialog
 * @param {Done} done
 * @param {string} message
 * @param {string[]} warnings
 * @returns {Promise<void>}
 */
export async function report(dialog, done, message, warnings) {
  await done(message);
  if (warnings.length === 0) return;

  const notes = warnings.map((text) => note("bad", withCode(`Warning: ${text}`)));
  dialog.finish(note("info", message), ...notes);
}
