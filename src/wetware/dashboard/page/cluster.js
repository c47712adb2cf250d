// The views of nodes, processes, the key-value store and blobs.

import { act, confirmed, request } from "./api.js";
import { usageCharts } from "./charts.js";
import { h } from "./dom.js";
import { problemList } from "./overview.js";
import { badge, button, code, facts, heading, link, localList, muted, number, percent, section, size, table } from "./widgets.js";

const storeRole = (node) => (node.votes ? "voter" : node.store ? "replica" : "");
export const stateBadge = ({ state }) => badge({ waiting: "", restarting: "failing" }[state] ?? state, state); // unlike for a job, waiting is normal
const shortId = (node) => node.name !== node.short && [" ", h("span.muted.nowrap", null, node.short)];
export const nodeLink = (process) => link(process.on, ["node", process.key.split("@")[1]]);

export function processButtons(process) {
  const about = `${process.pid} on ${process.on}`;
  const run = (what, success) => () => act({ what, process: process.key, seen: process.seen }, `Process ${about} (${process.child || process.name}) was ${success}.`);
  const kill = () => confirmed("Kill", `Kill process ${about}?`, `${process.child || process.command} is killed, with all of its descendants.`, run("kill", "killed"));
  return [
    process.state === "paused" ? button("Resume", run("resume", "resumed"), { about }) : button("Pause", run("pause", "paused"), { about }),
    button("Kill", kill, { about, danger: true }),
  ];
}

function processTable(route, processes, { tree = true } = {}) {
  const { sort, search, state } = route.query;
  const isTree = tree && !sort && !search && !state; // otherwise the branches would lead to the wrong rows
  return localList(route, processes, {
    key: (row) => `${row.key} ${row.created}`,
    columns: {
      Process: (row) => h("span.nowrap", null, h("span.lead", null, isTree && row.lead), row.pid ? link(String(row.pid), ["process", row.key]) : h("span.muted", null, " none")),
      Node: nodeLink,
      Program: (row) => h("span.detail", null, row.pid ? link(row.command, ["process", row.key]) : row.command),
      ...(processes.some((row) => row.child) && { Name: (row) => row.child, "#Restarts": (row) => row.child && number(row.restarts) }),
      State: stateBadge,
      "#CPU": (row) => percent(row.share),
      "#Memory": (row) => size(row.memory),
      Actions: (row) => h("div.actions.nowrap", null, row.pid && processButtons(row)),
    },
    fields: { Process: "pid", Node: "on", Program: "command", Name: "child", Restarts: "restarts", State: "state", CPU: "share", Memory: "memory" },
    text: (row) => `${row.address} ${row.short_address} ${row.command} ${row.child ?? ""}`,
    empty: ["No process is running. Start one with ", code("ww cluster run PROGRAM"), "."],
    byState: true,
  });
}

/** Return the nodes that the store or another node misses, unless they have just returned. */
export function lostNodes({ lost = [], problems = [] }, { nodes }) {
  const all = [...lost, ...problems.filter((problem) => problem.peer)];
  const isSame = (a, b) => a.peer === b.peer && (a.peer || a.name === b.name);
  return all.filter((node, at) => all.findIndex((other) => isSame(node, other)) === at && !nodes.some((live) => live.peer === node.peer));
}

export async function processes(route, overview) {
  const state = await request("/state");
  const missing = [state.problem, ...lostNodes(overview, state).map((node) => `${node.name}: unreachable`)].filter(Boolean).join("; ");
  return [heading([], "Processes", h("span.muted", null, state.summary)), missing && h("p.banner.error", null, `Processes may be missing. ${missing}`), h("div", { "data-key": "list" }, processTable(route, state.processes))];
}

