// Positions the nodes and lines of the overview's drawing.

export const WIDTH = 880;
const TOP = 24;
const HEIGHT_MIN = 470;
const NODE_HEIGHT = 32;
const NODE_GAP = 5;
const LINE_WIDTH_MIN = 2;
const LINE_WIDTH_MAX = 20;

/** More lines than this between two columns meet at a bus, if they would cross. */
const CROSSING_LINES_MAX = 18;
const BUS_WIDTH = 6;

export const COLUMNS = [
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
  no_tunnel: 2,
  service: 3,
  outside: 3,
  bus: -1,
};

/** These are drawn below the others, so that their lines pass below the gateways. */
const PAST_WARD = ["unknown", "bypassing", "outside"];

/** @typedef {{x: number, y: number, width: number, height: number}} Box */
/** @typedef {GraphNode & Box} Placed */
/** @typedef {GraphLink & {a: Placed, b: Placed, width: number, y1: number, y2: number}} Line */

/** @param {Graph} graph */
export function layOut(graph) {
  /** @type {Placed[]} */
  const nodes = graph.nodes.map((node) => {
    const { x = 0, width = 0 } = COLUMNS[COLUMN_OF[node.kind]] ?? {};
    return { ...node, x, width, y: 0, height: NODE_HEIGHT };
  });
  const all = graph.links.flatMap((link) => {
    const [a, b] = [nodes[link.from], nodes[link.to]];
    return a && b ? [{ ...link, a, b, width: 0, y1: 0, y2: 0 }] : [];
  });
  const columns = COLUMNS.map(({ x }) => nodes.filter((node) => node.x === x));
  const through = columns.map((column) => column.filter((node) => !PAST_WARD.includes(node.kind)));
  const pitch = NODE_HEIGHT + NODE_GAP;
  const height = Math.max(HEIGHT_MIN, ...through.map((column) => column.length * pitch));
  // Devices and servers are ordered by their gateways, so that few lines cross.
  for (const index of [1, 2, 0, 3]) spread(through[index] ?? [], height, all, index % 3 === 0);
  let bottom = TOP + height;
  for (const column of columns) {
    column
      .filter((node) => PAST_WARD.includes(node.kind))
      .forEach((node, index) => {
        node.y = TOP + height + NODE_GAP + index * pitch;
        bottom = Math.max(bottom, node.y + pitch);
      });
  }
  const lines = [0, 1, 2].reduce((rest, index) => bundle(rest, index, height), all);
  const most = Math.max(1, ...lines.map((line) => line.bytes_24h));
  // Not in proportion: a scanner sends ten thousand times as much as a monitor.
  for (const line of lines) {
    line.width = Math.max(LINE_WIDTH_MIN, LINE_WIDTH_MAX * (line.bytes_24h / most) ** 0.3);
  }
  for (const node of nodes) attachLines(node, lines);
  for (const line of lines) {
    if (line.a.kind === "bus") line.y1 = line.y2;
    if (line.b.kind === "bus") line.y2 = line.y1;
  }
  const buses = new Set(lines.map((line) => line.b).filter((node) => node.kind === "bus"));
  nodes.sort((a, b) => a.x - b.x || a.y - b.y);
  lines.sort((a, b) => b.width - a.width);
  return { nodes, buses: [...buses], lines, unbundled: all, height: bottom };
}

/**
 * Replaces a mesh between a column and the next by lines to and from a bus.
 * @param {Line[]} lines
 * @param {number} index
 * @param {number} height
 */
function bundle(lines, index, height) {
  const mesh = lines.filter(
    ({ a, b }) => COLUMN_OF[a.kind] === index && COLUMN_OF[b.kind] === index + 1,
  );
  const distinct = (/** @type {(line: Line) => unknown} */ key) => new Set(mesh.map(key)).size;
  const ends = distinct((line) => line.from) + distinct((line) => line.to);
  const [first, pairs] = [mesh[0], distinct((line) => `${line.from} ${line.to}`)];
  if (!first || mesh.length <= CROSSING_LINES_MAX || pairs <= ends) return lines;
  const x = (first.a.x + first.a.width + first.b.x - BUS_WIDTH) / 2;
  /** @type {Placed} */
  const bus = { ...first.a, kind: "bus", name: "", x, y: TOP, width: BUS_WIDTH, height };
  /** @type {Map<string, Line>} */
  const halves = new Map();
  for (const half of mesh.flatMap((it) => [
    { ...it, b: bus, to: -1 },
    { ...it, a: bus, from: -1 },
  ])) {
    const key = `${half.from} ${half.to} ${half.security}`;
    half.conversations += halves.get(key)?.conversations ?? 0;
    half.bytes_24h += halves.get(key)?.bytes_24h ?? 0;
    halves.set(key, half);
  }
  return [...lines.filter((line) => !mesh.includes(line)), ...halves.values()];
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
    return main ? (main.a === node ? main.b : main.a).y : Number.MAX_SAFE_INTEGER;
  };
  const label = (/** @type {Placed} */ node) => `${node.area} ${node.name}`;
  const sorted = nodes.toSorted(
    (a, b) =>
      Number(a.name === null) - Number(b.name === null) ||
      Number(a.kind === "no_tunnel") - Number(b.kind === "no_tunnel") ||
      Number(a.counts.devices === 0) - Number(b.counts.devices === 0) ||
      neighbour(a) - neighbour(b) ||
      label(a).localeCompare(label(b), "en", { numeric: true }),
  );
  const pitch = height / nodes.length;
  sorted.forEach((node, index) => {
    node.height = Math.min(pitch - NODE_GAP, node.x === 0 ? 44 : 60);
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
