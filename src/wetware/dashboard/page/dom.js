// Builds and updates the DOM. Strings only ever become text nodes or attribute values, never markup.

const HANDLERS = ["onclick", "onsubmit", "oninput"];
const TERMINAL_STYLES = /\x1b\[[\d;:]*[mK]/g; // colours in the output of programs

/** Create an element. `tag` may have classes, as in "td.number". Empty children (null, false, "") are skipped. */
export const h = (...parts) => create("http://www.w3.org/1999/xhtml", ...parts);

/** Like `h`, for the elements of a drawing. */
export const svg = (...parts) => create("http://www.w3.org/2000/svg", ...parts);

function create(namespace, tag, attributes, ...children) {
  const [name, ...classes] = tag.split(".");
  const element = document.createElementNS(namespace, name);
  if (classes.length) element.setAttribute("class", classes.join(" "));
  for (const [key, value] of Object.entries(attributes ?? {})) {
    if (HANDLERS.includes(key)) element[key] = value;
    else if (value !== false && value != null) element.setAttribute(key, value === true ? "" : value);
  }
  const content = children.flat(Infinity).filter((child) => child !== false && child != null && child !== "");
  element.append(...content.map((child) => (name === "pre" && typeof child === "string" ? child.replace(TERMINAL_STYLES, "") : child)));
  return element;
}

const keyOf = (node) => node.dataset?.key;

/**
 * While the pointer or the keyboard is on a control of a list, keep that row and those before it in their places.
 * One that is no longer wanted stays too, marked as gone.
 */
function withHeldRows(parent, wanted) {
  const held = parent.matches("tbody, ul.cards") && parent.querySelector(":is(a, button, input):is(:hover, :focus-visible)");
  if (!held) return wanted;
  const rows = [...parent.children];
  const fresh = new Map(wanted.map((node) => [keyOf(node), node]));
  const kept = rows.slice(0, rows.findIndex((row) => row.contains(held)) + 1);
  if (kept.some((row) => keyOf(row) === undefined)) return wanted;
  const first = kept.map((row) => fresh.get(keyOf(row)) ?? (row.setAttribute("data-gone", ""), row));
  return [...first, ...wanted.filter((node) => !first.includes(node))];
}

/**
 * Make the children of `parent` equal to `wanted`, reusing the existing nodes, so that a refresh preserves focus, selection,
 * scroll positions and typed text. Nodes with a `data-key` match only by that key: otherwise a reason that was typed
 * for one approval request could end up next to another one. For `holds`, see `withHeldRows`.
 */
export function patch(parent, children, holds) {
  const wanted = holds ? withHeldRows(parent, children) : children;
  const keys = new Set(wanted.map(keyOf));
  for (const old of [...parent.childNodes]) if (keyOf(old) !== undefined && !keys.has(keyOf(old))) old.remove();
  const keyed = new Map([...parent.childNodes].map((node) => [keyOf(node), node]));
  wanted.forEach((fresh, position) => {
    const current = parent.childNodes[position];
    const old = keyOf(fresh) === undefined ? current : keyed.get(keyOf(fresh));
    if (old?.nodeName !== fresh.nodeName || keyOf(old) !== keyOf(fresh)) {
      if (current && keyOf(current) === undefined) current.replaceWith(fresh);
      else parent.insertBefore(fresh, current ?? null);
      return;
    }
    // Moving a node takes the focus away, so the stale nodes before it are removed instead.
    while (parent.childNodes[position] !== old && keyOf(parent.childNodes[position]) === undefined) parent.childNodes[position].remove();
    if (parent.childNodes[position] !== old) parent.insertBefore(old, parent.childNodes[position]);
    if (old !== fresh) update(old, fresh, holds);
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

function update(old, fresh, holds) {
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== fresh.data) old.data = fresh.data;
    return;
  }
  if (old.localName === "input" && old.defaultValue !== fresh.defaultValue) old.value = fresh.defaultValue;
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  for (const name of HANDLERS) old[name] = fresh[name];
  patch(old, [...fresh.childNodes], holds);
}
