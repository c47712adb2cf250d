// Formatting, and the elements that several views share.

import { address, asLastShown, get } from "./api.js";
import { h } from "./dom.js";

export const PAGE_SIZE = 25; // as in work/monitor/reports.py

const TONES = {
  good: ["done", "ready", "running", "runnable", "leader", "voter"],
  bad: ["failed", "failing", "unreachable", "not admitted"],
  warn: ["waiting", "starting", "stopping", "paused", "learner"],
};

export const number = (value) => value.toLocaleString("en");
export const plural = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;
export const percent = (share) => share !== null && `${(share * 100).toFixed(share < 0.1 ? 1 : 0)} %`;

export function size(bytes) {
  const power = Math.min(Math.floor(Math.log2(bytes || 1) / 10), 3);
  return power ? `${(bytes / 1024 ** power).toFixed(1)} ${["B", "KiB", "MiB", "GiB"][power]}` : `${bytes} B`;
}

export function duration(seconds) {
  if (seconds < 1) return `${Math.round(seconds * 1000)} ms`;
  const [length, unit] = [[86400, "days"], [3600, "h"], [60, "min"]].find(([length]) => seconds >= 2 * length) ?? [1, "s"];
  return `${Math.round(seconds / length)} ${unit}`;
}

/** Show a time relative to now, with the exact time as a tooltip. 0 means unknown. */
export function time(seconds) {
  if (!seconds) return "";
  const age = Math.round(Date.now() / 1000 - seconds);
  const text = age === 0 ? "now" : age > 0 ? `${duration(age)} ago` : `in ${duration(-age)}`;
  return h("span.nowrap", { title: new Date(seconds * 1000).toString() }, text);
}

