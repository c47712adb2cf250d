// The views of queues, jobs, services, functions, schedules and sandboxes.

import { act, address, confirmed, get, request } from "./api.js";
import { h } from "./dom.js";
import { requestCard } from "./overview.js";
import {
  PAGE_SIZE, accountName, badge, button, code, duration, facts, filters, heading, link, muted, number, offsetOf, outputLog, owner, pager, plural, section, size, table, textSection, time, withCode,
} from "./widgets.js";

const MAX_REPLICA_LOGS = 5;
const rowKey = (row) => `${row.account}/${row.queue}/${row.id ?? row.name}`;
const isFinished = ({ state }) => ["done", "failed", "cancelled"].includes(state);
const timesOf = (schedule) => (schedule.every ? `every ${duration(schedule.every)}` : code(schedule.cron));
export const clamped = (text) => text && h("span.detail", null, text);

// The columns by which a node can sort each kind of list, by title.
const TASK_FIELDS = { Job: "name", Function: "name", State: "state", Attempts: "attempts" };
const SORT_FIELDS = {
  queues: { Queue: "name", Waiting: "waiting", Running: "running", Done: "done", Failed: "failed", Cancelled: "cancelled", "Waiting since": "oldest" },
  jobs: TASK_FIELDS,
  functions: TASK_FIELDS,
  services: { Service: "name", Replicas: "ready" },
  classes: { Class: "name", Replicas: "ready" },
  schedules: { Schedule: "name", Queue: "queue", "Next run": "next" },
  sandboxes: { Sandbox: "id", "Key or name": "name", Template: "template", Expires: "expires" },
};

/** Say which results a page lacks. */
const coverage = ({ counting, latest }) => [
  latest > 0 && muted(`This list, its sorting and its search cover all unfinished work and the cluster's latest ${number(latest)} results.`),
  counting && muted("The node is still counting the stored results."),
];

/** Fetch the page of a list that the address selects, and show it with its filters. */
export async function list(route, query, columns, empty, fetchPage = (query) => get("/list", query)) {
  const { state, search, sort } = route.query;
  const { rows, total, counts, paused, counting, latest, revision } = await fetchPage({ state, search, sort, ...query, offset: offsetOf(route) });
  const content = [
    filters(route, counts),
    table(rows, rowKey, columns, state || search || total ? "Nothing matches." : empty, { route, fields: SORT_FIELDS[query.kind] }),
    pager(route, total),
    coverage({ counting, latest }),
  ];
  return { content, counts, paused, revision };
}

function reasonSection(reasons = []) {
  const cards = reasons.map(({ text, since }) => h("li.card.bad", null, h("div", null, withCode(text)), since > 0 && h("div.muted", null, "First seen ", time(since))));
  return reasons.length > 0 && section("Why it cannot start", h("ul.cards", null, cards));
}

function picture({ name, image, frame, text }) {
  // An empty `sandbox` gives the frame an origin of its own, and blocks scripts, forms and navigation.
  const content = image ? h("img", { src: image, alt: name ?? "Picture" }) : frame ? h("iframe", { sandbox: "", src: frame, title: name ?? "Output" }) : h("pre", null, text);
  return h("figure", null, content, name && h("figcaption.muted", null, name));
}

const usage = (view) => ({ Exit: view.reason, Duration: view.seconds && duration(view.seconds), CPU: view.cpu && duration(view.cpu), Memory: view.memory && size(view.memory) });
const errorSection = (view) => textSection(view.state === "failed" ? "Traceback and standard error" : "Standard error", view.stderr, view.state === "failed" ? "bad" : "plain");

function outputSections(view) {
  return [
    textSection("Where it was stopped", view.backtrace?.join("\n"), "bad"),
    textSection("Value", view.value),
    textSection("Standard output", view.stdout),
    view.pictures?.length > 0 && section("Pictures", view.pictures.map(picture)),
    view.files?.length > 0 && section("Files", table(view.files, (file) => file.name, { Name: (file) => h("a", { href: file.url }, file.name), "#Size": (file) => size(file.size) })),
    view.omitted > 0 && muted(`${number(view.omitted)} more files and pictures are not listed.`),
  ];
}

