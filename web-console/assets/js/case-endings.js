// The dialogs that release the devices of a case, and close it.

import { ChangeDialog } from "./dialog.js";
import { h } from "./dom.js";
import { choice, setShown, textField } from "./fields.js";
import { sentence } from "./format.js";
import { entries, note, withCode } from "./labels.js";

const STAGES =
  "A contained device whose checks have passed returns, and is observed. " +
  "Release again when the step watch has passed; that ends its order.";

/**
 * @param {CaseData} data
 * @param {() => Promise<void>} done
 */
export function releaseCase({ id, steps }, done) {
  /** @type {ChangeDialog} */
  const dialog = new ChangeDialog({
    id,
    path: "case",
    title: `Release the devices of ${id}`,
    verb: "Release",
    change: (values) => ({ release: { anyway: values.get("reason") } }),
    async done(released) {
      await done();
      dialog.finish(releaseResult(released));
    },
  });

  const anyway = choice({ type: "checkbox" }, "Also those whose checks have not passed");
  const reason = textField("reason", "Reason", "", { required: true });
  const show = () => setShown(reason, !!anyway.querySelector(":checked"));
  anyway.addEventListener("change", show);
  show();
  dialog.fields.append(h("p", {}, STAGES), ...stepsLeft(steps), anyway, reason);
}

/** @param {CaseStep[]} steps */
function stepsLeft(steps) {
  const isLeft = (/** @type {CaseStep} */ it) =>
    !["notify", "follow-up"].includes(it.phase) && ["failed", "open", "unknown"].includes(it.state);
  const ids = steps.filter(isLeft).map((it) => it.id);
  return ids.length > 0 ? [note("warn", `These steps are left: ${ids.join(", ")}.`)] : [];
}

/**
 * One line for all devices that have the same reason.
 * @param {Tone} tone
 * @param {string} label
 * @param {Record<string, string>} reasons By device.
 */
function byReason(tone, label, reasons) {
  const groups = Map.groupBy(entries(reasons), ([id, why]) => why.replaceAll(id, "ID"));
  return [...groups].map(([why, devices]) => {
    const ids = devices.map(([id]) => id).join(", ");
    return note(tone, h("b", {}, `${label}: ${ids}. `), withCode(sentence(why)));
  });
}

/** @param {Released} released */
function releaseResult({ observed, ended, held, left_out: leftOut, unrecorded, warnings }) {
  return [
    observed.length + ended.length === 0 && note("warn", "Nothing was released."),
    observed.length > 0 && note("info", `Returned, under observation: ${observed.join(", ")}.`),
    ended.length > 0 && note("info", `Order ended: ${ended.join(", ")}.`),
    ...byReason("bad", "Not released", held),
    ...byReason("warn", "Left out", leftOut),
    unrecorded && note("bad", `The case may lack the return of ${unrecorded}.`),
    ...warnings.map((text) => note("warn", withCode(sentence(text)))),
  ];
}

/**
 * @param {CaseData} data
 * @param {() => Promise<void>} done
 */
export function closeCase({ id, steps }, done) {
  /** @type {ChangeDialog} */
  const dialog = new ChangeDialog({
    id,
    path: "case",
    title: `Close the case ${id}`,
    verb: "Close the case",
    change: () => ({ close: {} }),
    async done(closed) {
      await done();
      dialog.finish(closeResult(id, closed));
    },
  });
  const text =
    "Each step must be done, passed or skipped. Deadlines and follow-ups stay open. " +
    "Closing releases no device, so release them first: afterwards each needs its own page.";
  dialog.fields.append(h("p", {}, text), ...stepsLeft(steps));
}

/**
 * @param {string} id
 * @param {Closed} closed
 */
function closeResult(id, { orders, warnings }) {
  const remaining = entries(orders?.remaining ?? {}).map(([device, it]) => `${device} (${it})`);
  const failed = entries(orders?.failed ?? {});
  return [
    note("info", `The case ${id} is closed.`),
    !orders && note("bad", "Whether devices still have its orders is not known; look at them."),
    remaining.length > 0 &&
      note("warn", `Still under its order: ${remaining.join(", ")}. Release each on its own page.`),
    ...failed.map(([device, why]) =>
      note("bad", `The order of ${device} may not have ended: ${why}`),
    ),
    ...warnings.map((text) => note("warn", withCode(sentence(text)))),
  ];
}
