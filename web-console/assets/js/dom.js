// Builds elements, and updates them in place. Strings always become text nodes, never markup.

/** @typedef {Node | string | number | false | null | undefined} Leaf */
/** @typedef {Leaf | Leaf[] | (Leaf | Leaf[])[]} Child */
/** @typedef {Record<string, string | number | boolean | null | undefined>} Attributes */

/**
 * @template {Element} E
 * @param {E} element
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value === false || value === null || value === undefined) continue;
    element.setAttribute(name, value === true ? "" : String(value));
  }
  for (const child of children.flat(2)) {
    if (child === false || child === null || child === undefined || child === "") continue;
    element.append(child instanceof Node ? child : String(child));
  }
  return element;
}

/**
 * An HTML element.
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
export function h(tag, attributes = {}, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

/**
 * An SVG element.
 * @template {keyof SVGElementTagNameMap} K
 * @param {K} tag
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
export function svg(tag, attributes = {}, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/**
 * An element of index.html.
 * @param {string} id
 */
export function byId(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`index.html has no #${id}`);
  return element;
}

/**
 * Makes `target` have these children, and changes only what differs, so that focus, selection and
 * a screen reader's position stay. An element with `data-key` is matched only with the same key.
 * Listeners are not copied: use `onAction`.
 * @param {Element} target
 * @param {Child[]} children
 */
export function update(target, ...children) {
  const focused = document.activeElement;
  patchChildren(target, h("div", {}, ...children));
  const canFocus = focused instanceof HTMLElement || focused instanceof SVGElement;
  if (canFocus && focused !== document.activeElement) focused.focus({ preventScroll: true });
}

/** @param {Node} node */
function keyOf(node) {
  return `${node.nodeName} ${node instanceof Element ? node.getAttribute("data-key") : ""}`;
}

/**
 * @param {Element} target
 * @param {Element} source
 */
function patchChildren(target, source) {
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map();
  for (const node of target.childNodes) {
    unused.set(keyOf(node), [...(unused.get(keyOf(node)) ?? []), node]);
  }
  const next = [...source.childNodes].map((node) => {
    const old = unused.get(keyOf(node))?.shift();
    if (old) patch(old, node);
    return old ?? node;
  });
  for (const node of [...unused.values()].flat()) node.remove();
  let position = target.firstChild;
  for (const node of next) {
    if (node === position) position = position.nextSibling;
    else target.insertBefore(node, position);
  }
}

/**
 * @param {Node} target
 * @param {Node} source
 */
function patch(target, source) {
  if (target.isEqualNode(source)) return;
  if (!(target instanceof Element && source instanceof Element)) {
    target.nodeValue = source.nodeValue;
    return;
  }
  for (const name of target.getAttributeNames()) {
    // `open` of <details> is the person's choice.
    if (!source.hasAttribute(name) && name !== "open") target.removeAttribute(name);
  }
  for (const { name, value } of source.attributes) {
    if (target.getAttribute(name) !== value) target.setAttribute(name, value);
  }
  patchChildren(target, source);
}

/**
 * Handles clicks on the elements with `data-action` below `root`; a handler gets `data-value`.
 * @param {HTMLElement} root
 * @param {Record<string, (value: string) => unknown>} handlers
 */
export function onAction(root, handlers) {
  root.addEventListener("click", ({ target }) => {
    const element = target instanceof Element ? target.closest("[data-action]") : null;
    if (!element || element.getAttribute("aria-disabled") === "true") return;
    const handler = handlers[element.getAttribute("data-action") ?? ""];
    handler?.(element.getAttribute("data-value") ?? "");
  });
}
