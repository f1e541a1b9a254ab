// The fields of dialogs.

import { DEVICE_FIELDS } from "./device-fields.js";
import { h } from "./dom.js";

/**
 * @param {import("./dom.js").Attributes} attributes
 * @param {import("./dom.js").Child[]} label
 */
export function choice(attributes, ...label) {
  return h("label", { class: "choice" }, h("input", attributes), ...label);
}

/**
 * @param {string} name
 * @param {string} label
 * @param {string} value
 * @param {import("./dom.js").Attributes} more
 */
export function textField(name, label, value, more = {}) {
  const values = DEVICE_FIELDS.find((field) => field.name === name && field.values.length)?.values;
  const list = values && `${name}-values`;
  const input = h("input", { name, value, list, autocomplete: "off", ...more });
  const options =
    values &&
    h(
      "datalist",
      { id: list },
      values.map((it) => h("option", { value: it })),
    );
  return h("label", { class: "text" }, h("span", {}, label), input, options);
}

/**
 * @param {string} name
 * @param {string} label
 * @param {[value: string, text: string][]} choices
 * @param {string} chosen With several choices and none chosen, the person must choose.
 */
export function selectField(name, label, choices, chosen = "") {
  const options = choices.map(([value, text]) =>
    h("option", { value, selected: value === chosen }, text),
  );
  const empty = choices.length !== 1 && !chosen && h("option", { value: "" }, "Choose…");
  const select = h("select", { name, required: true }, empty, options);
  return h("label", { class: "text" }, h("span", {}, label), select);
}

/**
 * A hidden input is disabled too, so that it is not required.
 * @param {HTMLElement} label
 * @param {boolean} isShown
 */
export function setShown(label, isShown) {
  label.hidden = !isShown;
  label.querySelector("input")?.toggleAttribute("disabled", !isShown);
}

/**
 * The fields of a model, with what they are for.
 * @param {Row["profile"]} profile
 */
export function modelFields(profile) {
  const fields = DEVICE_FIELDS.filter((field) => field.is_of_model);
  const scope = "This is for all devices of the model, and for later ones.";
  return [
    h("p", {}, `${scope} What is declared of a single device comes first.`),
    ...fields.map(({ name, label }) => textField(name, label, profile?.[name] ?? "")),
    h("p", {}, "Put commas between names and order numbers. Write a day as YYYY-MM-DD."),
  ];
}
