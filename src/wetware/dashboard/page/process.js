// The page of one process: its description, its charts, the drawing of its relatives, its output and its stack.

import { request } from "./api.js";
import { usageCharts } from "./charts.js";
import { lostNodes, nodeLink, processButtons, stateBadge } from "./cluster.js";
import { h } from "./dom.js";
import { familyDrawing } from "./family.js";
import { accountName, badge, duration, facts, heading, link, muted, number, outputLog, percent, section, size, table } from "./widgets.js";

const NEAR_LIMIT = 0.9;
const lines = (texts) => texts.map((text) => h("div", null, text));

function workLink({ account, belongs_to: work }) {
  if (!work) return null;
  const path = work.kind === "job" ? ["job", account, work.name, work.key] : [work.kind, account, work.name];
  return link(`${work.kind} ${work.name} ${work.key}`.trim(), path);
}

/** List relatives by their addresses. A name only stands beside one, because a program can choose any name. */
function relatives(list, shortAddress, childNames) {
  return list.length > 0 && list.map(({ process, name, note }) =>
    h("div", null, process ? link(shortAddress(process), ["process", process]) : note, name && [" ", h("bdi.muted", null, childNames.get(process) || name)]));
}

function grantTable(grants) {
  return table(grants, (row) => String(grants.indexOf(row)), {
    Kind: (row) => row.kind,
    Grant: (row) => row.name,
    Access: (row) => row.access,
    Scope: (row) => [lines(row.scope), row.note && h("div.muted", null, row.note)],
    ...(grants.some((row) => row.leash.length) && { Leash: (row) => lines(row.leash) }),
  }, "It was given no directory, host, executor or other capability.");
}

function limitTable(limits) {
  const amount = (row, value) => (row.unit === "size" ? size : row.unit === "duration" ? duration : number)(value);
  const share = ({ used, allowed }) => {
    if (used === null || !allowed) return null;
    const text = percent(used / allowed);
    return [h("meter", { value: used / allowed, high: NEAR_LIMIT, optimum: 0 }), " ", used / allowed < NEAR_LIMIT ? text : badge("failing", text)];
  };
  return table(limits.filter((row) => row.used !== null || row.allowed !== null), (row) => row.name, {
    Limit: (row) => row.name,
    "#Used": (row) => (row.used === null ? h("span.muted", null, "not measured") : amount(row, row.used)),
    "#Allowed": (row) => (row.allowed === null ? h("span.muted", null, "no limit") : amount(row, row.allowed)),
    Share: share,
  });
}

function descriptionSections(view, state) {
  const { handles, calls } = view;
  const shortNames = new Map(state.nodes.map((node) => [node.peer, node.name]));
  const childNames = new Map(state.processes.map((row) => [row.key, row.child]));
  const shortAddress = (key) => key.replace(/@(.*)/, (_, peer) => `@${shortNames.get(peer) ?? peer}`);
  const hasFamily = view.parent || view.children.length > 0 || view.links.length > 0;
  const none = h("span.muted", null, "none");
  return [
    section("Relatives", hasFamily && familyDrawing(view, state.processes, shortAddress), facts({
      Parent: relatives(view.parent ? [view.parent] : [], shortAddress, childNames) || none.cloneNode(true),
      Children: relatives(view.children, shortAddress, childNames) || none.cloneNode(true),
      Links: relatives(view.links, shortAddress, childNames) || none.cloneNode(true),
      Monitors: relatives(view.monitors, shortAddress, childNames) || none,
    })),
    section("Grants", grantTable(view.grants)),
    section("Handles and calls", facts({
      "Handles held": `${number(handles.held)} of ${number(handles.allowed)}`,
      "Handles offered": `${number(handles.offered)} of ${number(handles.allowed)}`,
      "Calls running in it": number(calls.running),
      "Calls waiting for delivery": number(calls.waiting),
      "Its own calls without a reply": number(calls.outgoing),
    })),
    section("Limits", limitTable(view.limits), view.notes.map((note) => muted(note))),
  ];
}

function stackSection(route, stack) {
  if (stack.error) return section("Stack", muted(stack.error.message));
  const showsAll = route.query.frames === "all";
  const toggle = link(showsAll ? "Fold the calls of wetware and asyncio's loop" : "Show all calls", route.path, { frames: showsAll ? "" : "all" });
  return section("Stack", h("pre", { tabindex: 0 }, showsAll ? stack.unfolded : stack.text), stack.text !== stack.unfolded && h("p", null, toggle));
}

export async function process(route, overview) {
  const [, key] = route.path;
  const [pid, peer] = key.split("@");
  const read = (what) => request(`/${what}?${encodeURIComponent(key)}`).catch((error) => ({ error }));
  const [state, view, output, stack] = await Promise.all([request("/state"), read("description"), read("output"), read("stack")]);
  const found = state.processes.find((row) => row.key === key);
  const node = state.nodes.find((row) => row.peer === peer);
  const on = (node ?? lostNodes(overview, state).find((row) => row.peer === peer))?.name ?? peer;
  const parents = [link("Processes", ["processes"])];
  if (!found && (!node || node.why)) {
    return [heading(parents, `${pid}@${on}`, badge("unreachable")), h("p.banner.error", null, `The node ${on} is unreachable, so it is unknown whether this process runs.`)];
  }
  const shown = found ?? (await read("ended"));
  return [
    heading(parents, [`${pid}@${on} `, h("bdi.muted", null, shown.child || shown.name)], stateBadge(found ?? { state: "not running" }), found && processButtons(found)),
    !found && facts({ Node: nodeLink({ on, key }), Name: shown.child, Program: shown.command && h("span.detail", null, shown.command), Exit: shown.reason }),
    found && facts({
      Account: await accountName({ process: key }), Node: nodeLink(found), Name: found.child, Program: h("span.detail", null, found.command),
      Isolation: view.isolation, "Belongs to": workLink(view),
    }),
    found && usageCharts(state.time, found),
    view.error ? section("Description", muted(view.error.message)) : descriptionSections(view, state),
    section("Output", outputLog(output)),
    stackSection(route, stack),
  ];
}
