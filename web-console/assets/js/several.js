// What the dialogs about several findings share.

import { h } from "./dom.js";
import { count, sentence } from "./format.js";
import { note } from "./labels.js";
import { findingTitle } from "./ratings.js";

/**
 * @param {SelectedFinding[]} findings
 * @param {(finding: SelectedFinding) => import("./dom.js").Child} detail
 */
export function selectedList(findings, detail) {
  const items = findings.map((it) =>
    h("li", {}, findingTitle(it.finding), h("small", { class: "advice" }, detail(it))),
  );
  return h("ul", { class: "products long", "aria-label": "It applies to", tabindex: 0 }, items);
}

/**
 * @param {number} total
 * @param {{number: number, reason: string, message: string}[]} refused
 */
export function severalResult(total, refused) {
  const lines = refused.map(({ number, reason, message }) =>
    reason === "APPROVAL_REQUIRED"
      ? note("info", `F-${number} waits for a second operator; complete it on the page System.`)
      : note("bad", `F-${number}: ${sentence(message)}`),
  );
  const recorded = `Recorded for ${total - refused.length} of ${count(total, "finding")}.`;
  return [h("p", {}, recorded), ...lines];
}
