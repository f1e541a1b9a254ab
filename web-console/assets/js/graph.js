// Draws devices, gateways and servers in four columns, with lines as wide as their traffic.

import { h, svg } from "./dom.js";
import { bytes, count, number } from "./format.js";
import { STATES, deviceUrl, devicesUrl, entries, icon, simpleTable } from "./labels.js";

const WIDTH = 880;
const TOP = 24;
const HEIGHT_MIN = 300;
const NODE_HEIGHT = 32;
const NODE_GAP = 5;
const LINE_WIDTH_MIN = 2;
const LINE_WIDTH_MAX = 20;

const COLUMNS = [
  { x: 0, width: 240, title: "Devices" },
  { x: 352, width: 116, title: "Edge gateways" },
  { x: 540, width: 116, title: "Core gateways" },
  { x: 736, width: 144, title: "Servers" },
];

const COLUMN_OF = {
  device: 0,
  area: 0,
  unknown: 0,
  bypassing: 0,
  edge: 1,
  core: 2,
  service: 3,
  outside: 3,
};

/** These are drawn below the others, so that their lines pass below the gateways. */
const PAST_WARD = ["unknown", "bypassing", "outside"];

/** @type {Record<Security, string>} */
const SECURITY = {
  encrypted: "Encrypted",
  last_metre: "Last metre, not encrypted",
  unprotected: "Not protected",
  refused: "Refused",
};

/** @typedef {{x: number, y: number, width: number, height: number}} Box */
/** @typedef {GraphNode & Box} Placed */
/** @typedef {GraphLink & {a: Placed, b: Placed, width: number, y1: number, y2: number}} Line */

