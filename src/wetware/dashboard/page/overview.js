// The first page: problems, approval requests and leashes.

import { act, address, get } from "./api.js";
import { h } from "./dom.js";
import { button, code, duration, heading, link, muted, number, offsetOf, owner, paged, pager, plural, section, table, time, withCode } from "./widgets.js";

const KINDS = {
  store: ["bad", "store"],
  check: ["bad", "check"],
  lost_node: ["bad", "lost node"],
  messages: ["bad", "messages"],
  crash_loop: ["bad", "crash loop"],
  unhealthy: ["bad", "unhealthy"],
  unavailable: ["bad", "unavailable"],
  blocked: ["bad", "cannot start"],
  overdue_schedule: ["warn", "overdue"],
  failed_jobs: ["bad", "failed"],
  failed_functions: ["bad", "failed"],
  rollback: ["warn", "rolled back"],
  approval: ["warn", "approval"],
};
const PEER_ID_PREFIX = "12D3KooW";
const MAX_PER_KIND = 3; // so that many problems of one kind do not push the others off the screen

const isOfWork = ({ kind }) => !["store", "check", "lost_node", "messages"].includes(kind); // a node pages only those

export function problemList(problems, ...more) {
  return h("ul.cards", { "data-key": "problems" }, problems.map((problem) => {
    const [tone, label] = KINDS[problem.kind] ?? ["warn", problem.kind];
    return h("li", { "data-key": `${problem.title} ${problem.target} ${problem.peer ?? (problem.kind === "store" && problem.detail)}` },
      h(`a.card.problem.${tone}`, { href: address(problem.target), "data-kind": problem.kind },
        h(`span.badge.${tone}`, null, label),
        h("span.title", null, problem.title, owner(problem)),
        h("span.muted", null, time(problem.since)),
        h("span.detail", null, withCode(problem.detail))),
      problem.dismissible && h("div.actions", null, button("Dismiss", () => act({ what: "dismiss", peer: problem.peer }, `Dismissed the node ${problem.name}.`), { about: problem.name })));
  }), more);
}

/** Describe who has sent a request. An account without a name is shortened, and a function links to its view. */
function requester({ by }, linked) {
  const to = (text, ...target) => (linked ? link(text, ...target) : text);
  const [, name, account] = /^(.+), a function of (.+)$/s.exec(by) ?? [];
  if (!name) return by;
  if (!account.startsWith(PEER_ID_PREFIX)) return [to(name, ["functions"], { search: name }), `, a function of ${account}`];
  return [to(name, ["function", account, name]), `, a function of account ${account.slice(PEER_ID_PREFIX.length).slice(0, 6)}`];
}

/** The form that answers one request. Only an approval takes a reason; other requests take a text instead of yes or no. */
export function requestCard(request, linked) {
  const send = (form, value) => {
    const text = form.elements.text.value.trim();
    if (value === undefined && !text) return form.elements.text.focus();
    const [fields, said] = value === undefined ? [{ answer: text }, `“${text}”`] : [{ answer: value, reason: text }, value ? "Yes" : "No"];
    act({ what: "answer", question: request.key, ...fields }, `The answer was sent: ${said} to “${request.asks}”`, undefined, `“${request.asks}”: `);
  };
  const answer = (value) => (event) => send(event.target.form, value);
  const onsubmit = (event) => {
    event.preventDefault();
    if (!request.approval) send(event.target); // Enter in a reason must not decide
  };
  const about = `to: ${request.asks}`;
  const hint = request.approval ? "Reason (optional)" : "Or reply with a text";
  return h("li.card.warn", { "data-key": request.key },
    h("div.request", null, request.asks),
    h("div.muted", null, "From ", requester(request, linked), ` · open for ${duration(Math.max(request.seconds, 1))}`),
    h("form.actions", { onsubmit },
      h("input", { name: "text", placeholder: hint, "aria-label": hint, autocomplete: "off", maxlength: 2000 }),
      !request.approval && button("Reply", answer(undefined), { about }),
      button("Yes", answer(true), { about }),
      button("No", answer(false), { about, danger: true })));
}

