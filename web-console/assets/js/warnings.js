// Warnings that a person can put away in this browser. One comes back when its text changes, and
// after a week. That a page is out of date is never put away.

import { h, onAction } from "./dom.js";
import { DAY_MS, count, sentence } from "./format.js";
import { icon, note, withCode } from "./labels.js";
import { load, store } from "./storage.js";

const AWAY_MS = 7 * DAY_MS;
const DURATION = /\b\d+ (s|min|h|(second|minute|hour|day)s?)\b/g;

/**
 * Those that are not put away, and a line that counts the others.
 * @param {string[]} texts The further lines of each are its details.
 */
export function warningNotes(texts) {
  const away = dismissed();
  const shown = [...new Set(texts)].filter((text) => !away.has(keyOf(text)));
  const notes = shown.map((text) => {
    const attributes = { class: "quiet", "data-action": "dismiss", "data-value": keyOf(text) };
    const [headline = "", ...details] = text.split("\n");
    const element = note("warn", withCode(sentence(headline)), detailLines(details));
    element.append(h("button", attributes, "Put away"));
    return element;
  });
  const others = texts.map(keyOf).filter((key) => away.has(key));
  if (others.length === 0) return notes;
  const attributes = { class: "quiet", "data-action": "restore", "data-value": others.join("\n") };
  const restore = h("button", attributes, "Show again");
  const text = `Put away for a week: ${count(others.length, "warning")}.`;
  return [...notes, h("p", { class: "aside" }, text, restore)];
}

/**
 * As `warningNotes`, in one line until it is opened.
 * @param {string[]} texts
 * @param {HTMLElement[]} asides About what Ward cannot check.
 */
export function foldedWarnings(texts, asides = []) {
  const away = dismissed();
  const shown = [...new Set(texts)].filter((text) => !away.has(keyOf(text)));
  const headlines = [...shown.map(sentence), ...asides.map((it) => it.textContent)];
  const all = [...warningNotes(texts), ...asides];
  if (headlines.length === 0) return all;

  const first = headlines[0]?.split("\n")[0]?.replaceAll("`", "");
  return [
    folded(shown.length > 0 ? "warn" : "info", count(headlines.length, "warning"), first, all),
  ];
}

/**
 * @param {Tone} tone
 * @param {string} title
 * @param {string | undefined} beginning Of the content.
 * @param {import("./dom.js").Child} content
 */
export function folded(tone, title, beginning, content) {
  const shape = icon(tone === "info" ? "info" : "alert");
  const line = [shape, h("b", {}, title), h("span", { "data-text": beginning })];
  const summary = h("summary", { class: `note ${tone}` }, line);
  return h("details", { class: "folded" }, summary, h("div", { class: "notes" }, content));
}

/** @param {string[]} details */
export function detailLines(details) {
  return details.flatMap((text) => [h("br"), h("small", {}, text)]);
}

/**
 * Handles the buttons of all warnings below `root`, which takes the focus that they lose.
 * @param {HTMLElement} root
 * @param {() => Promise<void>} refresh
 */
export function onWarnings(root, refresh) {
  const save = (/** @type {[string, number][]} */ all) => {
    store("dismissed", JSON.stringify(all));
    root.focus({ preventScroll: true });
    return refresh();
  };
  onAction(root, {
    dismiss: (key) => save([...dismissed(), [key, Date.now()]]),
    restore: (keys) => save([...dismissed()].filter(([key]) => !keys.split("\n").includes(key))),
  });
}

/** When each was put away. */
function dismissed() {
  try {
    /** @type {[string, number][]} */
    const all = JSON.parse(load("dismissed") || "[]");
    return new Map(all.filter(([, ms]) => Math.abs(Date.now() - ms) < AWAY_MS));
  } catch {
    return /** @type {Map<string, number>} */ (new Map());
  }
}

/**
 * The whole text is the key, whatever its wording, so that any new fact in it shows the warning
 * again. Only durations are left out: a warning whose age has grown is still the same one.
 * @param {string} text
 */
function keyOf(text) {
  return text.replace(/\s/g, " ").replace(DURATION, "AGE");
}
