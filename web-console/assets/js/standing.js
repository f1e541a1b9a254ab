// The standing answers: products of advisories that are not the hospital's.

import { get } from "./api.js";
import { ChangeDialog } from "./dialog.js";
import { h, onAction, update } from "./dom.js";
import { textField } from "./fields.js";
import { count, date } from "./format.js";
import { simpleTable } from "./labels.js";
import { modelOf } from "./ratings.js";

const ABOUT =
  "No question is asked about these products, also by later advisories. A model that is added " +
  "after an answer is asked about again. An answer never hides an affected device.";

/**
 * @param {() => Promise<void>} refresh
 * @returns {Page<StandingData>}
 */
export function standingPage(refresh) {
  const results = h("div", { class: "card listed" });
  const toolbar = h("div", { class: "toolbar" }, h("h1", {}, "Standing answers"));
  const element = h("div", { class: "stack" }, toolbar, h("p", { class: "aside" }, ABOUT), results);

  /** The cluster audits this read, so it is not polled. */
  /** @type {Omit<StandingData, "status"> | null} */
  let listed = null;
  const readAgain = () => {
    listed = null;
    return refresh();
  };
  onAction(element, {
    withdraw(id) {
      const answer = listed?.answers.find((it) => it.id === id);
      if (answer) withdraw(answer, readAgain);
    },
  });

  return {
    title: "Standing answers",
    element,
    async load() {
      listed ??= await get("standing");
      return { ...listed, ...(await get("status")) };
    },
    show: (data) => update(results, table(data)),
  };
}

/** @param {StandingAnswer} answer */
function productName({ product }) {
  return modelOf({ vendor: product.vendor, model: product.name, version: "" });
}

/** @param {StandingData} data */
function table({ answers, buttons }) {
  const empty = "None. Answer a question with “Not ours” to give one.";
  if (answers.length === 0) return h("p", { class: "empty" }, empty);

  const cells = answers.map((it) => {
    const attributes = { "data-action": "withdraw", "data-value": it.id };
    const label = { "aria-label": `Withdraw ${productName(it)}` };
    return [
      [h("b", {}, productName(it)), h("small", {}, it.id)],
      it.reason,
      count(it.models, "model"),
      `${it.author}, ${date(it.written_ms)}`,
      buttons.decide && h("button", { ...attributes, ...label }, "Withdraw…"),
    ];
  });
  const headings = ["Not ours", "Reason", "Holds for", "Given by", "Action"];
  return simpleTable("Standing answers", headings, cells, (index) => answers[index]?.id);
}

/**
 * @param {StandingAnswer} answer
 * @param {() => Promise<void>} done
 */
function withdraw(answer, done) {
  const { fields } = new ChangeDialog({
    id: answer.id,
    path: "standing",
    title: `Withdraw the answer about ${productName(answer)}`,
    verb: "Withdraw",
    change: (values) => Object.fromEntries(values),
    done,
  });
  fields.append(
    h("p", {}, "The questions that it has answered open again."),
    textField("reason", "Reason", "", { required: true, maxlength: 2000 }),
  );
  fields.querySelector("input")?.focus();
}
