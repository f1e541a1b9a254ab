// Draws devices, gateways and servers in four columns, with lines as wide as their traffic.

import { h, svg } from "./dom.js";
import { bytes, count, number } from "./format.js";
import { STATES, deviceUrl, devicesUrl, entries, icon, simpleTable } from "./labels.js";
import { COLUMNS, WIDTH, layOut } from "./layout.js";

/** @type {Record<Security, string>} */
const SECURITY = {
  encrypted: "Encrypted",
  last_metre: "Local link, not encrypted",
  unprotected: "Not protected",
  refused: "Does not get through",
};

/** @typedef {import("./layout.js").Placed} Placed */
/** @typedef {import("./layout.js").Line} Line */

/** @param {Graph} graph */
export function drawGraph(graph) {
  const empty = "Nothing is connected yet. Start the gateways, then add a route for a device.";
  if (graph.nodes.length === 0) return [h("p", { class: "empty" }, empty)];
  const { nodes, buses, lines, unbundled, height } = layOut(graph);
  const titles = COLUMNS.map(({ x, title }) => svg("text", { class: "column", x, y: 12 }, title));
  const drawing = svg(
    "svg",
    { class: "drawing", viewBox: `-1 0 ${WIDTH + 2} ${height}`, role: "group" },
    svg("title", {}, "Devices, gateways and servers. The table below has the same connections."),
    titles,
    svg("g", {}, lines.map(drawLine)),
    buses.map(({ x, y, width, height }) => svg("rect", { class: "bus", x, y, width, height })),
    svg("g", {}, nodes.map(drawNode)),
  );
  const rows = unbundled.map((it) => [
    nameOf(it.a),
    nameOf(it.b),
    SECURITY[it.security],
    number(it.conversations),
    bytes(it.bytes_24h),
  ]);
  const table = simpleTable(
    "Connections",
    ["From", "To", "Protection", "Number", "24 hours"],
    rows,
  );
  return [legend(), drawing, h("details", {}, h("summary", {}, "As a table"), table)];
}

/**
 * Dims the lines that do not touch the node under the pointer or with the focus.
 * @param {HTMLElement} root
 */
export function highlightOnHover(root) {
  for (const type of ["pointerover", "focusin", "pointerleave"]) {
    root.addEventListener(type, ({ target }) => {
      const node = target instanceof Element && target.closest(".node")?.getAttribute("data-key");
      for (const line of root.querySelectorAll(".drawing .line")) {
        const ends = [line.getAttribute("data-from"), line.getAttribute("data-to")];
        line.classList.toggle("dim", Boolean(node) && !ends.includes(node || null));
      }
    });
  }
}

/** @param {Line} line */
function drawLine({ a, b, y1, y2, width, security, conversations, bytes_24h: volume }) {
  const [x1, x2] = [a.x + a.width, b.x];
  const middle = (x1 + x2) / 2;
  const [top, end] = [y1.toFixed(1), y2.toFixed(1)];
  const attributes = {
    class: `line ${security}`,
    d: `M${x1} ${top}C${middle} ${top} ${middle} ${end} ${x2} ${end}`,
    "stroke-width": width.toFixed(1),
    "data-from": keyOf(a),
    "data-to": keyOf(b),
  };
  const amount = `${count(conversations, "conversation")}, ${bytes(volume)} in 24 hours`;
  const title = `${nameOf(a)} → ${nameOf(b)}: ${SECURITY[security]}; ${amount}`;
  return svg("path", attributes, svg("title", {}, title));
}

/** @param {Placed} node */
function drawNode(node) {
  const { x, y, width, height } = node;
  const states = statesOf(node);
  const marks = states.map(([text, shape, tone]) =>
    h("span", { class: `mark ${tone}` }, icon(shape), text),
  );
  const content = h(
    "a",
    { href: urlOf(node), title: `${nameOf(node)}: ${detailOf(node)}` },
    h("span", { class: "name" }, h("b", {}, nameOf(node)), h("small", {}, detailOf(node))),
    h("span", { class: "marks" }, marks),
  );
  const className = `node ${node.kind} ${states[0]?.[2] ?? (node.counts.devices ? "" : "idle")}`;
  const attributes = { class: className, "data-key": keyOf(node), x, y, width, height };
  return svg("foreignObject", attributes, content);
}

/**
 * @param {GraphNode} node
 * @returns {import("./labels.js").Label[]}
 */
function statesOf(node) {
  if (node.has_fault) return [["Fault", "alert", "bad"]];
  if (node.kind !== "device" && node.kind !== "area") return [];
  const states = /** @type {const} */ (["refused", "failing", "silent", "contained", "new"]);
  const found = states.filter((state) => node.counts[state] > 0);
  return found.slice(0, node.kind === "device" ? 1 : 2).map((state) => {
    const [label, shape, tone] = STATES[state];
    const several = `${number(node.counts[state])} ${label.toLowerCase()}`;
    return [node.kind === "device" ? label : several, shape, tone];
  });
}

/** @param {GraphNode} node */
function keyOf(node) {
  return `${node.kind} ${JSON.stringify(node.name)}`;
}

/** @param {GraphNode} node */
function nameOf({ kind, name, members }) {
  if (name === null)
    return `${number(members)} other ${kind === "area" ? "locations" : `${kind}s`}`;
  if (kind === "no_tunnel") return "No tunnel";
  if (kind === "bus") return "several";
  if (kind === "unknown") return "Not enrolled";
  if (kind === "bypassing") return "Enrolled, but past Ward";
  if (kind === "outside") return "Other addresses";
  return name || (kind === "area" ? "No location" : "Not reported");
}

/** @param {GraphNode} node */
function detailOf({ kind, name, counts, detail, area }) {
  if (kind === "device") return [area, detail].filter(Boolean).join(" · ");
  if (kind === "unknown") return count(counts.unknown, "host");
  if (kind === "outside") return "not through Ward";
  const protocol = kind === "service" && name && detail ? `${detail.toUpperCase()} · ` : "";
  return protocol + count(counts.devices, "device");
}

/** @param {GraphNode} node */
function urlOf({ kind, name }) {
  if (name === null) return "#/devices";
  if (kind === "device") return deviceUrl(name);
  if (kind === "area") return devicesUrl({ area: name });
  if (kind === "service") return devicesUrl({ peer: name });
  if (kind === "unknown") return devicesUrl({ state: "unknown" });
  if (kind === "no_tunnel") return devicesUrl({ protection: "plaintext" });
  if (kind === "bypassing") return devicesUrl({ protection: "past_ward" });
  return devicesUrl(kind === "outside" ? { sort: "protection" } : { gateway: name });
}

function legend() {
  const items = entries(SECURITY).map(([security, label]) => {
    const width = security === "encrypted" || security === "last_metre" ? 7 : 2;
    const sample = svg("path", { class: `line ${security}`, d: "M0 5h24", "stroke-width": width });
    return h("li", {}, svg("svg", { viewBox: "0 0 24 10", "aria-hidden": "true" }, sample), label);
  });
  return h("ul", { class: "legend" }, items, h("li", {}, "Wider: more data"));
}
