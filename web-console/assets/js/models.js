// The models of the inventory: what is declared once for all devices of each.

import { get } from "./api.js";
import { ChangeDialog, dialogButton } from "./dialog.js";
import { h, onAction, update } from "./dom.js";
import { modelFields } from "./fields.js";
import { exportCsv } from "./files.js";
import { count, number } from "./format.js";
import { FIELDS, devicesUrl, simpleTable } from "./labels.js";
import { changer, pageQuery, pager, searchField } from "./lists.js";
import { importModels } from "./model-import.js";

/** @type {Field[]} */
const SHOWN = ["operating_system", "end_of_support", "other_names"];

/**
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 * @returns {Page<ModelsData>}
 */
export function modelsPage(parameters, refresh) {
  const search = searchField(parameters, "models", "vendor, model, other name, system");
  const summary = h("p", { class: "summary", role: "status" });
  const problem = h("p", { class: "problem", role: "alert" });
  const results = h("div", { class: "card listed" });
  const toolbar = h(
    "div",
    { class: "toolbar" },
    h("h1", {}, "Models"),
    summary,
    search,
    h("button", { "data-action": "csv" }, "Export CSV"),
    dialogButton("edit", "Import a list…", () => importModels(refresh)),
  );
  const element = h("div", { class: "stack" }, h("div", {}, toolbar, problem), results);
  const change = changer("models", parameters, refresh);

  /** @type {ListedModel[]} */
  let shown = [];
  let isPrinting = false;
  search.addEventListener("input", () => change({ search: search.value || null }));
  onAction(element, {
    page: (offset) => change({ offset }),
    csv: () => exportCsv("models", new URLSearchParams(), problem),
    describe(key) {
      const model = shown.find((it) => keyOf(it) === key);
      if (model) describe(model, refresh);
    },
  });

  return {
    title: "Models",
    element,
    load: () => get("models", pageQuery(parameters, isPrinting)),
    setPrinting: (value) => void (isPrinting = value),
    show(data) {
      shown = data.rows;
      update(summary, count(data.matching, "model"));
      update(results, table(data), pager(data));
    },
  };
}

/** @param {ListedModel} model */
function keyOf({ profile }) {
  return JSON.stringify([profile.vendor, profile.model]);
}

/** @param {ModelsData} data */
function table({ rows, buttons }) {
  const empty = "No model is listed. Type less, or give devices a vendor and a model.";
  if (rows.length === 0) return h("p", { class: "empty" }, empty);

  const cells = rows.map((it) => {
    const devices = h("a", { href: devicesUrl({ model: it.title }) }, number(it.devices));
    const attributes = { "data-action": "describe", "data-value": keyOf(it) };
    const label = { "aria-label": `Describe ${it.title}` };
    return [
      h("b", {}, it.title),
      it.devices > 0 ? devices : "None",
      ...SHOWN.map((field) => it.profile[field]),
      buttons.edit && h("button", { ...attributes, ...label }, "Describe…"),
    ];
  });
  const headings = ["Model", "Devices", ...SHOWN.map((field) => FIELDS[field]), "Action"];
  const keys = rows.map(keyOf);
  return simpleTable("Models", headings, cells, (index) => keys[index]);
}

/**
 * @param {ListedModel} listed
 * @param {() => Promise<void>} done
 */
function describe(listed, done) {
  const { profile, revision } = listed;
  const { vendor = "", model = "" } = profile;
  const { fields } = new ChangeDialog({
    id: "",
    path: "model",
    title: `Describe ${listed.title}`,
    verb: "Save",
    change: (values) => ({ vendor, model, fields: Object.fromEntries(values), revision }),
    done,
  });
  fields.append(...modelFields(profile));
  fields.querySelector("input")?.focus();
}