function attemptSection({ attempts = [] }) {
  return attempts.length > 0 && section("Attempts", table(attempts, (row) => `${row.number} ${row.started}`, {
    Attempt: (row) => String(row.number),
    Node: (row) => row.node,
    Started: (row) => time(row.started),
    "#Duration": (row) => row.ended > 0 && duration(Math.max(row.ended - row.started, 0)),
    Error: (row) => row.error,
  }));
}

function cancelOrRemove(subject, view, parent) {
  const { kind, name } = subject;
  const [label, text, run] = isFinished(view)
    ? ["Remove", "Its result is deleted.", () => act({ what: "remove", ...subject }, `Removed ${name}.`, parent)]
    : ["Cancel", "It is stopped, and ends as cancelled.", () => act({ what: "cancel", ...subject }, `Cancelled ${name}.`)];
  return button(label, () => confirmed(`${label} ${kind}`, `${label} ${kind} ${name}?`, text, run), { danger: true });
}

const pausedBadge = (paused) => paused && badge("paused");

/** The button that pauses or resumes a queue or a schedule. */
function pauseOrResume(kind, { account, name, queue = name }, paused) {
  const [label, what] = paused ? ["Resume", "resume work"] : ["Pause", "pause work"];
  return button(label, () => act({ what, kind, account, queue, name }, `${label}d ${name}.`), { about: name });
}

// --- jobs
export async function queues(route) {
  const count = (state) => (row) => (row.counts[state] ? link(number(row.counts[state]), ["queue", row.account, row.name], { state }) : h("span.muted", null, "0"));
  const { content } = await list(route, { kind: "queues" }, {
    Queue: (row) => [link(row.name, ["queue", row.account, row.name]), owner(row), row.paused && [" ", badge("paused")]],
    "#Waiting": count("waiting"),
    "#Running": count("running"),
    "#Done": count("done"),
    "#Failed": count("failed"),
    "#Cancelled": count("cancelled"),
    "Waiting since": (row) => time(row.oldest),
  }, ["There are no queues. Create one with ", code("ww job use"), "."]);
  return [heading([], "Queues"), content];
}

const jobColumns = (queue) => ({
  Job: (row) => link(row.name, ["job", row.account, queue, row.name]),
  State: (row) => badge(row.state),
  "#Attempts": (row) => number(row.attempts),
  Node: (row) => row.node,
  Time: (row) => time(row.time),
  Details: (row) => clamped(row.detail),
});

export async function queue(route) {
  const [, account, name] = route.path;
  const { content, counts, paused, revision } = await list(route, { kind: "jobs", account, name }, jobColumns(name), "The queue has no jobs.");
  if (!Object.values(counts).some(Boolean)) {
    const { rows, total } = await get("/list", { kind: "queues", account, search: name });
    if (total === rows.length && !rows.some((row) => row.name === name)) return [heading([link("Queues", ["queues"])], name), muted("There is no such queue.")];
  }
  const { search } = route.query;
  const failed = search ? await get("/list", { kind: "jobs", account, name, search, state: "failed" }) : { total: counts.failed, revision };
  const count = failed.total;
  const older = failed.latest > 0 ? `, including any that are older than the ${number(failed.latest)} results that the list covers` : "";
  const jobs = plural(count, "job");
  const retry = () => act({ what: "retry all", kind: "job", account, queue: name, search, revision: failed.revision }, `Added the failed jobs of ${name} again${search ? ` that match “${search}”` : ""}.`);
  const which = search ? `The failed jobs that match “${search}”` : "All failed jobs of the queue";
  const ask = () => confirmed("Retry", `Retry ${older && "at least "}${jobs} in ${name}?`, `${which} run again${older}. Cancelled jobs do not, nor do those that fail from now on.`, retry);
  return [heading([link("Queues", ["queues"])], name, pausedBadge(paused), typeof paused === "boolean" && pauseOrResume("queue", { account, name }, paused), count > 0 && button(search ? "Retry matching failed" : "Retry all failed", ask)),
    facts({ Account: await accountName({ account }) }), content];
}

