// The scopes of KMIP and their objects. Names are text of clients.

import { ApiError, get } from "./api.js";
import { h, onAction, update } from "./dom.js";
import { dateTime, number } from "./format.js";
import { badge, card, none, simpleTable } from "./labels.js";
import { changer, pageQuery, pager, searchField } from "./lists.js";
import { RestrictedRead, unavailable } from "./restricted.js";

/** The objects are read again after this time, since each read is audited. */
const AUDITED_AGE_MS = 300_000;

/** @type {Record<string, string>} */
const KINDS = {
  "symmetric-key": "AES key",
  "secret-data": "Secret data",
  "opaque-object": "Opaque object",
};

/** @type {Record<string, string>} */
const STATES = {
  "pre-active": "Not activated",
  active: "Active",
  deactivated: "Deactivated",
  compromised: "Compromised",
  unsaved: "In no backup yet",
};

/**
 * @param {URLSearchParams} parameters
 * @param {() => Promise<void>} refresh
 * @returns {Page<{status: Status, kmip: KmipData | ApiError}>}
 */
export function kmipPage(parameters, refresh) {
  const [scopes, objects] = [h("div"), h("div")];
  const search = searchField(parameters, "objects", "a part of a name or an id");
  const element = h(
    "div",
    { class: "stack" },
    h("h1", {}, "KMIP"),
    card("Scopes", "listed", scopes),
    card("Objects", "listed keys", search, objects),
  );

  const change = changer("kmip", parameters, refresh);
  /** @type {RestrictedRead<KmipData>} */
  const read = new RestrictedRead("kmip", AUDITED_AGE_MS);
  search.addEventListener("change", () => change({ search: search.value || null }));
  onAction(element, { page: (offset) => change({ offset }), scope: (scope) => change({ scope }) });

  return {
    title: "KMIP",
    element,
    async load() {
      const query = pageQuery(parameters, false);
      const [{ status }, kmip] = await Promise.all([get("status"), read.get(query)]);
      return { status, kmip };
    },
    show({ kmip }) {
      const isRead = !(kmip instanceof ApiError);
      update(scopes, isRead ? scopeTable(kmip) : unavailable(kmip, "the scopes"));
      update(objects, isRead ? objectTable(kmip) : unavailable(kmip, "the objects"));
    },
  };
}

/** @param {KmipData} data */
function scopeTable({ scopes, scope: chosen }) {
  if (scopes.length === 0) return none("There is no scope. “ward kmip client add” makes one.");

  const rows = scopes.map((it) => [
    it.name === chosen
      ? h("b", {}, it.name)
      : h("button", { "data-action": "scope", "data-value": it.name }, it.name),
    number(it.live),
    number(it.destroyed),
    number(it.quota),
  ]);
  return simpleTable("Scopes", ["Scope", "Objects", "Destroyed", "Quota"], rows);
}

/** @param {KmipData} data */
function objectTable({ scope, objects }) {
  if (objects.rows.length === 0) return none("No object matches.");

  const cells = objects.rows.map((it) => [
    it.id,
    it.names.join(", "),
    KINDS[it.kind] ?? "Unknown",
    it.destruction
      ? badge([`Destroyed by ${it.destruction.by}`, "alert", "warn"])
      : (STATES[it.state] ?? "Unknown"),
    `${dateTime(it.created_ms)} by ${it.created_by}`,
    it.last_use_ms ? dateTime(it.last_use_ms) : "None known",
  ]);
  const headings = ["Id", "Name", "Kind", "State", "Created", "Last use"];
  const keyOf = (/** @type {number} */ index) => objects.rows[index]?.id;
  return [simpleTable(`Objects of ${scope}`, headings, cells, keyOf), pager(objects)];
}
