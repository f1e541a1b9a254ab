// The dialogs that add and correct a route, and that give a device the address of an unknown host.

import { get } from "./api.js";
import { ChangeDialog } from "./dialog.js";
import { h } from "./dom.js";
import { choice, selectField, textField } from "./fields.js";
import { count, plain, sentence } from "./format.js";
import { STATES, deviceLink, icon, note } from "./labels.js";

/** @typedef {(message: string) => Promise<void>} Done */

const DEVICES_OFFERED = 8;

/**
 * @param {object} draft
 * @param {string} [draft.id] Without it, the person names a new device.
 * @param {string} [draft.service] Of the route to correct. Without it, one is added.
 * @param {string} [draft.address] The device's own.
 * @param {Done} done
 */
export async function editRoute({ id = "", service, address = "" }, done) {
  /** As the person has seen it. */
  /** @type {StoredRoute | undefined} */
  let former;
  /** @type {(name: string) => string} */
  const typed = (name) => String(dialog.values().get(name) ?? "").trim();
  const device = () => id || typed("device");
  const title = service ? `Correct the route of ${id}` : `Add a route for ${id}`;
  /** @type {ChangeDialog} */
  const dialog = new ChangeDialog({
    id,
    path: "routes",
    title: id ? title : "Connect a new device",
    verb: "Save",
    change() {
      const fields = ["service", "edge", "listen", "from"].map((name) => [name, typed(name)]);
      const route = { ...Object.fromEntries(fields), former: former && formOf(former).former };
      return { device: device(), routes: [route], end_connections: !!typed("end") };
    },
    done: (answer) => finish(dialog, device(), answer, done),
    async conflict() {
      /** @type {RouteChoices} */
      const { routes } = await get("routes", { id: device() });
      const now = routes.find((it) => it.service === (former?.service ?? typed("service")));
      if (former && now) followUntouched(dialog.fields, former, now);
      former = now;
      const effect = now ? `replaces the stored route, ${describe(now)}` : "adds it as a new route";
      return `What you typed is still here. Save ${effect}.`;
    },
  });
  /** @type {RouteChoices | null} */
  const choices = await dialog.load(get("routes", { id }));
  if (!choices) return;
  former = choices.routes.find((it) => it.service === service);
  if (!id) dialog.fields.append(textField("device", "Id, such as pump-7", "", { required: true }));
  dialog.fields.append(...routeFields(choices, former, address));
  dialog.fields.querySelector("input")?.focus();
}

/**
 * "This unknown host is that device."
 * @param {Row} host
 * @param {Done} done
 */
export function identifyHost(host, done) {
  /** @type {StoredRoute[]} */
  let routes = [];
  let device = "";
  const search = textField("search", "Find the device by its name, model, location or number", "");
  const [found, effects] = [h("fieldset"), h("fieldset")];
  /** @type {ChangeDialog} */
  const dialog = new ChangeDialog({
    id: host.id,
    path: "routes",
    title: `Which device is ${host.address}?`,
    verb: "Save",
    change(values) {
      const chosen = routes.filter((it) => values.getAll("route").includes(it.service));
      const forms = chosen.map((it) => ({ ...formOf(it), from: host.address }));
      return { device, routes: forms, mac: values.get("mac") ?? "" };
    },
    done: (answer) => finish(dialog, device, answer, done),
    async conflict() {
      const ticked = dialog.values().getAll("route");
      ({ routes } = await get("routes", { id: device }));
      for (const box of effects.querySelectorAll(".route")) box.remove();
      effects.append(...routes.map((it) => routeBox(it, host, ticked.includes(it.service))));
      return "Its routes are now shown as they are stored; check them, and save again.";
    },
  });
  async function choose(/** @type {Row} */ row) {
    effects.replaceChildren();
    /** @type {RouteChoices | null} */
    const choices = await dialog.load(get("routes", { id: row.id }));
    if (!choices) return;
    [device, routes] = [row.id, choices.routes];
    effects.append(h("legend", {}, `What changes for ${device}`), ...hostFields(host, row, routes));
  }
  async function find() {
    effects.replaceChildren();
    /** @type {TableData | null} */
    const table = await dialog.load(findDevices(host, String(dialog.values().get("search"))));
    if (!table) return;
    dialog.submit.disabled = true;
    const radios = table.rows.map((row) => {
      const text = [row.id, row.what, row.place, STATES[row.state][0]].filter(Boolean).join(" · ");
      const radio = choice({ type: "radio", name: "device" }, text);
      radio.addEventListener("change", () => choose(row));
      return radio;
    });
    const legend = `${radios.length} of ${count(table.matching, "device")}`;
    found.replaceChildren(h("legend", {}, legend), ...radios);
  }
  const warning = "Whoever has this address then passes for the device. Check it on the device.";
  dialog.fields.append(note("warn", warning), search, found, effects);
  search.addEventListener("input", find);
  search.querySelector("input")?.focus();
  return find();
}

/**
 * @param {Row} host
 * @param {string} search
 */
function findDevices(host, search) {
  const query = { search, states: [], sort: "state", reverse: false };
  const selection = JSON.stringify({ query, candidates_for: host.id, limit: DEVICES_OFFERED });
  return get("devices", { selection });
}

/**
 * @param {Row} host
 * @param {Row} device
 * @param {StoredRoute[]} routes
 */
