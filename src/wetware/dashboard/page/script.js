// Routes addresses to views, and refreshes the current view. A view is a function of the route and the overview.

import { actorClass, actorKey, classes } from "./actors.js";
import { address, currentRoute, rememberQuery, request, showBanner, takeToken, useResponses } from "./api.js";
import { resetCharts } from "./charts.js";
import { withChecks } from "./checks.js";
import * as cluster from "./cluster.js";
import { h, patch } from "./dom.js";
import { approvals, attention, overview, problems } from "./overview.js";
import { rememberButtons } from "./pointer.js";
import { process } from "./process.js";
import * as work from "./work.js";

const REFRESH_MILLISECONDS = 2000;
const LOADING_MILLISECONDS = 300;
const UNRESPONSIVE_MILLISECONDS = 5000; // longer than the status of a store without a quorum takes

// Each tab has a title and its views, by the first segment of their address. The first view is the tab's own.
const TABS = [
  ["Overview", { "": overview, problems }],
  ["Approvals", { approvals }],
  ["Jobs", { queues: work.queues, queue: work.queue, job: work.job }],
  ["Services", { services: work.services, service: work.service }],
  ["Functions", { functions: work.functions, function: work.durableFunction }],
  ["Actors", { actors: classes, actor: actorClass, key: actorKey }],
  ["Schedules", { schedules: work.schedules, schedule: work.schedule }],
  ["Sandboxes", { sandboxes: work.sandboxes, sandbox: work.sandbox }],
  ["Nodes", { nodes: cluster.nodes, node: cluster.node }],
  ["Processes", { processes: cluster.processes, process }],
  ["Store", { store: cluster.store }],
  ["Blobs", { blobs: cluster.blobs }],
];
const TABS_BY_MODE = { cluster: TABS, local: TABS.slice(0, 2), approvals: TABS.slice(1, 2) };

let latest = 0; // the number of the last refresh; the response to an earlier one must not replace its view
let timer;
let shownAddress;
let shownResponses; // those from which the view was built
let shownAt; // when the content of the view was read; undefined if there is none

let entry; // identifies the current entry of the history
let wantedScroll; // where the view is scrolled to, once it is shown
const scrollByEntry = new Map();

function show(id, content, isRefresh = false) {
  const [parent, focused] = [document.getElementById(id), document.activeElement];
  if (id === "view") rememberButtons(isRefresh ? parent : null);
  patch(parent, [...h("div", null, content).childNodes], isRefresh);
  if (focused?.isConnected && focused !== document.activeElement) focused.focus({ preventScroll: true }); // its row has moved
}

function showNavigation(tabs, name, state) {
  const counts = { Overview: attention(state).total, Approvals: state.questions.length };
  show("navigation", tabs.map(([title, views]) =>
    h("a", { href: address([Object.keys(views)[0]]), "aria-current": Object.hasOwn(views, name) && "page" }, title, counts[title] > 0 && h("span.count", null, counts[title]))));
  const total = counts.Overview + counts.Approvals;
  document.title = total ? `(${total}) wetware` : "wetware";
}

/** Show why the view is out of date, and how old it is. Without a message, it is current, but can have a `warning`. */
function showStale(message, warning = "") {
  if ((message || warning) && document.getElementById("problem").hidden) showBanner("notice", ""); // or an old success would reassure
  showBanner("problem", message && shownAt ? `${message} (The page's data is from ${shownAt.toLocaleTimeString()}.)` : message || warning);
  document.getElementById("view").classList.toggle("stale", Boolean(message));
}

function showLoading() {
  show("view", h("p.muted", null, "Loading …"));
  shownAddress = shownAt = undefined;
}

const refresh = () => render(new Map());

/** Show the view of the current address. `responses` has those that need not be fetched again. */
async function render(responses) {
  useResponses(responses);
  clearTimeout(timer);
  const number = ++latest;
  const hash = location.hash;
  // Requests to a lost cluster fail only after `--timeout`. Until then, old data must not look current.
  const after = (milliseconds, action) => setTimeout(() => number === latest && action(), milliseconds);
  const watchdogs = [
    after(LOADING_MILLISECONDS, () => hash !== shownAddress && showLoading()),
    after(UNRESPONSIVE_MILLISECONDS, () => showStale("The cluster is not responding.")),
  ];
  let content, failure, warning;
  try {
    const state = withChecks({ questions: [], leashes: [], silent: [], ...(await request("/overview")) });
    if (number !== latest) return;
    const outage = state.outage ? [`Work, its problems and its totals may be missing or out of date: ${state.outage}.`] : [];
    warning = [...outage, ...state.silent.map((text) => `Approval requests may be missing: ${text}`)].join(" ");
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
  watchdogs.forEach((each) => clearTimeout(each));
  if (number !== latest) return;
  // After a failure, the last content stays, dimmed, unless it belongs to another address.
  if (!failure || hash !== shownAddress) {
    show("view", content, hash === shownAddress);
    if (wantedScroll) scrollTo(0, wantedScroll);
    wantedScroll = undefined;
    rememberQuery(hash);
    if (failure || responses !== shownResponses) shownAt = failure ? undefined : new Date();
    shownResponses = responses;
  }
  showStale(failure?.message ?? "", warning);
  shownAddress = hash;
  if (!document.hidden) timer = setTimeout(refresh, REFRESH_MILLISECONDS);
  else timer = setTimeout(refresh, 5 * REFRESH_MILLISECONDS); // the count in the title stays current
}

const pageOf = (hash) => new URLSearchParams(hash.split("?")[1]).get("page");

function navigate() {
  takeToken(); // a new address from a restarted `ww ui` differs only in the fragment, so the page is not reloaded
  showBanner("notice", "");
  document.getElementById("ask").close(); // it belongs to the view that opened it
  scrollByEntry.set(entry, scrollY);
  entry = history.state?.entry ?? Math.random();
  history.replaceState({ entry }, "");
  wantedScroll = scrollByEntry.get(entry);
  const [before, now] = [shownAddress, location.hash].map((hash) => hash?.split("?")[0]);
  const isCurrent = shownAt && !document.getElementById("view").classList.contains("stale");
  if (before === now && location.hash !== shownAddress && isCurrent) { // only the order, a filter or the page has changed
    if (pageOf(shownAddress) !== pageOf(location.hash)) scrollTo(0, 0);
    render(shownResponses);
    return;
  }
  if (before !== now) resetCharts();
  scrollTo(0, 0);
  refresh();
}

addEventListener("hashchange", navigate);
addEventListener("refresh", refresh);
addEventListener("acted", refresh);
document.getElementById("notice").onclick = () => showBanner("notice", "");
history.scrollRestoration = "manual";
document.addEventListener("visibilitychange", refresh);
navigate();
