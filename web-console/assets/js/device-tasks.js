// The buttons for the daily changes of devices, and the dialogs for versions and absences.

import { ChangeDialog, dialogButton } from "./dialog.js";
import { h } from "./dom.js";
import { textField } from "./fields.js";
import { DAY_MS, clock, date, dateTime } from "./format.js";
import { importDevices } from "./import.js";
import { editRoute, identifyHost } from "./routes.js";

/** @typedef {(message: string) => Promise<void>} Done */

/** @param {() => Promise<void>} refresh */
export function deviceListButtons(refresh) {
  return [
    dialogButton("edit", "Connect a device…", () => editRoute({}, refresh)),
    dialogButton("edit", "Import a list…", () => importDevices(refresh)),
  ];
}

/**
 * For `onAction`.
 * @param {() => DeviceData | undefined} shown
 * @param {Done} done
 */
export function taskHandlers(shown, done) {
  /** @type {Record<string, (data: DeviceData, value: string) => unknown>} */
  const dialogs = {
    connect: ({ row }) => editRoute({ address: row.address }, done),
    identify: ({ row }) => identifyHost(row, done),
    "add-route": ({ row }) => editRoute({ id: row.id }, done),
    "correct-route": ({ row }, service) => editRoute({ id: row.id, service }, done),
    version: (data) => takeOverVersion(data, done),
    "plan-absence": ({ row }) => planAbsence(row, done),
    "end-absence": (data) => endAbsences(data, done),
  };
  const handlers = Object.entries(dialogs).map(([action, open]) => {
    const handler = (/** @type {string} */ value) => {
      const data = shown();
      if (data) open(data, value);
    };
    return /** @type {const} */ ([action, handler]);
  });
  return Object.fromEntries(handlers);
}

/** @param {DeviceData} data */
export function taskButtons(data) {
  const buttons = tasks(data).map(([action, label, value]) =>
    h("button", { "data-action": action, "data-value": value, "data-key": label }, `${label}…`),
  );
  return buttons.length > 0 && h("div", { class: "tasks" }, buttons);
}

/**
 * The advice of the diagnosis, with the name of a button wherever one does what a command does.
 * @param {DeviceData} data
 */
export function adviceForBrowser(data) {
  const steps = data.advice_steps.map((step) => {
    if (typeof step === "string") return step;
    const label = buttonLabel(data, step.task);
    return `${step.before} (${label ? `“${label}”` : step.command})${step.after}`;
  });
  if (steps.length > 0) return steps.join(" ");

  // The diagnosis has nothing to do, but it does not consider findings.
  if (!data.findings) return "Its findings are not known.";
  const hasOpenFinding = data.findings.some((finding) => finding.state === "open");
  return hasOpenFinding ? "Review its open findings." : data.diagnosis.advice;
}

/**
 * The label of the button for a task, if the page has one.
 * @param {DeviceData} data
 * @param {AdvisedCommand["task"]} task
 */
function buttonLabel(data, { action, service }) {
  if (action === "release") return data.buttons.release ? "Release" : undefined;
  // Only the tool can change all routes of a device that has reverse routes.
  if (action === "correct-route" && data.row.reverse_routes?.length) return undefined;

  const offered = tasks(data).filter(([name]) => name === action);
  const [, label] = offered.find(([, , value]) => value === service) ?? offered[0] ?? [];
  return label;
}

/**
 * @param {DeviceData} data
 * @returns {[action: string, label: string, value?: string][]}
 */
function tasks(data) {
  const { row, buttons } = data;
  if (!buttons.edit || row.state === "revoked" || row.state === "retired") return [];
  /** @type {[action: string, label: string, value?: string][]} */
  const all = [];
  if (row.state === "unknown") {
    all.push(["identify", "This is a known device"], ["connect", "Connect as a new device"]);
    return row.address ? all : [];
  }
  for (const { service } of row.routes) {
    all.push(["correct-route", `Correct route to ${service}`, service]);
  }
  all.push(["add-route", "Add route"]);
  if (newVersion(data)) all.push(["version", "Take over observed version"]);
  all.push(["plan-absence", "Plan absence"]);
  if (absences(data).length > 0) all.push(["end-absence", "End absence"]);
  return all;
}

/** @param {DeviceData} data */
function newVersion({ comparison }) {
  const version = comparison.find((it) => it.field === "software_version");
  return version && (version.differs || !version.declared) ? version.observed : "";
}

/** @param {DeviceData} data */
function absences({ row, now_ms: nowMs }) {
  return row.absences.filter((it) => it.period_ms.end > nowMs);
}

/**
 * @param {DeviceData} data
 * @param {Done} done
 */
function takeOverVersion(data, done) {
  const { id, declared, revisions } = data.row;
  const version = newVersion(data);
  const dialog = new ChangeDialog({
    id,
    title: `Take over the version of ${id}`,
    verb: "Save",
    change: () => ({ edit: { fields: { software_version: version }, revisions } }),
    done: () => done(`${id} has version ${version}.`),
  });
  dialog.fields.append(
    h("p", {}, `Its version becomes ${version} (was ${declared.software_version || "empty"}).`),
    h("p", {}, "Only the device says so, and findings may close by it. Check it if in doubt."),
  );
}

/**
 * @param {Row} row
 * @param {Done} done
 */
function planAbsence({ id }, done) {
  const dialog = new ChangeDialog({
    id,
    title: `Plan an absence of ${id}`,
    verb: "Save",
    change(values) {
      const [start, end] = ["start", "end"].map((it) => Date.parse(String(values.get(it))));
      return { plan_absence: { period_ms: { start, end }, reason: values.get("reason") } };
    },
    done: () => done(`The absence of ${id} is planned.`),
  });
  const typed = (/** @type {number} */ ms) => `${date(ms)}T${clock(ms)}`;
  const range = { min: "2000-01-01T00:00", max: "2999-12-31T23:59" };
  const time = { type: "datetime-local", required: true, ...range };
  const period = [
    textField("start", "From", typed(Date.now()), time),
    textField("end", "Until", typed(Date.now() + DAY_MS), time),
  ];
  dialog.fields.append(
    h("p", {}, "While it is away, Ward does not report that it is silent."),
    h("div", { class: "fields two" }, period),
    textField("reason", "Reason (optional)", "", { maxlength: 256 }),
  );
  dialog.fields.querySelector("input")?.focus();
}

/**
 * @param {DeviceData} data
 * @param {Done} done
 */
function endAbsences(data, done) {
  const { id } = data.row;
  const dialog = new ChangeDialog({
    id,
    title: `End the absence of ${id}`,
    verb: "End it",
    change: () => ({ end_absences: {} }),
    done: () => done(`${id} has no planned absence.`),
  });
  const lines = absences(data).map(({ period_ms: { start, end }, reason }) =>
    h("li", {}, `${dateTime(start)} to ${dateTime(end)}. ${reason}`),
  );
  const text = "This ends its current absence, and removes all that have not begun.";
  dialog.fields.append(h("p", {}, text), h("ul", {}, lines));
}
