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
 * A hidden input is disabled too, so that it is not required.
 * @param {HTMLElement} label
 * @param {boolean} isShown
 */
export function setShown(label, isShown) {
  label.hidden = !isShown;
  label.querySelector("input")?.toggleAttribute("disabled", !isShown);
}