function hostFields(host, device, routes) {
  const mac = host.hosts[0]?.mac;
  // A network or several addresses may be there on purpose.
  const isSingle = (/** @type {StoredRoute} */ it) => /^[\da-f.:]+$/.test(it.from.join(" "));
  const fields = routes.map((it) => routeBox(it, host, isSingle(it)));
  if (mac) {
    const box = { type: "checkbox", name: "mac", value: mac, checked: routes.length === 0 };
    fields.push(choice(box, `Its MAC address is ${mac} (was ${device.declared.mac || "empty"})`));
  }
  const notes = [
    routes.length === 0 && "It has no route in the cluster. Add one on its page.",
    device.reverse_routes?.length && "Its reverse routes still lead to the former address.",
  ];
  return [...fields, ...notes.flatMap((text) => (text ? [note("warn", text)] : []))];
}

/**
 * @param {StoredRoute} route
 * @param {Row} host
 * @param {boolean} checked
 */
function routeBox({ service, from }, { address }, checked) {
  const text = `Its route to ${service} accepts ${address} in place of ${from.join(", ")}`;
  const box = choice({ type: "checkbox", name: "route", value: service, checked }, text);
  box.classList.add("route");
  return box;
}

/**
 * @param {RouteChoices} choices
 * @param {StoredRoute | undefined} former
 * @param {string} address
 */
function routeFields({ services, edges, routes, shares_address_with: other }, former, address) {
  // A further route of a device begins at the same edge and address.
  const { edge, from } = former ?? routes[0] ?? { edge: "", from: [address] };
  const shared =
    !former &&
    other &&
    `The address is not filled in, because ${from.join(", ")} also stands for ${other}. ` +
      "Enter the address that only this device has.";
  const free = services.filter(
    ({ name }) => name === former?.service || routes.every((it) => it.service !== name),
  );
  /** @type {[string, string][]} */
  const servers = free.map((it) => [it.name, `${it.name} (${it.protocol}, ${it.upstream})`]);
  /** @type {[string, string][]} */
  const gateways = [...new Set([...edges, edge])].filter(Boolean).map((it) => [it, it]);
  const listen = "It connects to (IP address and port; at a box, empty for the server's)";
  const fields = [
    selectField("service", "Server", servers, former?.service),
    selectField("edge", "Edge gateway", gateways, edge),
    textField("listen", listen, former?.listen ?? ""),
    textField("from", "Its own address (or several, or a network)", shared ? "" : from.join(" "), {
      required: true,
    }),
    ...(shared ? [note("info", shared)] : []),
  ];
  const end = "End its open connections. A message that is under way gets no answer.";
  return [
    ...(free.length ? [] : [note("warn", "There is no further server; have a service added.")]),
    ...fields,
    ...(former ? [choice({ type: "checkbox", name: "end" }, end)] : []),
  ];
}

/**
 * A stored route as it is sent back.
 * @param {StoredRoute} route
 */
function formOf({ service, edge, listen, from, revision }) {
  return { service, edge, listen, from: from.join(" "), former: [service, revision] };
}

/** @param {StoredRoute} route */
function describe({ edge, listen, from }) {
  return `which is from ${from.join(", ")} to ${listen} at ${edge}`;
}

/**
 * Takes the other person's values into the fields that this one has not changed.
 * @param {HTMLElement} fields
 * @param {StoredRoute} seen
 * @param {StoredRoute} now
 */
function followUntouched(fields, seen, now) {
  for (const name of /** @type {const} */ (["edge", "listen", "from"])) {
    const input = fields.querySelector(`[name=${name}]`);
    const isField = input instanceof HTMLInputElement || input instanceof HTMLSelectElement;
    if (isField && input.value === formOf(seen)[name]) input.value = formOf(now)[name];
  }
}

/**
 * Says whether the change is in force, which only the gateways' reports prove.
 * @param {ChangeDialog} dialog
 * @param {string} id
 * @param {RouteAnswer} answer
 * @param {Done} done
 */
async function finish(dialog, id, answer, done) {
  const { applied, pending, errors, outdated_connections: connections } = answer;
  await done(`${id} is saved.`);
  const inForce = h("span", {}, `Stored, and in force at ${applied.join(", ")}.`);
  const warnings = [
    pending.length > 0 &&
      `Not in force yet: ${pending.join(", ")} has not answered. A gateway that is offline ` +
        "applies the change when it is back.",
    connections.open > 0 &&
      `${count(connections.open, "open connection")} still using the former settings. To end ` +
        "them, save the route again and tick that.",
    connections.unknown_at.length > 0 &&
      `Open connections at ${connections.unknown_at.join(", ")} may still use the former settings.`,
    ...answer.warnings.map(sentence),
  ];
  dialog.finish(
    answer.is_in_force
      ? h("p", { class: "note good" }, icon("check"), inForce)
      : note("info", "Stored."),
    errors.map(({ gateway, message }) =>
      note("bad", `Not in force${gateway && ` at ${gateway}`}: ${plain(message)}.`),
    ),
    warnings.map((text) => text && note("warn", text)),
    answer.enrolled > 0 && h("p", {}, `${id} is enrolled.`),
    h("p", {}, "The page of ", deviceLink(id), " shows whether it gets through."),
  );
}
