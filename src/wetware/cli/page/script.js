// Routes addresses to views, and refreshes the current view. A view is a function of the route and the overview.

import { address, currentRoute, request, showBanner, takeToken } from "./api.js";
import * as cluster from "./cluster.js";
import { h, patch } from "./dom.js";
import { approvals, attention, overview, problems } from "./overview.js";
import * as work from "./work.js";

const REFRESH_MILLISECONDS = 2000;

// Each tab has a title and its views, by the first segment of their address. The first view is the tab's own.
const TABS = [
  ["Overview", { "": overview, problems }],
  ["Approvals", { approvals }],
  ["Jobs", { queues: work.queues, queue: work.queue, job: work.job }],
  ["Services", { services: work.services, service: work.service }],
  ["Functions", { functions: work.functions, function: work.durableFunction }],
  ["Schedules", { schedules: work.schedules, schedule: work.schedule }],
  ["Nodes", { nodes: cluster.nodes, node: cluster.node }],
  ["Processes", { processes: cluster.processes, process: cluster.process }],
  ["Store", { store: cluster.store }],
  ["Blobs", { blobs: cluster.blobs }],
];
const TABS_BY_MODE = { cluster: TABS, local: TABS.slice(0, 2), approvals: TABS.slice(1, 2) };

let latest = 0; // the number of the last refresh; the response to an earlier one must not replace its view
let timer;
let shownAddress;

const show = (id, content) => patch(document.getElementById(id), [...h("div", null, content).childNodes]);

function showNavigation(tabs, name, state) {
  const counts = { Overview: attention(state).total, Approvals: state.questions.length };
  show("navigation", tabs.map(([title, views]) =>
    h("a", { href: address([Object.keys(views)[0]]), "aria-current": Object.hasOwn(views, name) && "page" }, title, counts[title] > 0 && h("span.count", null, counts[title]))));
  const total = counts.Overview + counts.Approvals;
  document.title = total ? `(${total}) wetware` : "wetware";
}

async function refresh() {
  clearTimeout(timer);
  const number = ++latest;
  const hash = location.hash;
  let content, failure;
  try {
    const state = { questions: [], leashes: [], silent: [], ...(await request("/overview")) };
    if (number !== latest) return;
    const route = currentRoute();
    const tabs = TABS_BY_MODE[state.mode];
    const name = route.path[0] || Object.keys(tabs[0][1])[0];
    showNavigation(tabs, name, state);
    const views = tabs.find(([, views]) => Object.hasOwn(views, name))?.[1];
    if (!views) throw new Error("There is no such page.");
    content = await views[name](route, state);
  } catch (error) {
    failure = error;
  }
  if (number !== latest) return;
  showBanner("problem", failure?.message ?? "");
  // After a failure, the last content stays, dimmed, unless it belongs to another address.
  if (!failure || hash !== shownAddress) show("view", content);
  document.getElementById("view").classList.toggle("stale", Boolean(failure));
  shownAddress = hash;
  if (!document.hidden) timer = setTimeout(refresh, REFRESH_MILLISECONDS);
  else timer = setTimeout(refresh, 5 * REFRESH_MILLISECONDS); // the count in the title stays current
}

function navigate() {
  takeToken(); // a new address from a restarted `ww ui` differs only in the fragment, so the page is not reloaded
  showBanner("notice", "");
  scrollTo(0, 0);
  refresh();
}

addEventListener("hashchange", navigate);
addEventListener("refresh", refresh);
document.addEventListener("visibilitychange", refresh);
navigate();
