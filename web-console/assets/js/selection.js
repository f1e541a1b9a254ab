// The ticked rows of a list. They stay ticked on its other pages, until a filter changes.

import { h } from "./dom.js";
import { count, number } from "./format.js";

/** As `SELECTED_MAX` of the console. */
export const SELECTED_MAX = 500;

/**
 * The box of a row, which has the action `select`.
 * @param {string} value
 * @param {string} label
 */
export function rowBox(value, label) {
  const attributes = { type: "checkbox", value, "data-action": "select", "data-value": value };
  return h("input", { ...attributes, "aria-label": `Select ${label}` });
}

/**
 * A live update keeps the boxes, and does not set what is ticked.
 * @param {HTMLElement} root
 * @param {(value: string) => boolean} isSelected
 */
export function showTicks(root, isSelected) {
  for (const box of root.querySelectorAll("input")) {
    if (box.dataset.action === "select") box.checked = isSelected(box.value);
  }
}

/**
 * The line above a list. Its own buttons have the actions `select-all` and `select-none`.
 * @param {{selected: number, selectable: number, noun: string}} counts
 * @param {Record<string, string>} actions The label of each that applies to the selected rows.
 */
export function selectionBar({ selected, selectable, noun }, actions) {
  if (selectable === 0 && selected === 0) return null;

  const button = (/** @type {string} */ action, /** @type {string} */ label, isOff = false) => {
    const attributes = { "data-action": action, "data-key": action, "aria-disabled": `${isOff}` };
    return h("button", attributes, label);
  };
  const all =
    selectable >= SELECTED_MAX ? `the first ${SELECTED_MAX}` : `all ${number(selectable)}`;
  const text = selected ? `${count(selected, noun)} selected` : "Nothing selected";
  return h(
    "div",
    { class: "selection" },
    button("select-all", `Select ${all}`),
    button("select-none", "Select none", selected === 0),
    h("span", { role: "status" }, text),
    Object.entries(actions).map(([action, label]) => button(action, label, selected === 0)),
  );
}
