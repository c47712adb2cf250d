// The views of durable actors.

import { get } from "./api.js";
import { h } from "./dom.js";
import { accountName, badge, code, duration, facts, heading, link, muted, number, owner, section, size, table } from "./widgets.js";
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

export async function actorClass({ path: [kind, account, name] }) {
  const view = await get("/detail", { kind, account, name });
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
    view.failed > 0 && section("Failed messages",
      table(view.failed_messages, (row) => row.id, {
        Id: (row) => code(row.id),
        Key: (row) => clamped(row.key),
        Method: (row) => clamped(row.method),
        Arguments: (row) => clamped(row.arguments ?? ""),
        Sender: (row) => clamped(row.sender),
        State: (row) => row.is_failing ? "still retried" : "failed",
        Error: (row) => clamped(row.error),
      }),
      muted(code(`ww actor messages --failed ${name}`), " lists them all, and ", code(`ww actor retry ${name}`), " retries them.")),
    service && replicaSection(service),
    section("Keys",
      table(view.keys, (row) => row.key, {
        Key: (row) => clamped(row.key),
        "#State": (row) => size(row.state_bytes),
        "#Events": (row) => number(row.events),
      }, !view.has_more_keys && "No key is stored."),
      view.has_more_keys && h("p.muted", null, code(`ww actor keys ${name}`), " lists the others.")),
  ];
}
