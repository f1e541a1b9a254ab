// What the page stores in the browser. Where storage is forbidden, it lasts until the next load.

/** @typedef {"key" | "theme" | "columns" | "return-to" | "organization" | "dismissed"} Name */

/** @type {Map<Name, string>} */
const fallback = new Map();

/** @param {Name} name */
export function load(name) {
  try {
    return localStorage.getItem(`ward-${name}`) ?? fallback.get(name) ?? "";
  } catch {
    return fallback.get(name) ?? "";
  }
}

/**
 * @param {Name} name
 * @param {string} value
 */
export function store(name, value) {
  try {
    localStorage.setItem(`ward-${name}`, value);
  } catch {
    fallback.set(name, value);
  }
}