function leashSection({ leashes }) {
  if (!leashes.length) return null;
  const revoke = (leash, about) => () => act({ what: "take back", leash }, `Revoked. That ends the access to ${about}.`);
  return section("Leashed capabilities",
    table(leashes, (row) => row.key, {
      Capability: (row) => row.name,
      "Granted to": (row) => row.by,
      "Last calls": (row) => h("div.log", null, h("pre", { tabindex: 0 }, row.calls.join("\n") || "none yet")),
      "#Calls": (row) => number(row.count),
      Actions: (row) => button(row.revoked ? "Revoked" : "Revoke", revoke(row.key, `${row.name} of ${row.by}`), { about: `${row.name} from ${row.by}`, disabled: row.revoked }),
    }),
    h("p", null, button("Revoke all", revoke("", "all leashed capabilities"), { danger: true, id: "take-back", disabled: leashes.every((row) => row.revoked) })));
}

function tiles({ totals, nodes }) {
  const tile = (path, value, label, note) => h("a.card.tile", { href: address([path]) }, h("strong", null, value), h("span", null, label), h("span.muted", null, note));
  const { jobs, functions } = totals ?? {};
  return h("div.tiles", null,
    totals && [
      tile("queues", number(jobs.waiting), "Jobs waiting", `${number(jobs.running)} running, ${number(jobs.done)} done in ${plural(totals.queues, "queue")}`),
      tile("services", `${totals.ready} of ${totals.desired}`, "Replicas ready", plural(totals.services, "service")),
      tile("functions", number(functions.waiting + functions.suspended), "Functions waiting", `${number(functions.running)} running, ${number(functions.done)} done`),
      tile("schedules", number(totals.schedules), "Schedules"),
    ],
    tile("nodes", number(nodes), "Nodes", "reachable"));
}

/** Return the problems, without the approval requests that this user can answer in place, and how many there are. */
export function attention({ problems = [], counts = {}, questions }) {
  const own = new Set(questions.map((request) => request.key));
  const shown = problems.filter((problem) => !own.has(problem.request));
  const total = Object.values(counts).reduce((sum, count) => sum + count, 0) - (problems.length - shown.length);
  return { shown, total };
}

export function overview(route, state) {
  const { shown, total } = attention(state);
  const seen = {};
  const first = shown.filter(({ kind }) => !isOfWork({ kind }) || (seen[kind] = (seen[kind] ?? 0) + 1) <= MAX_PER_KIND);
  const { questions, notes = [] } = state;
  const gaps = [...(state.gaps ?? []), state.counting && "The node is still counting failed jobs and functions."].filter(Boolean);
  const calm = gaps.length || state.silent.length ? "Not everything is checked" : "Nothing needs attention";
  return [
    heading([], total || questions.length ? "Needs attention" : calm),
    state.mode === "local" && muted("No node runs here. Start one with ", code("ww start"), ", then restart ", code("ww ui"), " to see the cluster."),
    problemList(first),
    total > first.length && h("p", null, link(`${number(total - first.length)} more`, ["problems"])),
    questions.length > 0 && section("Waiting for your approval",
      h("ul.cards", null, questions.slice(0, MAX_PER_KIND).map((request) => requestCard(request, state.mode === "cluster"))),
      questions.length > MAX_PER_KIND && h("p", null, link(`All ${number(questions.length)} requests`, ["approvals"]))),
    state.mode === "cluster" && section("Cluster", tiles(state)),
    leashSection(state),
    gaps.length + notes.length > 0 && section("Notes", [...gaps, ...notes].map((text) => muted(withCode(text)))),
  ];
}

export async function problems(route) {
  const { rows, total } = await get("/list", { kind: "problems", state: route.query.state, offset: offsetOf(route) });
  return [heading([link("Overview", [])], "Problems with work"), problemList(rows), !total && muted("There are none."), pager(route, total)];
}

export function approvals(route, state) {
  const others = attention(state).shown.filter((problem) => problem.kind === "approval");
  return [
    heading([], "Approvals"),
    paged(route, state.questions, (rows) => h("ul.cards", { "data-key": "requests" }, rows.map((request) => requestCard(request, state.mode === "cluster")))),
    !state.questions.length && muted(state.outage || state.silent.length ? "It is unknown whether requests are waiting for you." : "No request is waiting for you."),
    others.length > 0 && section("Waiting for other people", problemList(others)),
  ];
}
