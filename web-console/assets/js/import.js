// The dialog that imports a list of devices: its columns, a preview, and what became of each row.

import { ApiError, post } from "./api.js";
import { ChangeDialog } from "./dialog.js";
import { h, update } from "./dom.js";
import { choice, selectField, textField } from "./fields.js";
import { readBase64 } from "./files.js";
import { count, number, sentence } from "./format.js";
import { FIELDS, entries, note, simpleTable } from "./labels.js";

/** The label of each option, and how the sentences of the import name it for the tool. */
const OPTIONS = {
  enroll: ["Enrol new devices", "--no-enroll"],
  any_version: ["Take older or doubtful versions", "--any-version"],
  overwrite: ["Take contradicting serials and criticalities, even for life support", "--overwrite"],
  sheet: ["Sheet of the workbook", "--sheet"],
  encoding: ["Character set of the CSV file", "--encoding"],
  date_order: ["Order of dates", "--date-order"],
};

/** @type {[value: string, text: string][]} */
export const DATE_ORDERS = [
  ["unstated", "Not stated"],
  ["dmy", "Day, month, year"],
  ["mdy", "Month, day, year"],
];

/** The heading of the rows of each outcome, in the preview and afterwards. */
const OUTCOMES = {
  failed: ["Refused by the cluster", "Refused by the cluster"],
  unreadable: ["Refused", "Refused"],
  differs: ["To update", "Updated"],
  new: ["To enrol", "Enrolled"],
  skipped: ["Skipped", "Skipped"],
  match: ["Unchanged", "Unchanged"],
};

/** @param {() => Promise<void>} refresh */
export function importDevices(refresh) {
  const decisions = new Decisions();
  let content = Promise.resolve("");
  /** What the preview on the screen was made of. */
  let previewed = { enroll: true, digest: "" };
  const file = h("input", { type: "file", accept: ".csv,.tsv,.txt,.xlsx", required: true });
  const rows = h("div", { class: "fields" });
  /** @type {ChangeDialog} */
  const dialog = new ChangeDialog({
    id: "",
    path: "import",
    title: "Import a list of devices",
    verb: "Import",
    change: () => previewed,
    async done(answer) {
      await refresh();
      dialog.finish(account(answer, previewed.enroll, true));
    },
    conflict: () => preview().then(() => "The preview is now current; check it, and import again."),
  });
  async function request() {
    const values = dialog.values();
    const { sheet, encoding } = Object.fromEntries(values);
    const date_order = values.get("date_order") === "unstated" ? null : values.get("date_order");
    const change = {
      file: { base64: await content, sheet, encoding, date_order, ...decisions.ofFile() },
      lower: values.getAll("lower"),
      enroll: values.has("enroll"),
      any_version: values.has("any_version"),
      overwrite: values.has("overwrite"),
    };
    /** @type {ImportAnswer} */
    const answer = await post("import", { change }).catch(rethrowForBrowser);
    return { change, answer };
  }
  async function preview() {
    rows.replaceChildren();
    const loaded = file.files?.length ? await dialog.load(request()) : null;
    if (!loaded) return;
    const { change, answer } = loaded;
    previewed = { ...change, digest: answer.digest };
    dialog.submit.disabled = answer.failure !== null;
    decisions.show(answer);
    update(rows, account(answer, change.enroll, false));
  }
  file.addEventListener("change", () => {
    decisions.clear();
    const chosen = file.files?.[0];
    if (chosen) content = readBase64(chosen);
  });
  dialog.fields.addEventListener("change", preview);
  dialog.fields.classList.add("wide");
  const label = h("label", { class: "text" }, h("span", {}, "CSV file or Excel workbook"), file);
  dialog.fields.append(label, optionFields(), decisions.element, rows);
  dialog.submit.disabled = true;
  file.focus();
}

/** What the person decides about a file: its columns, its values, and its life support. */
class Decisions {
  /** @type {Map<string, string>} */
  #corrections = new Map();
  /** @type {string[][]} Column, value and meaning. A later answer replaces an earlier one. */
  #answers = [];
  #columns = h("div");
  #values = h("div");
  #lowered = h("div", { class: "fields" });
  element = h("div", { class: "fields" }, this.#columns, this.#values, this.#lowered);

  constructor() {
    this.#columns.addEventListener("change", ({ target }) => {
      if (!(target instanceof HTMLSelectElement)) return;
      // The last correction wins where two columns were given one field.
      this.#corrections.delete(target.dataset.column ?? "");
      this.#corrections.set(target.dataset.column ?? "", target.value);
      // They may not fit what their columns are now.
      this.#answers = [];
    });

