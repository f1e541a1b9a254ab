// The dialogs that open a case, write to it, and contain its devices.

import { LEVELS } from "./changes.js";
import { ChangeDialog } from "./dialog.js";
import { h } from "./dom.js";
import { choice, textField } from "./fields.js";
import { count, sentence } from "./format.js";
import { entries, note, withCode } from "./labels.js";

const DRILL = "This is a drill: every order is observe, and nothing is cut.";
const UNFINISHED = {
  incomplete: "Ordered, but not complete",
  unconfirmed: "Not confirmed, so possibly not ordered",
  refused: "Not ordered",
};

/**
 * What the opening of a case has reported, until its page shows it.
 * @type {string[]}
 */
export const openingWarnings = [];

/** @param {Finding} finding */
export function openCase({ number, title }) {
  const change = (/** @type {FormData} */ values) => ({
    open: { title: values.get("title"), findings: [number], is_drill: values.has("drill") },
  });
  const done = async (/** @type {{id: string, warnings: string[]}} */ { id, warnings }) => {
    openingWarnings.push(...warnings);
    location.hash = `#/case?${new URLSearchParams({ id })}`;
  };
  const labels = { title: `Open a case for F-${number}`, verb: "Open the case" };
  const { fields } = new ChangeDialog({ id: "", path: "case", ...labels, change, done });
  fields.append(
    textField("title", "Title", title, { required: true }),
    choice({ type: "checkbox", name: "drill" }, "This is a drill, which cuts nothing"),
  );
  fields.querySelector("input")?.focus();
}

/**
 * Records one of the changes of `cases::change`.
 * @param {string} id
 * @param {{title: string, about?: string, field?: string, change: object}} form
 * @param {(answer: {warnings: string[]}) => Promise<void>} done
 */
export function record(id, { title, about, field, change: fixed }, done) {
  const change = (/** @type {FormData} */ values) => ({
    apply: { ...fixed, ...Object.fromEntries(values) },
  });
  const { fields } = new ChangeDialog({ id, path: "case", title, verb: "Save", change, done });
  const label = field?.replace(/^./, (letter) => letter.toUpperCase()) ?? "";
  if (about) fields.append(h("p", {}, withCode(about)));
  if (field) fields.append(textField(field, label, "", { required: true }));
  fields.querySelector("input")?.focus();
}

/**
 * @param {string} id
 * @param {(result: Node[]) => Promise<void>} done
 */
export function containCase(id, done) {
  /** @type {string | undefined} */
  let digest;
  const change = (/** @type {FormData} */ values, isDryRun = false) => {
    const [level, include] = [values.get("level"), values.getAll("include")];
    const services = level === "restrict" ? values.getAll("service") : [];
    return { contain: { level, services, include, digest, is_dry_run: isDryRun } };
  };
  const options = { id, path: "case", title: `Contain the devices of ${id}`, verb: "Contain" };
  const dialog = new ChangeDialog({ ...options, change, done: (it) => done(outcome(it)) });
  const offered = entries(LEVELS).filter(([value]) => value !== "revoke");
  const radios = offered.map(([value, [label, effect]]) => {
    const radio = { type: "radio", name: "level", value, checked: value === "isolate" };
    return choice(radio, h("b", {}, label), h("span", {}, effect));
  });
  const levels = h("fieldset", {}, h("legend", {}, "How far"), radios);
  const services = h("fieldset", {}, h("legend", {}, "They may still reach"));
  const effect = h("div", { class: "fields", role: "status" });
  const box = (/** @type {string} */ name, /** @type {string} */ value, why = "") =>
    choice({ type: "checkbox", name, value }, value, why && ` (${why})`);
  async function propose() {
    // A tick is for one order only.
    effect.replaceChildren();
    digest = undefined;
    services.hidden = dialog.values().get("level") !== "restrict";
    const answer = await dialog.preview(change(dialog.values(), true), "case");
    const it = /** @type {Proposal | null} */ (/** @type {unknown} */ (answer));
    if (!it) return;
    digest = it.digest;
    if (!services.querySelector("input"))
      services.append(...[...new Set(it.services)].map((name) => box("service", name)));
    const boxes = entries(it.unnamed).map(([device, why]) => box("include", device, why));
    const legend = h("legend", {}, "Left out unless you tick it; call first");
    const who = `${count(it.devices.length, "device")} would get the order ${it.level}`;
    effect.append(h("p", {}, [who, some(it.devices)].filter(Boolean).join(": ")));
    if (boxes.length && !it.is_drill) effect.append(h("fieldset", {}, legend, boxes));
    effect.append(...remarks(it, {}));
  }
  dialog.fields.append(levels, services, effect);
  dialog.submit.className = "primary danger";
  for (const set of [levels, services]) set.addEventListener("change", propose);
  levels.querySelector("input")?.focus();
  return propose();
}

/** @param {Contained} result */
function outcome(result) {
  const { orders, level, elapsed_ms: elapsedMs } = result;
  const complete = orders.filter((it) => it.progress === "complete").length;
  const seconds = (elapsedMs / 1000).toFixed(1);
  const total = `Order ${level}: ${complete} of ${orders.length} complete in ${seconds} s.`;
  const first = orders.length ? total : "Nothing was ordered: every device is left out.";
  const failures = entries(UNFINISHED).flatMap(([progress, label]) => {
    const all = orders.filter((it) => it.progress === progress);
    return listed("bad", label, Object.fromEntries(all.map((it) => [it.device, it.detail])));
  });
  const stated = orders.filter((it) => it.progress === "complete" && it.detail);
  const statements = [...new Set(stated.map((it) => it.detail))].map((detail) =>
    note("info", `${stated.filter((it) => it.detail === detail).length} ${detail}.`),
  );
  const tone = complete > 0 && complete === orders.length ? "info" : "bad";
  return [note(tone, first), ...statements, ...failures, ...remarks(result, result.unnamed)];
}

/**
 * @param {Proposal} proposal
 * @param {Record<string, string>} unticked
 */
function remarks({ is_drill: isDrill, unnamed, left_out: leftOut, notices, warnings }, unticked) {
  const drill = [note("info", DRILL), ...listed("info", "An incident would leave out", unnamed)];
  return [
    ...(isDrill ? drill : []),
    ...listed("warn", "Left out", isDrill ? leftOut : { ...unticked, ...leftOut }),
    ...warnings.map((it) => note("bad", withCode(`Warning: ${it}`))),
    ...notices.map((it) => note("warn", withCode(sentence(it)))),
  ];
}

/**
 * @param {Tone} tone
 * @param {string} label
 * @param {Record<string, string>} reasons By device.
 */
function listed(tone, label, reasons) {
  const all = entries(reasons).map(([device, why]) => `${device} (${why})`);
  return all.length ? [note(tone, h("b", {}, `${label}: `), some(all))] : [];
}

/** @param {string[]} all */
function some(all, shown = 50) {
  const more = all.length > shown ? ` and ${all.length - shown} more` : "";
  return all.slice(0, shown).join(", ") + more;
}
