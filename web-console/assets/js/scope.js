// The devices that a decision is for: the selected ones, those of some models, or all.

import { h } from "./dom.js";
import { choice } from "./fields.js";
import { count, number } from "./format.js";
import { QUESTION, modelOf } from "./ratings.js";

/** @typedef {Omit<import("./decisions.js").Draft, "data"> & {data: SelectedFinding}} Draft */

/** These hold for every version of a model. */
const FOR_ALL_VERSIONS = ["another_product", "not_ours", "declare"];

const ANSWERS = ["affected", "not_affected", "another_product", "not_ours"];

/**
 * The devices that an action applies to when none is selected, as `findings::decide` chooses them.
 * @param {string} action
 * @param {SelectedFinding} data
 */
export function targets(action, { finding, groups }) {
  const having = (/** @type {FindingState[]} */ ...states) =>
    groups.filter((it) => states.includes(it.state));
  const unresolved = having("open", "accepted");

  if (action === "withdrawn") return groups.filter((it) => it.has_decision);
  if (action === "accepted") return having("open").length > 0 ? having("open") : unresolved;
  if (!ANSWERS.includes(action)) return unresolved;
  return finding.rule === QUESTION && unresolved.length > 0 ? unresolved : groups;
}

/**
 * The models and versions of `targets`, each with a line about it.
 * @param {string} action
 * @param {SelectedFinding} data
 */
export function productsOf(action, data) {
  return described(action, targets(action, data));
}

/**
 * @param {string} action
 * @param {(Product & {count: number})[]} groups
 */
function described(action, groups) {
  const byName = Map.groupBy(groups, (it) => {
    const model = modelOf(it) || "unknown model";
    const isForAllVersions = FOR_ALL_VERSIONS.includes(action);
    return isForAllVersions ? model : `${model}, version ${it.version || "unknown"}`;
  });
  return [...byName].map(([name, members]) => ({
    name,
    text: `${number(sum(members))} × ${name}`,
    members: members.map(({ vendor, model, version }) => ({ vendor, model, version })),
  }));
}

/** @param {{count: number}[]} groups */
function sum(groups) {
  return groups.reduce((all, it) => all + it.count, 0);
}

/**
 * The choice of a scope, and below it what that applies to.
 * @param {Draft} draft
 */
export function scopeFields(draft) {
  const scopes = offeredScopes(draft);
  const chosen = draft.values?.scope ?? scopes[0]?.[0];
  const radios = scopes.map(([value, text]) =>
    choice({ type: "radio", name: "scope", value, checked: value === chosen }, text),
  );
  const field = h("fieldset", {}, h("legend", {}, "For"), radios);

  const list = h("ul", { class: "products long", "aria-label": "It applies to", tabindex: 0 });
  const show = () => {
    const scope = field.querySelector(":checked")?.getAttribute("value");
    list.replaceChildren(...productLines(draft, scope));
  };
  field.addEventListener("change", show);
  show();
  return [field, list];
}

/**
 * @param {Draft} draft
 * @returns {[scope: string, text: string][]}
 */
function offeredScopes({ action, data, selected }) {
  const all = targets(action, data);
  const devices = count(sum(all), "device");
  const isAnswer = data.finding.rule === QUESTION && action.endsWith("affected");
  const isForAllVersions = FOR_ALL_VERSIONS.includes(action);
  const isForModel =
    (isForAllVersions && action !== "declare") || (isAnswer && all.some((it) => it.version));
  const later = isForAllVersions
    ? "all of their models"
    : "later ones of the same model and version";
  const hasClass = !isForModel && !["patch", "confirm_ends", "declare"].includes(action);
  const hasSelected = selected.length > 0 && action !== "not_ours";
  const whole = isForModel ? `${devices}, and ${later}` : devices;
  const some = `Only the models that I tick${isForModel ? ", with their later devices" : ""}`;

  /** @type {[string, string, boolean][]} */
  const scopes = [
    ["devices", `The selected: ${count(selected.length, "device")}`, hasSelected],
    ["finding", action === "not_ours" ? "Every model that we have today" : whole, true],
    ["models", some, productsOf(action, data).length > 1],
    ["class", `${devices}, and all of their class with these versions, later ones too`, hasClass],
  ];
  return scopes.filter(([, , isOffered]) => isOffered).map(([scope, text]) => [scope, text]);
}

/**
 * @param {Draft} draft
 * @param {string | null | undefined} scope
 */
function productLines({ action, data, selected, values }, scope) {
  const own = selected.map((it) => ({ ...it, count: 1 }));
  const products = scope === "devices" ? described(action, own) : productsOf(action, data);
  return products.map(({ name, text }) => {
    const box = { type: "checkbox", name: `model ${name}`, checked: !!values?.[`model ${name}`] };
    return h("li", {}, scope === "models" ? choice(box, text) : text);
  });
}

/**
 * What the console is sent of the choice.
 * @param {Draft} draft
 * @param {Record<string, string>} values
 */
export function scopeOf({ action, data, selected }, values) {
  if (values.scope === "devices") return { devices: selected.map((it) => [it.device_id, it.seen]) };
  if (values.scope === "class") return { class: data.seen };
  if (values.scope !== "models") return { finding: data.seen };

  const ticked = productsOf(action, data).filter(({ name }) => values[`model ${name}`]);
  return { models: [data.seen, ticked.flatMap((it) => it.members)] };
}