    this.#values.addEventListener("change", ({ target }) => {
      if (!(target instanceof HTMLSelectElement)) return;
      const { column = "", cell = "" } = target.dataset;
      this.#answers.push([column, cell, target.value]);
    });
  }

  ofFile() {
    return { corrections: [...this.#corrections], answers: [...this.#answers] };
  }

  /** @param {ImportAnswer} answer */
  show(answer) {
    showColumns(this.#columns, answer);
    showValues(this.#values, answer);
    showLowered(this.#lowered, answer);
  }

  clear() {
    this.#corrections.clear();
    this.#answers = [];
    for (const part of this.element.children) part.replaceChildren();
  }
}

function optionFields() {
  const fields = entries(OPTIONS).map(([name, [label = ""]]) => {
    if (name === "date_order") return selectField(name, label, DATE_ORDERS, "unstated");
    return name === "sheet" || name === "encoding"
      ? textField(name, `${label} (optional)`, "")
      : choice({ type: "checkbox", name, checked: name === "enroll" }, label);
  });
  return h("details", {}, h("summary", {}, "Options"), h("div", { class: "fields" }, fields));
}

/**
 * @param {HTMLElement} target
 * @param {ImportAnswer} answer
 */
function showColumns(target, { columns }) {
  const rows = columns.map(({ name, implied, example }) => {
    const targets = [
      ["ignore", implied ? `(${implied})` : "(ignored)"],
      ["device", "Device id"],
      ["life_support", "Mark of life support"],
      ["status", "Status"],
    ];
    const options = [...targets, ...entries(FIELDS)].map(([value, text]) =>
      h("option", { value }, text),
    );
    const select = h("select", { "data-column": name, "aria-label": `Read ${name} as` }, options);
    return [name, select, example];
  });
  update(target, simpleTable("Columns", ["Column", "Is read as", "For example"], rows));
  target.querySelectorAll("select").forEach((select, index) => {
    select.value = columns[index]?.target ?? "ignore";
  });
}

/**
 * @param {HTMLElement} target
 * @param {ImportAnswer} answer
 */
function showValues(target, { values }) {
  const rows = values.map(({ column, value, rows, question, meanings }) => {
    const options = ["unknown", ...meanings].map((meaning) =>
      h("option", { value: meaning }, meaning.replace("-", " ")),
    );
    const label = `Meaning of ${value} under ${column}`;
    const attributes = { "data-column": column, "data-cell": value, "aria-label": label };
    return [column, value, number(rows), question, h("select", attributes, options)];
  });

  const headings = ["Column", "Value", "Rows", "Question", "Answer"];
  update(target, rows.length > 0 && simpleTable("Values", headings, rows));
  target.querySelectorAll("select").forEach((select, index) => {
    select.value = values[index]?.meaning ?? "unknown";
  });
}

/**
 * @param {HTMLElement} target
 * @param {ImportAnswer} answer
 */
function showLowered(target, { rows }) {
  const ids = new Set(rows.filter((it) => it.lowers_life_support).map((it) => it.device));
  const boxes = [...ids].map((id) => {
    const box = choice({ type: "checkbox", name: "lower", value: id }, `${id} is not life support`);
    // The key leaves a tick with its device when the list changes.
    return h("div", { "data-key": id }, box);
  });

  const warning = "The list lowers life support. Tick each device for which that is right.";
  update(target, boxes.length > 0 && note("warn", warning), boxes);
}

/**
 * Names every row of the file.
 * @param {ImportAnswer} answer
 * @param {boolean} enroll
 * @param {boolean} isImported
 */
function account(answer, enroll, isImported) {
  const groups = entries(OUTCOMES).map(([outcome, headings]) => {
    const rows = answer.rows.filter((it) => it.outcome === outcome);
    const isLeftOut = outcome === "new" && !enroll;
    const heading = isLeftOut ? "New, left out" : (headings[Number(isImported)] ?? "");
    const cells = rows.map((it) => [it.line, it.device, detail(it)]);
    const table = simpleTable(heading, ["Line", "Device", "Details"], cells);
    const summary = h("summary", {}, `${heading}: ${number(rows.length)}`);
    const open = ["failed", "unreadable", "differs"].includes(outcome);
    return rows.length > 0 && h("details", { open }, summary, table);
  });
  const others = answer.not_in_file;
  // Somebody may enrol a device between the preview and the import.
  const when = isImported ? ", counted again now" : "";
  const missing = h("summary", {}, `Not in the file${when}: ${count(others.length, "device")}`);
  const lines = answer.account.map((it) => h("span", { class: "advice" }, forBrowser(it)));
  return [
    answer.failure && note("bad", sentence(forBrowser(answer.failure))),
    ...answer.warnings.map((it) => note("warn", sentence(it))),
    h("p", { role: "status" }, lines),
    ...groups,
    others.length > 0 && h("details", {}, missing, h("p", {}, others.join(", "))),
  ];
}

/** @param {ImportedRow} row */
function detail(row) {
  const parts = [
    forBrowser(row.problem || row.note),
    row.matched_by === "observed_mac" && "Matched by its observed MAC address",
    ...row.changes.map((it) => `${FIELDS[it.field]}: ${it.before && `${it.before} → `}${it.after}`),
    ...row.left_out.map((it) => `${FIELDS[it.field]} is left out`),
    ...row.not_as_observed.map((it) => `${FIELDS[it.field]} was observed as ${it.before}`),
  ];
  return parts.filter(Boolean).join("; ");
}

/**
 * A sentence of the import, with the dialog's fields in place of the tool's options. Only names
 * of options and fields are replaced, wherever they stand.
 * @param {string} text
 */
export function forBrowser(text) {
  const labels = new Map(Object.entries(FIELDS));
  const labelOf = (/** @type {string} */ name) => labels.get(name)?.toLowerCase() ?? name;
  return text
    .replace(/--map '([^']*)=(\w+)'/g, "“Is read as” ($1: $2)")
    .replace(/--value( '.*=ANSWER')?/g, "the column “Answer”")
    .replace(/--lower (\S+)/g, "“$1 is not life support”")
    .replace(/(?<=^|\s)[a-z]+(_[a-z]+)+\b/g, labelOf)
    .replace(/--[a-z-]+( NAME)?/g, (found) => {
      const option = Object.values(OPTIONS).find(([, it]) => it === found.split(" ")[0]);
      return option ? `the option “${option[0]}”` : found;
    });
}

/** @param {unknown} error */
export function rethrowForBrowser(error) {
  const { reason, message, detail } = ApiError.from(error);
  throw new ApiError(reason, forBrowser(message), detail);
}
