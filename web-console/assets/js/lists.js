// What lists share: search, filters and paging. The address has the choice.

import { h } from "./dom.js";
import { number } from "./format.js";

export const PAGE_ROWS = 50;
export const PRINTED_ROWS = 2000;

/**
 * Returns the function that changes parameters of a page, or removes those that are null. Unless
 * the offset is one of them, the list begins again.
 * @param {string} path
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 */
export function changer(path, parameters, refresh) {
  return (/** @type {Record<string, string | null>} */ changes) => {
    for (const [name, value] of Object.entries({ offset: null, ...changes })) {
      if (value === null) parameters.delete(name);
      else parameters.set(name, value);
    }
    history.replaceState(null, "", `#/${path}?${parameters}`);
    return refresh();
  };
}

/**
 * The query of a list: one page, or on paper its beginning.
 * @param {URLSearchParams} parameters
 * @param {boolean} isPrinting
 */
export function pageQuery(parameters, isPrinting) {
  const query = new URLSearchParams(parameters);
  query.set("limit", String(isPrinting ? PRINTED_ROWS : PAGE_ROWS));
  if (isPrinting) query.delete("offset");
  return query;
}

/**
 * @param {URLSearchParams} parameters
 * @param {string} noun
 * @param {string} hint
 */
export function searchField(parameters, noun, hint) {
  return h("input", {
    id: "search",
    type: "search",
    "aria-label": `Search ${noun}`,
    autocomplete: "off",
    placeholder: `Search: ${hint}…`,
    value: parameters.get("search"),
    maxlength: 200,
  });
}

/**
 * A filter whose empty value is its default.
 * @param {URLSearchParams} parameters
 * @param {string} name
 * @param {string} title
 * @param {[value: string, label: string][]} values
 */
export function filter(parameters, name, title, values) {
  const chosen = parameters.get(name) ?? "";
  const isOffered = values.some(([value]) => value === chosen);
  const options = [...values, ...(isOffered ? [] : [[chosen, chosen]])].map(([value, label]) =>
    h("option", { value, selected: value === chosen, "data-key": value }, label),
  );
  const select = h("select", { name }, options);
  return h("label", { class: chosen && "chosen" }, h("span", {}, title), select);
}

/**
 * Makes a search field and the filters below `filters` change the parameters.
 * @param {HTMLInputElement} search
 * @param {HTMLElement} filters
 * @param {ReturnType<typeof changer>} change
 */
export function onFilter(search, filters, change) {
  search.addEventListener("input", () => change({ search: search.value || null }));
  filters.addEventListener("change", ({ target }) => {
    if (target instanceof HTMLSelectElement) change({ [target.name]: target.value || null });
  });
}

/**
 * Its buttons have the action `page`.
 * @param {Rows<unknown>} data
 */
export function pager({ offset, rows, matching }) {
  if (rows.length === matching) return null;
  const button = (/** @type {string} */ label, /** @type {number} */ to) => {
    const isDisabled = String(to <= -PAGE_ROWS || to >= matching);
    const attributes = { "data-action": "page", "data-value": to, "aria-disabled": isDisabled };
    return h("button", attributes, label);
  };
  const range = `${number(offset + 1)} to ${number(offset + rows.length)} of ${number(matching)}`;
  return h(
    "nav",
    { class: "pager", "aria-label": "Rows" },
    h("span", {}, range),
    button("Previous", offset - PAGE_ROWS),
    button("Next", offset + PAGE_ROWS),
  );
}

/** What stands for the devices while there is none: the next steps. */
export function noDevices() {
  return h(
    "p",
    { class: "empty" },
    "There are no devices yet. Name a server:",
    h("br"),
    h("code", {}, "ward service add SERVICE --protocol PROTOCOL --upstream HOST:PORT"),
    h("br"),
    "Then a clinical engineer or administrator presses “Connect a device” or “Import a list” in ",
    h("a", { href: "#/devices" }, "the list of devices"),
    ".",
  );
}