export async function nodes(route, overview) {
  const [state, { gateways }] = await Promise.all([request("/state"), request("/gateways")]);
  const gone = lostNodes(overview, state).map(({ peer, name, role }) => ({ key: peer || name, name, meta: [], store: Boolean(role), votes: ["leader", "voter"].includes(role), why: "unreachable", gone: true }));
  return [heading([], "Nodes"), localList(route, [...gone, ...state.nodes], {
    key: (row) => row.key,
    columns: {
      Node: (row) => (row.gone ? row.name : [link(row.name, ["node", row.peer]), shortId(row)]),
      Host: (row) => row.host,
      Version: (row) => !row.gone && (row.version || "older"),
      Path: (row) => !row.gone && row.path,
      Commit: (row) => !row.gone && row.commit,
      Metadata: (row) => row.meta.join(" "),
      "#Processes": (row) => (row.why ? badge("unreachable") : number(row.processes)),
      "#CPU": (row) => !row.why && percent(row.share),
      "#Memory": (row) => !row.why && size(row.memory),
      Store: (row) => storeRole(row) && link(storeRole(row), ["store"]),
    },
    fields: { Node: "name", Host: "host", Version: "version", Processes: "processes", CPU: "share", Memory: "memory" },
    text: (row) => [row.name, row.peer, row.host, ...row.meta].join(" "),
  }), gateways.length > 0 && section("Gateways", table(gateways, (row) => `${row.on} ${row.url}`, {
    Address: (row) => row.url,
    Node: (row) => row.on,
    "#Active": (row) => number(row.active),
    "#Requests": (row) => number(row.requests),
    "#Refused": (row) => number(row.refused),
    "#Failed": (row) => number(row.failed),
  }))];
}

export async function node(route) {
  const state = await request("/state");
  const found = state.nodes.find((row) => row.peer === route.path[1]);
  if (!found) throw new Error("This node is not in the cluster.");
  return [
    heading([link("Nodes", ["nodes"])], [found.name, shortId(found)]),
    found.why && h("p.banner.error", null, found.why),
    facts({ Host: found.host, Version: found.version || "older", Commit: found.commit, Addresses: found.addresses.join(" "), Path: found.path, Store: storeRole(found), Metadata: found.meta.join(" "), "Peer id": found.peer }),
    !found.why && usageCharts(state.time, found),
    section("Processes", processTable(route, state.processes.filter((row) => row.key.endsWith(`@${found.peer}`)), { tree: false })),
  ];
}

export async function store() {
  const { store, members, problems } = await request("/store");
  const ifReachable = (cell) => (row) => row.reachable && row.peer && cell(row); // a server of etcd or PostgreSQL has only an address
  return [
    heading([], "Key-value store"),
    problemList(problems),
    members.some((row) => row.member && !row.reachable && !row.refused) && muted("Restart an unreachable node with its data directory. If the data is lost, start a new node with ", code("--data"), ", or use ", code("ww kv remove"), "."),
    table(members, (row) => row.peer + row.member + row.name, {
      Node: (row) => (row.reachable && row.peer ? link(row.name, ["node", row.peer]) : row.name),
      Role: (row) => row.role,
      State: (row) => (row.reachable ? badge("ready", "reachable") : badge("unreachable", row.refused ? "refused" : "unreachable")),
      "#Lag": ifReachable((row) => number(row.lag)),
      "#Version": ifReachable((row) => number(row.revision)),
      "#Keys": ifReachable((row) => number(row.keys)),
      "#Size": ifReachable((row) => size(row.bytes)),
    }, store === "etcd" ? ["The store is in etcd: see ", code("etcdctl endpoint status"), "."] : ["No node has a replica. Start nodes with ", code("--data"), "."]),
  ];
}

export async function blobs(route) {
  const { blobs, accounts, uncounted } = await request("/blobs");
  const totals = accounts.length > 0 && section("All accounts", table(accounts, (row) => `${row.account} ${row.node}`, {
    Account: (row) => row.owner || (row.account ? h("code.cid", null, row.account) : "(the node)"),
    Node: (row) => row.node,
    "#Blobs": (row) => number(row.count),
    "#Size": (row) => size(row.size),
  }));
  return [heading([], "Blobs"), localList(route, blobs, {
    key: (row) => row.key,
    columns: {
      Name: (row) => row.name,
      CID: (row) => h("code.cid", null, row.key),
      "#Size": (row) => size(row.size),
      Nodes: (row) => row.on.join(" "),
    },
    fields: { Name: "name", CID: "key", Size: "size" },
    text: (row) => `${row.name} ${row.key}`,
    empty: totals || uncounted.length ? "Your account has no blobs, and none are shared with it." : "No node has a blob.",
  }),
  totals, uncounted.map((text) => muted(`Other accounts' blobs are not counted on ${text}`))];
}