export async function job({ path: [kind, account, queue, name] }) {
  const view = await get("/detail", { kind, account, queue, name });
  const subject = { kind, account, queue, name, seen: view.seen };
  const retry = ["failed", "cancelled"].includes(view.state) && button("Retry", () => act({ what: "retry", ...subject }, `Added ${name} again. Its earlier result and attempts are not kept.`));
  return [
    heading([link("Queues", ["queues"]), link(queue, ["queue", account, queue])], name, badge(view.state), retry, cancelOrRemove(subject, view, address(["queue", account, queue]))),
    facts({ Account: await accountName({ account }), ...usage(view), Group: view.group, Due: view.due > Date.now() / 1000 && time(view.due) }),
    reasonSection(view.reasons),
    errorSection(view),
    attemptSection(view),
    textSection("Item", view.item),
    outputSections(view),
  ];
}

// --- services
export const readiness = (row) => badge(row.failing || row.ready < row.desired ? "failing" : "ready", `${row.ready} of ${row.desired} ready`);

export async function services(route) {
  const { content } = await list(route, { kind: "services" }, {
    Service: (row) => [link(row.name, ["service", row.account, row.name]), owner(row), row.is_actor_class && [" ", badge("actor class")]],
    Replicas: readiness,
    "#Version": (row) => String(row.version),
    Details: (row) => clamped(row.detail),
  }, ["There are no services. Start one with ", code("ww service run"), "."]);
  return [heading([], "Services"), content];
}

export function replicaSection(view) {
  return section("Replicas", table(view.replicas, (row) => `${row.number}/${row.version}`, {
    Replica: (row) => String(row.number),
    State: (row) => badge(row.state),
    "#Version": (row) => String(row.version),
    Process: (row) => row.process && link(`${parseInt(row.process)} on ${row.node}`, ["process", row.process]),
    Address: (row) => h("span.nowrap", null, row.address),
    ...(view.replicas.some((row) => row.health || row.detail) && { Details: (row) => clamped(row.health || row.detail) }),
    "#Exits in a row": (row) => number(row.ends),
    "Last exit": (row) => clamped(row.why),
  }, "The service is scaled to zero."));
}

export async function service({ path: [kind, account, name] }) {
  const view = await get("/detail", { kind, account, name });
  const [worst] = view.replicas.filter((row) => row.why).sort((a, b) => (a.state === "ready") - (b.state === "ready") || b.ends - a.ends);
  const running = view.replicas.filter((row) => row.process).slice(0, MAX_REPLICA_LOGS);
  const logs = await Promise.all(running.map((row) => request(`/output?${encodeURIComponent(row.process)}`).catch((error) => ({ error }))));
  return [
    heading([link("Services", ["services"])], name, [readiness(view), view.replicas.some((row) => row.health) && badge("failing", "unhealthy")]),
    facts({ Account: await accountName({ account }), Health: view.health, Version: String(view.version), "Needs a node where": view.where.join(" and "), "Last update": view.trouble }),
    reasonSection(view.reasons),
    worst && section("Last exit", h("p", null, `Replica ${worst.number}: ${worst.why}`), worst.said && h("pre.bad", { tabindex: 0 }, worst.said)),
    replicaSection(view),
    section("Versions", table(view.versions, (row) => `version ${row.number}`, {
      Version: (row) => String(row.number),
      Status: (row) => badge(row.role),
      Program: (row) => row.program,
      Code: (row) => code(row.code),
      "Health check": (row) => row.check,
      Replicas: (row) => row.replicas > 0 && `${row.ready} of ${row.replicas} ready`,
    })),
    running.map((row, at) => section(`Log of replica ${row.number}, version ${row.version}`, outputLog(logs[at]))),
  ];
}

// --- durable functions
/** Fetch a page of functions, in which "waiting" includes the suspended ones. */
async function functionPage(query) {
  const merged = query.sort && query.state === "waiting" && (await get("/list", { ...query, state: "waiting suspended" }));
  const page = { ...(merged?.sort ? merged : await get("/list", query)) }; // a copy, because responses are reused
  if (query.state === "waiting" && !page.sort) {
    const more = await get("/list", { ...query, state: "suspended", offset: Math.max(query.offset - page.total, 0) });
    const listed = new Set(page.rows.map(rowKey));
    page.rows = [...page.rows, ...more.rows.filter((row) => !listed.has(rowKey(row)))].slice(0, PAGE_SIZE);
    page.total += more.total;
  }
  const { suspended, ...counts } = page.counts;
  return { ...page, counts: { ...counts, waiting: counts.waiting + suspended } };
}

