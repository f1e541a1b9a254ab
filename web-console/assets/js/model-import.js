// The dialog that imports a list of models, after a preview of what it replaces.

import { post } from "./api.js";
import { ChangeDialog } from "./dialog.js";
import { h, update } from "./dom.js";
import { selectField } from "./fields.js";
import { readBase64 } from "./files.js";
import { count, sentence } from "./format.js";
import { DATE_ORDERS, forBrowser, rethrowForBrowser } from "./import.js";
import { FIELDS, note, simpleTable } from "./labels.js";

/** @param {() => Promise<void>} refresh */
export function importModels(refresh) {
  /** What the preview on the screen was made of. */
  let previewed = {};
  const file = h("input", { type: "file", accept: ".csv,.tsv,.txt,.xlsx", required: true });
  const result = h("div", { class: "fields" });
  /** @type {ChangeDialog} */
  const dialog = new ChangeDialog({
    id: "",
    path: "import-models",
    title: "Import a list of models",
    verb: "Import",
    change: () => previewed,
    async done(answer) {
      await refresh();
      dialog.finish(account(answer, true));
    },
    conflict: () => preview().then(() => "The preview is now current; check it, and import again."),
  });

  async function request(/** @type {File} */ chosen) {
    const order = dialog.values().get("date_order");
    const base64 = await readBase64(chosen);
    const change = { base64, date_order: order === "unstated" ? null : order };
    /** @type {ImportedModels} */
    const answer = await post("import-models", { change }).catch(rethrowForBrowser);
    return { change, answer };
  }

  async function preview() {
    result.replaceChildren();
    const chosen = file.files?.[0];
    const loaded = chosen && (await dialog.load(request(chosen)));
    if (!loaded) return;
    previewed = { ...loaded.change, digest: loaded.answer.digest };
    dialog.submit.disabled = loaded.answer.changed.length === 0;
    update(result, account(loaded.answer, false));
  }

  dialog.fields.addEventListener("change", preview);
  dialog.fields.classList.add("wide");
  dialog.fields.append(
    h(
      "p",
      {},
      "“Export CSV” gives a list to fill in. Names are added; empty cells change nothing.",
    ),
    h("label", { class: "text" }, h("span", {}, "CSV file or Excel workbook"), file),
    selectField("date_order", "Order of dates", DATE_ORDERS, "unstated"),
    result,
  );
  dialog.submit.disabled = true;
  file.focus();
}

/**
 * @param {ImportedModels} answer
 * @param {boolean} isDone
 */
function account({ changed, replaced, account: lines }, isDone) {
  const total = `${isDone ? "Changed" : "To change"}: ${count(changed.length, "model")}.`;
  const read = lines.map((it) => h("span", { class: "advice" }, sentence(forBrowser(it))));
  const rows = replaced.map((it) => [it.model, FIELDS[it.field], it.before, it.after]);
  const values = `${isDone ? "Replaced" : "To replace"}: ${count(rows.length, "value")}.`;
  return [
    h("p", { role: "status" }, h("b", {}, total), read),
    changed.length > 0 && h("p", { class: "products long", tabindex: 0 }, changed.join("; ")),
    rows.length > 0 && note("warn", values),
    rows.length > 0 && simpleTable("Replaced values", ["Model", "Field", "Before", "After"], rows),
  ];
}
