// The views of durable actors.

import { act, confirmed, get } from "./api.js";
import { h } from "./dom.js";
import { accountName, badge, button, code, duration, facts, filters, heading, link, muted, number, owner, section, size, table, time } from "./widgets.js";
import { clamped, list, readiness, replicaSection } from "./work.js";

export async function classes(route) {
  const { content } = await list(route, { kind: "classes" }, {
    Class: (row) => [link(row.name, ["actor", row.account, row.name]), owner(row)],
    Replicas: readiness,
    "#Version": (row) => String(row.version),
    Details: (row) => clamped(row.detail),
  }, ["There are no durable actors. Register a class with ", code("ww actor register"), "."]);
  return [heading([], "Durable actors"), content];
}

function messageButtons(account, name, { id, run, key, method }) {
  const about = `the message ${method} to ${key}`;
  const settle = (what, done) => () => act({ what, account, name, id, run }, `${done} ${about}.`);
  const discard = () => confirmed("Discard", `Discard ${about}?`, "It is deleted, and never delivered.", settle("discard message", "Discarded"));
  return h("div.actions.nowrap", null, button("Retry", settle("retry message", "Retrying"), { about }), button("Discard", discard, { about, danger: true }));
}

const messageKey = (row) => `${row.id} ${row.run}`;
const CALL_COLUMNS = { Method: (row) => clamped(row.method), Arguments: (row) => clamped(row.arguments ?? ""), Sender: (row) => clamped(row.sender) };

function failingTable(account, name, rows, first) {
  return table(rows, messageKey, {
    ...first,
    ...CALL_COLUMNS,
    State: (row) => (row.has_failed ? "failed" : "still retried"),
    Error: (row) => clamped(row.error),
    Actions: (row) => row.run && messageButtons(account, name, row), // a node of 0.5.0 reports no `run`
  });
}

function keySection(route, view, { rows = view.keys, next, error }) {
  const [, account, name] = route.path;
  const { search, after } = route.query;
  return section("Keys",
    error ? muted(`Only the first keys are listed: ${error.message}`) : filters(route, null, "Start of a key"),
    table(rows, (row) => row.key, {
      Key: (row) => clamped(link(row.key, ["key", account, name, row.key])),
      "#State": (row) => size(row.state_bytes),
      "#Events": (row) => number(row.events),
    }, next ? "These keys were deleted, but more follow." : search || after ? "No key matches." : "No key is stored."),
    h("div.pager", null, after && link("First", route.path, { search }), next && link("Next", route.path, { search, after: next })));
}

export async function actorClass(route) {
  const [kind, account, name] = route.path;
  const { search, after } = route.query;
  const [view, keys] = await Promise.all([get("/detail", { kind, account, name }), get("/keys", { account, name, search, after }).catch((error) => ({ error }))]);
  const { service, turns } = view;
  const runs = Object.values(turns).reduce((sum, count) => sum + count, 0);
  return [
    heading([link("Durable actors", ["actors"])], name, service ? readiness(service) : badge("paused", "not registered")),
    facts({
      Account: await accountName({ account }),
      "Versions and logs": service && link(`version ${service.version}`, ["service", account, name]),
      "Committed turns": number(turns.committed),
      "Turns without a change": number(turns.unchanged),
      "Failed turns": number(turns.failed),
      Conflicts: number(turns.conflict),
      "Mean duration": runs > 0 && duration(view.seconds / runs),
      "Waiting calls": number(view.waiting),
      Processes: number(view.processes),
      "Pending messages": number(view.messages - view.failed),
      "Failed messages": number(view.failed),
      "Oldest due message": view.overdue >= 1 && duration(view.overdue),
      "Nodes not counted": view.uncounted.join("; "),
    }),
    muted("Each node counts turns since its own start."),
    view.failed > 0 && section("Failed messages",
      failingTable(account, name, view.failed_messages, { Id: (row) => code(row.id), Key: (row) => clamped(link(row.key, ["key", account, name, row.key])) }),
      view.failed > view.failed_messages.length && muted(`These are ${view.failed_messages.length} of ${number(view.failed)}. `, code(`ww actor messages --failed ${name}`), " lists them all.")),
    service && replicaSection(service),
    keySection(route, view, keys),
  ];
}

export async function actorKey({ path: [, account, name, key] }) {
  const view = await get("/key", { account, name, key });
  const isStored = view.state_bytes !== null;
  const isRow = ([name]) => name.startsWith("rows[");
  const values = (title, rows, empty) => section(title, view.unread ? muted(`Cannot be read: ${view.unread}`) : table(rows, ([name]) => name, {
    Name: ([name]) => code(name),
    Value: ([, value]) => code(value),
  }, empty));
  const failing = view.messages.filter((row) => row.has_failed || row.attempts > 0);
  const others = view.messages.filter((row) => !failing.includes(row));
  const [alarms, pending] = [true, false].map((isAlarm) => others.filter((row) => row.is_alarm === isAlarm));
  return [
    heading([link("Durable actors", ["actors"]), link(name, ["actor", account, name])], key, !isStored && badge("paused", "not stored")),
    facts({ Account: await accountName({ account }), State: isStored && size(view.state_bytes), Events: isStored && number(view.events), "Nodes not asked": view.uncounted.join("; ") }),
    !view.is_complete && h("p.banner.error", null, "Messages and alarms may be missing, because not all were read. ", code(`ww actor messages ${name}`), " lists them all."),
    failing.length > 0 && section("Failing messages", failingTable(account, name, failing)),
    section("Alarms", table(alarms, messageKey, { Name: (row) => clamped(row.label), Due: (row) => time(row.due), ...CALL_COLUMNS }, view.is_complete ? "It has no alarms." : "None was found.")),
    pending.length > 0 && section("Pending messages", table(pending, messageKey, CALL_COLUMNS)),
    isStored && [values("Attributes", view.content?.filter((each) => !isRow(each)), "It has no attributes."), values("Rows", view.content?.filter(isRow), "It has no rows.")],
  ];
}
