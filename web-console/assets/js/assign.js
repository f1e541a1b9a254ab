// Who works on a finding, and by when; and the dialog that says it of one or several.

import { get } from "./api.js";
import { ChangeDialog } from "./dialog.js";
import { h } from "./dom.js";
import { choice, setShown, textField } from "./fields.js";
import { count, date } from "./format.js";
import { badge } from "./labels.js";
import { selectedList, severalResult } from "./several.js";

/**
 * @param {Finding} finding
 * @param {number} nowMs
 */
export function work({ assignment, open_devices: open }, nowMs) {
  const { assignee = "", due = "" } = assignment ?? {};
  const isOverdue = open > 0 && due !== "" && due < date(nowMs);
  const day = due && h("small", { class: "nowrap" }, `due ${due}`);
  return [
    assignee,
    assignee && day && " ",
    isOverdue && badge(["Overdue", "alert", "bad"]),
    isOverdue && " ",
    day,
  ];
}

/**
 * @param {number[]} numbers
 * @param {string[]} names To suggest, that of this person first.
 * @param {() => Promise<void>} done
 */
export async function assign(numbers, names, done) {
  /** @type {SelectedFinding[]} */
  let shown = [];
  /** @type {ChangeDialog} */
  const dialog = new ChangeDialog({
    id: "",
    path: "decide-several",
    title: `Assign ${numbers.length === 1 ? `F-${numbers[0]}` : count(numbers.length, "finding")}`,
    verb: "Assign",
    change(values) {
      const findings = shown.map(({ finding }) => [
        finding.number,
        finding.assignment?.revision ?? 0,
      ]);
      return { assign: { findings, work: Object.fromEntries(values) } };
    },
    async done(refused) {
      await done();
      if (refused.length > 0) dialog.finish(severalResult(shown.length, refused));
    },
  });

  shown = (await dialog.load(get("selection", { numbers: numbers.join() }))) ?? [];
  if (shown.length === 0) return;

  const [own = ""] = names;
  const options = [...new Set(names)].map((value) => h("option", { value }));
  const assignee = workField("assignee", "Assignee", shown, { list: "assignees", maxlength: 256 });
  const due = workField("due", "Due day", shown, { type: "date", max: "2999-12-31" });
  const self = h("button", { type: "button" }, `Assign to me (${own})`);
  self.addEventListener("click", () => assignee.set(own));

  const before = (/** @type {SelectedFinding} */ it) => work(it.finding, Date.now());
  dialog.fields.append(
    h("div", { class: "fields two" }, assignee.element, due.element),
    h("div", {}, self, h("datalist", { id: "assignees" }, options)),
    h("p", {}, "Type a person or a team; empty means nobody. Ward sends them no message."),
    selectedList(shown, before),
  );
  dialog.fields.querySelector("input")?.focus();
}

/**
 * Where the findings have different values, each keeps its own unless the person says otherwise.
 * @param {"assignee" | "due"} name
 * @param {string} label
 * @param {SelectedFinding[]} findings
 * @param {import("./dom.js").Attributes} attributes
 */
function workField(name, label, findings, attributes) {
  const values = new Set(findings.map((it) => it.finding.assignment?.[name] ?? ""));
  const isMixed = values.size > 1;
  const field = textField(name, label, isMixed ? "" : ([...values][0] ?? ""), attributes);
  const keep = choice({ type: "checkbox", checked: isMixed }, `Keep each ${label.toLowerCase()}`);
  const [input, box] = [field.querySelector("input"), keep.querySelector("input")];

  const show = () => input?.setAttribute("name", box?.checked ? "" : name);
  const set = (/** @type {string} */ value) => {
    if (input) input.value = value;
    if (box) box.checked = false;
    show();
  };
  input?.addEventListener("input", () => box?.checked && set(input.value));
  keep.addEventListener("change", () => {
    if (input && box?.checked) input.value = "";
    show();
  });
  setShown(keep, isMixed);
  show();
  return { element: h("div", { class: "fields" }, field, keep), set };
}