export const link = (text, path, query) => h("a", { href: address(path, query) }, text);
export const muted = (...content) => h("p.muted", null, ...content);
export const code = (text) => h("code", null, text);
/** Show the commands in a message, which are between backticks, as code. */
export const withCode = (text) => text.split(/`(ww [^`]+)`/).map((part, at) => (at % 2 ? code(part) : part));
export const owner = (row) => row.owner && h("span.owner", { title: `Account ${row.account}` }, row.owner);

/** Fetch and show the name of an `account`, or of the account of a `process`. */
export async function accountName(query) {
  const { account, account_name: name } = await get("/account", query);
  return account && h("span", { title: account }, name ?? account);
}

// The API tells more states apart than the command line, whose words the page uses.
const LABELS = new Map([["suspended", "waiting"], ["cancelled", "failed (cancelled)"]]);
const stateLabel = (state) => LABELS.get(state) ?? state;

export function badge(state, text = stateLabel(state)) {
  const tone = Object.keys(TONES).find((tone) => TONES[tone].includes(state)) ?? "neutral";
  return h(`span.badge.${tone}`, null, text);
}

export function button(label, action, { danger = false, about = "", ...attributes } = {}) {
  // The second click of a double click would repeat the action, or hit the row that has moved into its place.
  const onclick = (event) => void (event.detail < 2 && !event.target.closest("[data-gone]") && action(event));
  return h(danger ? "button.danger" : "button", { type: "button", onclick, "aria-label": about && `${label} ${about}` || null, ...attributes }, label);
}

/** The title of a view, after links to its parents, and before its badges and buttons. */
export function heading(parents, title, status, ...buttons) {
  for (const parent of parents) parent.setAttribute("href", asLastShown(parent.getAttribute("href")));
  return h("div.heading", null,
    h("h1", null, parents.map((parent) => [parent, h("span.muted", null, " / ")]), title),
    status,
    h("div.actions", null, buttons));
}

export const section = (title, ...content) => h("section", { "data-key": title }, h("h2", null, title), content);

/** A section with preformatted text, or nothing if the text is empty. */
export const textSection = (title, text, tone = "plain") => text && section(title, h(`pre.${tone}`, { tabindex: 0 }, text));

/** The output of a process, as `/output` returns it, or the `error` of that request. */
export function outputLog({ parts = [], skipped, approximate, error }) {
  if (!parts.length) return muted(error?.message ?? "No output yet.");
  return [
    skipped > 0 && muted(`The first ${size(skipped)} of the output are not shown.`),
    approximate && muted("The times of older lines are missing, so the order between stdout and stderr is approximate."),
    h("div.log", { tabindex: 0, "data-key": "log" }, h("div.streams", null, parts.map(({ stderr, text }) => h(stderr ? "pre.stderr" : "pre", null, text)))),
  ];
}

/** A list of labelled values. Empty values are skipped. */
export function facts(entries) {
  const shown = Object.entries(entries).filter(([, value]) => value);
  return h("dl", null, shown.map(([label, value]) => h("div", null, h("dt", null, label), h("dd", null, value))));
}

/** The title of a column by which the list can be sorted. Clicks cycle through both directions and the default order. */
function sortLink(route, title, field, isNumber) {
  const orders = isNumber ? [`-${field}`, field] : [field, `-${field}`]; // the largest numbers are of most interest
  const at = orders.indexOf(route.query.sort);
  const mark = at < 0 ? "" : route.query.sort === field ? " ↑" : " ↓";
  return h("a.sort", { href: address(route.path, { ...route.query, page: "", sort: orders[at + 1] }), "aria-current": at >= 0 && "true" }, title, mark);
}

/**
 * `columns` maps each title to a function of the row. Titles that start with "#" are numbers, aligned to the right.
 * `sorting` has the `route`, and the `fields` by which the list can be sorted, by title.
 */
export function table(rows, key, columns, empty, sorting) {
  if (!rows.length) return empty && muted(empty);
  const cells = Object.entries(columns).map(([title, cell]) => [title.replace("#", ""), title[0] === "#" ? ".number" : "", cell]);
  return h("table", null,
    h(sorting ? "thead.sortable" : "thead", null, h("tr", null, cells.map(([title, style]) => {
      const field = sorting?.fields[title];
      return h(`th${style}`, { scope: "col" }, field ? sortLink(sorting.route, title, field, Boolean(style)) : title);
    }))),
    h("tbody", null, rows.map((row) => h("tr", { "data-key": key(row) }, cells.map(([title, style, cell]) => {
      const content = h("div", null, cell(row));
      return h(`td${style}`, { "data-label": title }, content.hasChildNodes() && content);
    })))));
}

export const offsetOf = ({ query }) => (Math.min(Math.max(parseInt(query.page) || 1, 1), 1e6) - 1) * PAGE_SIZE;

export function pager(route, total) {
  const offset = offsetOf(route);
  if (total <= PAGE_SIZE && !offset) return null;
  const page = offset / PAGE_SIZE + 1;
  const to = (text, page) => link(text, route.path, { ...route.query, page });
  return h("div.pager", null,
    page > 1 && to("Previous", Math.max(Math.min(page - 1, Math.ceil(total / PAGE_SIZE)), 1)),
    offset < total && h("span.muted", null, `${number(offset + 1)}–${number(Math.min(offset + PAGE_SIZE, total))} of ${number(total)}`),
    offset + PAGE_SIZE < total && to("Next", page + 1));
}

/** Show one page of rows that the server does not page. */
export const paged = (route, rows, render) => [render(rows.slice(offsetOf(route), offsetOf(route) + PAGE_SIZE)), pager(route, rows.length)];

const COLLATOR = new Intl.Collator("en", { numeric: true });

function sortedBy(rows, sort, fields) {
  const field = sort.replace(/^-/, "");
  if (!Object.values(fields).includes(field)) return rows;
  const sign = field === sort ? 1 : -1;
  const isNumber = rows.some((row) => typeof row[field] === "number");
  const compare = isNumber ? (a, b) => (a ?? -1) - (b ?? -1) : (a, b) => COLLATOR.compare(a ?? "", b ?? "");
  return [...rows].sort((a, b) => sign * compare(a[field], b[field]));
}

/**
 * Filter, sort and page a list that the server sends whole. `fields` is as for `table`, and `text` returns what the
 * search looks at in a row. With `byState`, the rows can also be filtered by their `state`.
 */
export function localList(route, rows, { key, columns, fields, text, empty, byState = false }) {
  const { state, search = "", sort = "" } = route.query;
  const words = search.toLowerCase().split(/\s+/);
  const found = rows.filter((row) => !search || words.every((word) => text(row).toLowerCase().includes(word)));
  const counts = new Map(byState && state ? [[state, 0]] : []);
  if (byState) for (const row of found) counts.set(row.state, (counts.get(row.state) ?? 0) + 1);
  const matches = sortedBy(found.filter((row) => !byState || !state || row.state === state), sort, fields);
  return [
    rows.length > 0 && filters(route, counts.size > 0 && Object.fromEntries([...counts].sort())),
    paged(route, matches, (page) => table(page, key, columns, rows.length ? "Nothing matches." : empty, { route, fields })),
  ];
}

/** Links that filter by state, if `counts` is given, and a search field. Both are part of the address. */
export function filters(route, counts, hint = "Search by name") {
  const { state = "", search = "", sort } = route.query;
  const all = counts ? [["", Object.values(counts).reduce((sum, count) => sum + count)], ...Object.entries(counts)] : [];
  const find = (text) => void (location.hash = address(route.path, { state, sort, search: text.trim() }));
  const onsubmit = (event) => {
    event.preventDefault();
    find(event.target.elements.search.value);
  };
  const oninput = ({ target }) => void (search && !target.value && find("")); // as after Escape
  return h("div.filters", { "data-key": "filters" },
    all.map(([name, count]) => h("a.chip", { href: address(route.path, { state: name, search, sort }), "aria-current": name === state && "true" }, `${stateLabel(name) || "all"} ${number(count)}`)),
    h("form", { onsubmit, role: "search", "data-key": address(route.path) },
      h("input", { type: "search", name: "search", value: search, oninput, placeholder: `${hint} (Enter)`, "aria-label": hint })));
}
