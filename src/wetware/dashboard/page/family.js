// Draws a process's ancestors, descendants and links, one process per row, each with its node.

import { address } from "./api.js";
import { h, svg } from "./dom.js";
import { muted } from "./widgets.js";

const [MAX_ANCESTORS, MAX_TREE_ROWS, MAX_LINK_ROWS] = [4, 30, 15];
const MAX_DRAWN_DEPTH = 8;
const [ROW_HEIGHT, BOX_HEIGHT, BOX_WIDTH, INDENT, LINK_MARGIN] = [46, 38, 230, 22, 30];

/** Return the rows of the tree around `own`, each with its depth and its parent's row, and whether there are more. */
function treeRows(own, processes, byKey) {
  const rows = [];
  const add = (process, parent) => rows[rows.push({ process, parent, depth: parent ? parent.depth + 1 : 0, at: rows.length }) - 1];
  const ancestors = [];
  for (let above = byKey.get(own.parent); above && ancestors.length < MAX_ANCESTORS; above = byKey.get(above.parent)) ancestors.unshift(above);
  const placed = new Map([[own.key, add(own, ancestors.reduce((parent, each) => add(each, parent), null))]]);
  for (const process of processes) { // in tree order, so a parent is placed before its children
    if (!process.pid || !placed.has(process.parent) || placed.has(process.key)) continue;
    if (rows.length === MAX_TREE_ROWS) return [rows, true];
    placed.set(process.key, add(process, placed.get(process.parent)));
  }
  return [rows, false];
}

const left = (row) => 1 + INDENT * Math.min(row.depth, MAX_DRAWN_DEPTH);
const top = (row) => 1 + ROW_HEIGHT * row.at;
const middle = (row) => top(row) + BOX_HEIGHT / 2;

function box(row, isOwn) {
  const { key, address: id } = row.process;
  const name = row.process.child || row.process.name;
  // An inner <svg> clips its content, so that a name cannot cover the address of another process.
  return svg("a", { href: address(["process", key]) },
    svg("title", null, `${id} ${name}`),
    svg(isOwn ? "rect.own" : "rect", { x: left(row), y: top(row), width: BOX_WIDTH, height: BOX_HEIGHT, rx: 5 }),
    svg("svg", { x: left(row) + 8, y: top(row), width: BOX_WIDTH - 16, height: BOX_HEIGHT / 2 }, svg("text.id", { y: 15 }, id)),
    svg("svg", { x: left(row) + 8, y: middle(row), width: BOX_WIDTH - 16, height: BOX_HEIGHT / 2 }, svg("text.name", { y: 13 }, name)));
}

/** `view` is the process's description, and `processes` the listed processes of all nodes. */
export function familyDrawing(view, processes, shortAddress) {
  const byKey = new Map(processes.map((row) => [row.key, row]));
  const listed = ({ process: key, name }) => byKey.get(key) ?? { key, name, address: shortAddress(key) };
  const [rows, hasMore] = treeRows(listed(view), processes, byKey);
  const rowOf = (key) => rows.find((row) => row.process.key === key);
  const own = rowOf(view.process);
  const links = view.links.filter((each) => each.process);
  const linked = links.slice(0, MAX_LINK_ROWS).map((each) => rowOf(each.process) ?? rows[rows.push({ process: listed(each), depth: 0, at: rows.length }) - 1]);
  const width = Math.max(...rows.map(left)) + BOX_WIDTH + LINK_MARGIN;
  const branch = (row) => svg("path", { d: `M${left(row.parent) + INDENT / 2} ${top(row.parent) + BOX_HEIGHT}V${middle(row)}H${left(row)}` });
  const tie = (row) => svg("path.link", { d: `M${left(own) + BOX_WIDTH} ${middle(own)}H${width - 4}V${middle(row)}H${left(row) + BOX_WIDTH}` });
  return h("figure.family", null,
    svg("svg", { width, height: ROW_HEIGHT * rows.length, role: "group", "aria-label": "The process's tree and links" },
      rows.filter((row) => row.parent).map(branch), linked.map(tie), rows.map((row) => box(row, row === own))),
    linked.length > 0 && muted("A dashed line is a link: if either process ends, even normally, the other is killed."),
    (hasMore || links.length > linked.length) && muted("Further processes are not drawn."));
}