/** @param {Graph} graph */
export function drawGraph(graph) {
  if (graph.nodes.length === 0) return [h("p", { class: "empty" }, "Nothing is connected yet.")];
  const { nodes, lines, height } = layOut(graph);
  const titles = COLUMNS.map(({ x, title }) => svg("text", { class: "column", x, y: 12 }, title));
  const drawing = svg(
    "svg",
    { class: "drawing", viewBox: `-1 0 ${WIDTH + 2} ${height}`, role: "group" },
    svg("title", {}, "Devices, gateways and servers. The table below has the same connections."),
    svg("defs", {}, hatching()),
    titles,
    svg("g", {}, lines.map(drawLine)),
    svg("g", {}, nodes.map(drawNode)),
  );
  const rows = lines.map((it) => [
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

/** @param {Graph} graph */
function layOut(graph) {
  /** @type {Placed[]} */
  const nodes = graph.nodes.map((node) => {
    const { x = 0, width = 0 } = COLUMNS[COLUMN_OF[node.kind]] ?? {};
    return { ...node, x, width, y: 0, height: NODE_HEIGHT };
  });
  const most = Math.max(1, ...graph.links.map((link) => link.bytes_24h));
  const lines = graph.links.flatMap((link) => {
    const [a, b] = [nodes[link.from], nodes[link.to]];
    const width = Math.max(LINE_WIDTH_MIN, LINE_WIDTH_MAX * Math.sqrt(link.bytes_24h / most));
    return a && b ? [{ ...link, a, b, width, y1: 0, y2: 0 }] : [];
  });
  const columns = COLUMNS.map(({ x }) => nodes.filter((node) => node.x === x));
  const through = columns.map((all) => all.filter((node) => !PAST_WARD.includes(node.kind)));
  const pitch = NODE_HEIGHT + NODE_GAP;
  const height = Math.max(HEIGHT_MIN, ...through.map((column) => column.length * pitch));
  // Devices and servers are ordered by their gateways, so that few lines cross.
  for (const index of [1, 2, 0, 3]) spread(through[index] ?? [], height, lines, index % 3 === 0);
  let bottom = TOP + height;
  for (const column of columns) {
    column
      .filter((node) => PAST_WARD.includes(node.kind))
      .forEach((node, index) => {
        node.y = TOP + height + NODE_GAP + index * pitch;
        bottom = Math.max(bottom, node.y + pitch);
      });
  }
  for (const node of nodes) attachLines(node, lines);
  nodes.sort((a, b) => a.x - b.x || a.y - b.y);
  return { nodes, lines: lines.sort((a, b) => b.width - a.width), height: bottom };
}

/**
 * Distributes a column's nodes over the height.
 * @param {Placed[]} nodes
 * @param {number} height
 * @param {Line[]} lines
 * @param {boolean} isOuter
 */
function spread(nodes, height, lines, isOuter) {
  const neighbour = (/** @type {Placed} */ node) => {
    const own = isOuter ? lines.filter((line) => line.a === node || line.b === node) : [];
    const main = own.toSorted((a, b) => b.conversations - a.conversations)[0];
    return main ? (main.a === node ? main.b : main.a).y : height;
  };
  const label = (/** @type {Placed} */ node) => `${node.area} ${node.name}`;
  const sorted = nodes.toSorted(
    (a, b) =>
      Number(a.name === null) - Number(b.name === null) ||
      neighbour(a) - neighbour(b) ||
      label(a).localeCompare(label(b), "en", { numeric: true }),
  );
  const pitch = height / nodes.length;
  sorted.forEach((node, index) => {
    node.height = Math.min(pitch - NODE_GAP, node.x === 0 ? 44 : 72);
    node.y = TOP + index * pitch + (pitch - node.height) / 2;
  });
}

/**
 * Stacks the ends of a node's lines along its sides; they overlap where they do not fit.
 * @param {Placed} node
 * @param {Line[]} lines
 */
function attachLines(node, lines) {
  for (const [own, other, end] of /** @type {const} */ ([
    ["a", "b", "y1"],
    ["b", "a", "y2"],
  ])) {
    const side = lines.filter((line) => line[own] === node).sort((a, b) => a[other].y - b[other].y);
    const total = side.reduce((sum, line) => sum + line.width + 1, 0);
    const scale = Math.min(1, (node.height - 6) / total);
    let y = node.y + (node.height - total * scale) / 2;
    for (const line of side) {
      const middle = y + ((line.width + 1) * scale) / 2;
      const [low, high] = [node.y + line.width / 2, node.y + node.height - line.width / 2];
      line[end] = Math.min(Math.max(middle, low), high);
      y += (line.width + 1) * scale;
    }
  }
}

/** @param {Line} line */
function drawLine({ a, b, y1, y2, width, security, conversations, bytes_24h: volume }) {
  const [x1, x2] = [a.x + a.width, b.x];
  const middle = (x1 + x2) / 2;
  const [top, end] = [y1.toFixed(1), y2.toFixed(1)];
  const attributes = {
    // Stripes are too fine for a thin line, which is dashed instead.
    class: `line ${security}${width < 5 ? " thin" : ""}`,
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
  const className = `node ${node.kind} ${states[0]?.[2] ?? ""}`;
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
  const states = /** @type {const} */ (["refused", "silent", "contained", "new"]);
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
  const protocol = kind === "service" && name !== null ? `${detail} · ` : "";
  return protocol + count(counts.devices, "device");
}

/** @param {GraphNode} node */
function urlOf({ kind, name }) {
  if (name === null) return "#/devices";
  if (kind === "device") return deviceUrl(name);
  if (kind === "area") return devicesUrl({ area: name });
  if (kind === "service") return devicesUrl({ peer: name });
  if (kind === "unknown") return devicesUrl({ state: "unknown" });
  if (kind === "bypassing") return devicesUrl({ protection: "past_ward" });
  return devicesUrl(kind === "outside" ? { sort: "protection" } : { gateway: name });
}

function hatching() {
  const attributes = {
    id: "stripes",
    width: 5,
    height: 5,
    patternUnits: "userSpaceOnUse",
    patternTransform: "rotate(30)",
  };
  const [ground, stripe] = [
    { width: 5, height: 5 },
    { class: "stripe", width: 2, height: 5 },
  ];
  return svg("pattern", attributes, svg("rect", ground), svg("rect", stripe));
}

function legend() {
  const items = entries(SECURITY).map(([security, label]) => {
    const width = security === "encrypted" || security === "last_metre" ? 7 : 2;
    const sample = svg("path", { class: `line ${security}`, d: "M0 5h24", "stroke-width": width });
    return h("li", {}, svg("svg", { viewBox: "0 0 24 10", "aria-hidden": "true" }, sample), label);
  });
  return h("ul", { class: "legend" }, items, h("li", {}, "Wider: more data"));
}
