// The dialog that gives the selected devices the same values.

import { ChangeDialog } from "./dialog.js";
import { h } from "./dom.js";
import { textField } from "./fields.js";
import { count, sentence } from "./format.js";
import { FIELDS, entries, note, withCode } from "./labels.js";

/** Each device has its own. */
const OWN_FIELDS = ["serial", "asset_number", "mac", "other_macs"];

/**
 * @param {Row[]} rows As the person saw them.
 * @param {() => Promise<void>} done
 */
export function editSeveral(rows, done) {
  const shared = entries(FIELDS).filter(([name]) => !OWN_FIELDS.includes(name));
  const labels = shared.map(([name, label]) => {
    const values = new Set(rows.map((row) => row.declared[name]));
    const [value = ""] = values.size === 1 ? values : [];
    return textField(name, label, value, { placeholder: values.size > 1 && "Several values" });
  });

  /** @type {ChangeDialog} */
  const dialog = new ChangeDialog({
    id: "",
    path: "edit-several",
    title: `Edit ${count(rows.length, "device")}`,
    verb: "Save",
    change(values) {
      const changed = [...values].filter(([name, value]) => value !== before.get(name));
      const devices = rows.map((row) => [row.id, row.revisions]);
      return { devices, fields: Object.fromEntries(changed) };
    },
    async done(answer) {
      await done();
      dialog.finish(result(rows.length, answer));
    },
  });

  const ids = rows.map((row) => row.id).join(", ");
  dialog.fields.append(
    h("p", { class: "products long", tabindex: 0 }, ids),
    h("p", {}, "Only the fields that you change are stored, on each of these devices."),
    h("div", { class: "fields two" }, labels),
  );
  const before = dialog.values();
  dialog.fields.querySelector("input")?.focus();
}

/**
 * @param {number} total
 * @param {{refused: [id: string, why: string][], warnings: string[]}} answer
 */
function result(total, { refused, warnings }) {
  return [
    h("p", {}, `Saved for ${total - refused.length} of ${count(total, "device")}.`),
    ...refused.map(([id, why]) => note("bad", `${id}: `, withCode(sentence(why)))),
    ...[...new Set(warnings)].map((text) => note("bad", withCode(`Warning: ${text}`))),
  ];
}
