// The dialog that makes the same decision about the selected findings of the list.

import { get } from "./api.js";
import { ACTIONS, actionOf, decisionFields, fits } from "./decisions.js";
import { ChangeDialog } from "./dialog.js";
import { h, update } from "./dom.js";
import { choice } from "./fields.js";
import { count, sentence } from "./format.js";
import { note } from "./labels.js";
import { QUESTION, modelOf } from "./ratings.js";
import { productsOf, scopeFields, scopeOf } from "./scope.js";
import { selectedList, severalResult } from "./several.js";

const OFFERED = ["affected", "not_affected", "another_product", "not_ours", "accepted"];

/**
 * @param {number[]} numbers
 * @param {() => Promise<void>} done
 */
export async function decideSeveral(numbers, done) {
  /** Those that the chosen action fits. */
  /** @type {SelectedFinding[]} */
  let decided = [];
  /** A single finding can also be decided for some of its models. */
  const id = numbers.length === 1 ? `F-${numbers[0]}` : "";
  /** @type {ChangeDialog} */
  const dialog = new ChangeDialog({
    id,
    path: id ? "decide" : "decide-several",
    title: `Decide about ${id || count(numbers.length, "finding")}`,
    verb: "Save",
    change: (values) => request(values, decided, id !== ""),
    async done(refused) {
      await done();
      if (!id) dialog.finish(severalResult(decided.length, refused));
    },
  });

  /** @type {SelectedFinding[] | null} */
  const all = await dialog.load(get("selection", { numbers: numbers.join() }));
  if (!all) return;

  const [fields, effect] = [h("div", { class: "fields" }), h("div", { class: "fields" })];
  const isSuited = id ? fits : fitsAmongOthers;
  const actions = OFFERED.filter((action) => all.some((it) => isSuited(action, it)));
  const outcomes = outcomeField(actions, fields, (action) => {
    decided = all.filter((it) => isSuited(action, it));
    dialog.submit.disabled = decided.length === 0;
    const [data] = decided;
    if (id && data) effect.replaceChildren(...scopeFields({ action, data, selected: [] }));
    else update(effect, appliesTo(action, decided, all));
  });
  dialog.submit.disabled = true;
  dialog.fields.append(...(id ? all.flatMap(reasons) : []), outcomes, fields, effect);
  if (!id) update(effect, appliesTo("", all, all));
  outcomes.querySelector("input")?.focus();
}

/**
 * An answer for many must not replace an acceptance, which has an end, unseen.
 * @param {string} action
 * @param {SelectedFinding} data
 */
function fitsAmongOthers(action, data) {
  const replacesAcceptance = action !== "accepted" && data.finding.accepted_devices > 0;
  return fits(action, data) && !replacesAcceptance && (action !== "not_ours" || !!data.is_foreign);
}

/**
 * Why a single finding is open.
 * @param {SelectedFinding} data
 */
function reasons({ finding, products, groups }) {
  const own = "“Not ours” is no answer here: the advisory names your model, or no single product.";
  const isQuestion = finding.rule === QUESTION;
  const lines = groups
    .filter((it) => it.state !== "not_affected")
    .map((it) => h("li", {}, h("b", {}, `${modelOf(it)}: `), sentence(it.why)));
  return [
    h("ul", { class: "products long", "aria-label": "Why", tabindex: 0 }, lines),
    ...(products.length > 0
      ? [h("p", {}, h("b", {}, `In question: ${products.join("; ")}.`))]
      : []),
    ...(isQuestion && products.length === 0 ? [h("p", { class: "aside" }, own)] : []),
  ];
}

/**
 * @param {FormData} values
 * @param {SelectedFinding[]} findings
 * @param {boolean} isSingle
 */
function request(values, findings, isSingle) {
  const typed = Object.fromEntries([...values].map(([name, it]) => [name, String(it)]));
  const [outcome, data] = [typed.outcome ?? "", findings[0]];
  const action = actionOf(outcome, typed);
  if (isSingle && data) {
    return { scope: scopeOf({ action: outcome, data, selected: [] }, typed), action };
  }
  return { decide: { findings: findings.map((it) => [it.finding.number, it.seen]), action } };
}

/**
 * None is chosen at first. Fills `fields` with those of the chosen one, and retains what was typed.
 * @param {string[]} actions
 * @param {HTMLElement} fields
 * @param {(action: string) => void} onChange
 */
function outcomeField(actions, fields, onChange) {
  /** @type {Record<string, string>} */
  const typed = {};
  const radios = actions.map((value) => {
    const [label, effect] = ACTIONS[value] ?? [value, ""];
    const text = h("span", {}, label, h("small", { class: "advice" }, effect));
    const radio = choice({ type: "radio", name: "outcome", value }, text);
    radio.addEventListener("change", () => {
      for (const input of fields.querySelectorAll("input")) typed[input.name] = input.value;
      fields.replaceChildren(...decisionFields(value, typed));
      onChange(value);
    });
    return radio;
  });
  return h("fieldset", {}, h("legend", {}, "Decision"), radios);
}

/**
 * @param {string} action
 * @param {SelectedFinding[]} findings
 * @param {SelectedFinding[]} selected
 */
function appliesTo(action, findings, selected) {
  const detail = (/** @type {SelectedFinding} */ it) => {
    const own = productsOf(action, it).map(({ text }) => text);
    const theirs = it.products.length > 0 && `In question: ${it.products.join("; ")}.`;
    return [`${own.join("; ")}. `, theirs];
  };
  const others = selected.filter((it) => !findings.includes(it));
  const ids = others.map((it) => `F-${it.finding.number}`).join(", ");
  return [
    ids &&
      note("warn", `These stay as they are, being accepted or unsuited to this answer: ${ids}.`),
    action === "not_ours" && h("p", {}, "It holds for every model that we have today."),
    h("p", {}, "It is for all devices of these findings, also those that a filter leaves out."),
    selectedList(findings, detail),
  ];
}