export async function functions(route) {
  const { content } = await list(route, { kind: "functions" }, {
    Function: (row) => [link(row.name, ["function", row.account, row.name]), owner(row)],
    State: (row) => badge(row.state),
    "Waits for, or error": (row) => clamped(row.detail),
    "Wakes or ended": (row) => row.state !== "waiting" && time(row.time),
  }, ["There are no durable functions. Start one with ", code("ww function start"), "."], functionPage);
  return [heading([], "Functions"), content];
}

/** The form that answers an `expect`. */
function answerForm(subject, { address, what }) {
  const send = ({ elements: { text: input } }) => {
    if (input.value.trim()) act({ what: "answer function", ...subject, address, text: input.value }, `The answer was sent: “${input.value}” to “${what || address}”`);
    else input.focus();
  };
  const onsubmit = (event) => {
    event.preventDefault();
    send(event.target);
  };
  const hint = "Answer: JSON, or else text";
  return h("form.actions", { onsubmit },
    h("input", { name: "text", placeholder: hint, "aria-label": hint, autocomplete: "off", maxlength: 2000 }),
    button("Answer", ({ target }) => send(target.form), { about: address }));
}

function historySection({ history = [], earlier_events: earlier }) {
  const rows = history.map((event, at) => ({ ...event, key: String(earlier + at) }));
  return rows.length > 0 && section("History", earlier > 0 && muted(`Not kept: ${plural(earlier, "earlier event")}.`), table(rows, (row) => row.key, {
    Time: (row) => time(row.time),
    Event: (row) => row.kind,
    Who: (row) => row.who || clamped(row.account),
    What: (row) => row.text,
  }));
}

function retryAndRestart(subject, view) {
  const { name } = subject;
  const restart = () => act({ what: "restart", ...subject }, `Restarted ${name}.`);
  const warning = "It runs from the beginning, with the code that is registered now and new idempotency keys. Its effects will repeat.";
  return [
    view.can_retry && button("Retry", () => act({ what: "retry", ...subject }, `${name} continues from its saved state.`)),
    !view.missing && button("Restart", () => confirmed("Restart function", `Restart function ${name}?`, warning, restart), { danger: true }),
  ];
}

export async function durableFunction({ path: [kind, account, name] }, { questions }) {
  const view = await get("/detail", { kind, account, name });
  const subject = { kind, account, name, seen: view.seen };
  const waitCard = (wait) => {
    const own = questions.find((request) => request.key === wait.key);
    if (own) return requestCard(own);
    const who = wait.to ? `Only ${wait.to} can answer` : ["Answer here, or with ", code(`ww function answer ${wait.address} VALUE`)];
    return h("li.card.warn", { "data-key": `other ${wait.key}` }, h("div.request", null, wait.what || "An answer"), h("div.muted", null, who, " · asked ", time(wait.since)),
      !wait.to && answerForm(subject, wait));
  };
  return [
    heading([link("Functions", ["functions"])], name, badge(view.state), ...retryAndRestart(subject, view), cancelOrRemove(subject, view, address(["functions"]))),
    facts({ Account: await accountName({ account }), ...usage(view), Started: time(view.started), "Next timer": time(view.due), "Times out": time(view.expires), "Not suspended because of": view.stays?.join(", "), Code: view.code, File: view.file }),
    view.missing && muted(`Missing: ${view.missing}.`),
    reasonSection(view.reasons),
    view.waits?.length > 0 && section("Waits for", view.warnings.map((text) => h("p.banner.error", null, `It may wait forever: ${text}`)), h("ul.cards", null, view.waits.map(waitCard))),
    textSection("Waits at", view.lines?.join("\n")),
    errorSection(view),
    historySection(view),
    attemptSection(view),
    textSection("Arguments", view.item),
    outputSections(view),
    textSection("Source", view.source && view.source.trimEnd().split("\n").map((line, at) => `${String(at + view.first_line).padStart(3)}  ${line}`).join("\n")),
  ];
}

// --- schedules
function runNow({ account, queue, name }) {
  return button("Run now", () => act({ what: "run now", kind: "schedule", account, queue, name }, `Added a job for ${name}.`), { about: name });
}

