// The dialog that makes the same decision about several findings of the list.

import { get } from "./api.js";
import { actionOf, decisionFields, productLines } from "./decisions.js";
import { ChangeDialog, dialogButton } from "./dialog.js";
import { h, update } from "./dom.js";
import { choice } from "./fields.js";
import { count, sentence } from "./format.js";
import { note } from "./labels.js";
import { pageQuery } from "./lists.js";
import { QUESTION, findingTitle, rating } from "./ratings.js";

const ACTIONS = {
  accepted: "Accept the risk",
  not_affected: "Not affected",
  another_product: "Another product",
};

/** To what else the answer to a question applies. */
/** @type {Record<string, string>} */
const ALSO = {
  not_affected: ", and to later devices of the same model and version",
  another_product: ", and to all devices of the same model, in any version",
};

/**
 * @param {URLSearchParams} parameters Of the list.
 * @param {() => Promise<void>} refresh
 */
export function decideSeveralButton(parameters, refresh) {
  return dialogButton("decide", "Decide about several…", () => open(parameters, refresh));
}

/**
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 */
async function open(parameters, refresh) {
  /** The ticked findings as they were read, once they are. */
  /** @type {Map<number, Promise<FindingData>>} */
  const ticked = new Map();
  /** @type {FindingData[]} */
  let shown = [];
  const [products, fields] = [h("div"), h("div", { class: "fields" })];
  /** @type {ChangeDialog} */
  const dialog = new ChangeDialog({
    id: "",
    path: "decide-several",
    title: "Decide about several findings",
    verb: "Save",
    change(values) {
      const typed = Object.fromEntries([...values].map(([name, it]) => [name, String(it)]));
      const findings = shown.map((it) => [it.finding.number, it.seen]);
      return { findings, action: actionOf(typed.outcome ?? "", typed) };
    },
    async done(refused) {
      await refresh();
      dialog.finish(result(shown.length, refused));
    },
  });
  /** @type {FindingsData | null} */
  const list = await dialog.load(get("findings", pageQuery(parameters, false)));
  if (!list) return;
  async function showProducts() {
    const loaded = await dialog.load(Promise.all(ticked.values()));
    if (!loaded) return;
    shown = loaded;
    dialog.submit.disabled = shown.length === 0;
    const action = String(dialog.values().get("outcome"));
    update(products, ...shown.map((data) => appliesTo(action, data)));
  }
  const undecided = list.rows.filter((it) => it.open_devices + it.accepted_devices > 0);
  const boxes = undecided.map((it) => {
    const { number, device_ids: ids } = it;
    const devices = count(it.open_devices + it.accepted_devices, "device");
    const more = it.open_devices + it.accepted_devices > ids.length ? ", …" : "";
    const where = h("small", {}, ` ${devices}`, ids.length > 0 && `: ${ids.join(", ")}${more}`);
    const about = h("span", { class: "advice" }, rating(it), where);
    const box = choice({ type: "checkbox" }, h("span", {}, findingTitle(it), about));
    box.addEventListener("change", () => {
      if (!ticked.delete(number)) ticked.set(number, get("finding", { id: `F-${number}` }));
      showProducts();
    });
    return box;
  });
  const outcomes = outcomeField(fields, showProducts);
  const legend = h("legend", {}, boxes.length ? "Findings on this page" : "No finding is open");
  dialog.fields.append(h("fieldset", {}, legend, boxes), outcomes, products, fields);
  dialog.submit.disabled = true;
  dialog.fields.querySelector("input")?.focus();
}

/**
 * Fills `fields` with those of the chosen outcome, and retains what was typed.
 * @param {HTMLElement} fields
 * @param {() => unknown} onChange
 */
function outcomeField(fields, onChange) {
  /** @type {Record<string, string>} */
  const typed = {};
  const show = (/** @type {string} */ action) => {
    for (const input of fields.querySelectorAll("input")) typed[input.name] = input.value;
    fields.replaceChildren(...decisionFields(action, typed));
  };
  const radios = Object.entries(ACTIONS).map(([value, label], index) => {
    const radio = choice({ type: "radio", name: "outcome", value, checked: index === 0 }, label);
    radio.addEventListener("change", () => {
      show(value);
      onChange();
    });
    return radio;
  });
  show("accepted");
  return h("fieldset", {}, h("legend", {}, "Decision"), radios);
}

/**
 * @param {string} action
 * @param {FindingData} data
 */
function appliesTo(action, data) {
  const { number, rule } = data.finding;
  if (action === "another_product" && rule !== QUESTION) {
    return [note("warn", `F-${number} is no question, so it cannot get this answer.`)];
  }
  const later = rule === QUESTION ? (ALSO[action] ?? "") : "";
  const lines = productLines({ action, data, selected: [] }, "finding");
  const text = `For F-${number} it applies to these${later}:`;
  return [h("p", {}, text), h("ul", { class: "products" }, lines)];
}

/**
 * @param {number} total
 * @param {{number: number, reason: string, message: string}[]} refused
 */
function result(total, refused) {
  const lines = refused.map(({ number, reason, message }) =>
    reason === "APPROVAL_REQUIRED"
      ? note("info", `F-${number} waits for a second operator; complete it on the page System.`)
      : note("bad", `F-${number}: ${sentence(message)}`),
  );
  const recorded = `Recorded for ${total - refused.length} of ${count(total, "finding")}.`;
  return [h("p", {}, recorded), ...lines];
}