export async function schedules(route) {
  const { content } = await list(route, { kind: "schedules" }, {
    Schedule: (row) => [link(row.name, ["schedule", row.account, row.queue, row.name]), owner(row)],
    Queue: (row) => link(row.queue, ["queue", row.account, row.queue]),
    Runs: timesOf,
    "Next run": (row) => pausedBadge(row.paused) || time(row.next),
    "Last run": (row) => row.last && [link(time(Date.parse(row.last.name.slice(-20)) / 1000) || row.last.name, ["job", row.account, row.queue, row.last.name]), " ", badge(row.last.state)],
    Actions: (row) => [runNow(row), " ", pauseOrResume("schedule", row, row.paused)],
  }, ["There are no schedules. Add one with ", code("ww job schedule"), "."]);
  return [heading([], "Schedules"), content];
}

export async function schedule(route) {
  const [kind, account, queue, name] = route.path;
  const [view, runs] = await Promise.all([
    get("/detail", { kind, account, queue, name }),
    get("/list", { kind: "runs", account, name: queue, search: name, offset: offsetOf(route) }),
  ]);
  return [
    heading([link("Schedules", ["schedules"])], name, pausedBadge(view.paused), runNow({ account, queue, name }), pauseOrResume("schedule", { account, queue, name }, view.paused)),
    facts({ Account: await accountName({ account }), Queue: link(queue, ["queue", account, queue]), Runs: timesOf(view), "Next run": !view.paused && time(view.next) }),
    section("Last runs", table(runs.rows, rowKey, jobColumns(queue), "No run is stored."), pager(route, runs.total), coverage(runs)),
    textSection("Item", view.item),
  ];
}

// --- kept sandboxes
const unsavedFor = (row) => row.unsaved_since > 0 && duration(Math.max(Date.now() / 1000 - row.unsaved_since, 0));

function sandboxButtons({ account, id, name, paused, created }, next) {
  const pause = () => act({ what: "pause sandbox", account, sandbox: id, created }, `Paused ${id}. Its next use resumes it.`);
  const remove = () => act({ what: "remove sandbox", account, sandbox: id, created }, `Removed ${id}.`, next);
  const ask = () => confirmed("Remove sandbox", `Remove sandbox ${id}?`, "Its variables and files are deleted.", remove);
  return [!paused && !name && button("Pause", pause, { about: id }), button("Remove", ask, { about: id, danger: true })];
}

export async function sandboxes(route) {
  const { content } = await list(route, { kind: "sandboxes" }, {
    Sandbox: (row) => [link(h("code.nowrap", null, row.id), ["sandbox", row.account, row.id]), owner(row)],
    "Key or name": (row) => clamped(row.key || row.name),
    Metadata: (row) => clamped(Object.entries(row.metadata).map((pair) => pair.join("=")).join(" ")),
    Template: (row) => row.template,
    State: (row) => [badge(row.state), " ", row.save_error],
    "#Unsaved for": unsavedFor,
    Expires: (row) => time(row.expires),
    Actions: (row) => h("div.actions.nowrap", null, sandboxButtons(row)),
  }, ["There are no kept sandboxes. Create one with ", code("ww sandbox create"), "."]);
  return [heading([], "Sandboxes"), content];
}

export async function sandbox({ path: [, account, id] }) {
  const view = (await get("/list", { kind: "sandboxes", account, name: id })).rows.find((row) => row.id === id);
  const parents = [link("Sandboxes", ["sandboxes"])];
  if (!view) return [heading(parents, id), muted("There is no such sandbox.")];
  return [
    heading(parents, id, badge(view.state), sandboxButtons(view, address(["sandboxes"]))),
    facts({
      Account: await accountName({ account }), Key: view.key, Name: view.name, Template: view.template, Node: view.node,
      Created: time(view.created), Saved: time(view.saved) || "never", "Unsaved for": unsavedFor(view),
      [view.on_timeout === "pause" ? "Pauses" : "Expires"]: time(view.expires),
      "Memory limit": view.memory > 0 && size(view.memory), Internet: view.internet === false && "denied",
    }),
    textSection("Why its last save failed", view.save_error, "bad"),
    textSection("Not yet reported to its client", view.notice),
    section("Metadata", table(Object.entries(view.metadata), ([name]) => name, { Name: ([name]) => name, Value: ([, value]) => value }, "It has no metadata.")),
  ];
}
