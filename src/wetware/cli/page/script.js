"use strict";
// Shows what `ui.py` tells of the cluster. All text that others have written goes through `textContent`, and so stays text.

const EVERY = 2000; // milliseconds between two looks
const $ = (id) => document.getElementById(id);

// The token stands behind the "#", which browsers send nobody. It is taken out of the address, so that it is in no history.
const token = location.hash.slice(1) || sessionStorage.getItem("token") || "";
if (token) sessionStorage.setItem("token", token);
if (location.hash) history.replaceState(null, "", "/");

async function ask(path, body) {
  const options = { headers: { Authorization: `Bearer ${token}` } };
  if (body) {
    options.method = "POST";
    options.headers["Content-Type"] = "application/json";
    options.body = JSON.stringify(body);
  }
  let answer;
  try {
    answer = await fetch(path, options);
  } catch {
    throw new Error("ww ui has ended, or cannot be reached.");
  }
  const content = await answer.json();
  if (!answer.ok) throw new Error(content.error);
  return content;
}

function complain(error) {
  $("problem").textContent = error ? error.message : "";
  $("problem").hidden = !error;
}

function size(bytes) {
  for (const unit of ["B", "KiB", "MiB", "GiB"]) {
    if (bytes < 1024 || unit === "GiB") return `${unit === "B" ? bytes : bytes.toFixed(1)} ${unit}`;
    bytes /= 1024;
  }
}

const percent = (share) => `${(share * 100).toFixed(share < 0.1 ? 1 : 0)} %`;

/** Lay rows out in a table, each under its key, so that focus and selection stay where they are while the content changes. */
function fill(table, rows, build) {
  const body = table.tBodies[0];
  const labels = [...table.tHead.rows[0].cells].map((cell) => cell.textContent);
  const old = new Map([...body.rows].map((row) => [row.dataset.key, row]));
  let before = body.firstElementChild;
  for (const item of rows) {
    let row = old.get(item.key);
    old.delete(item.key);
    if (!row) {
      row = document.createElement("tr");
      row.dataset.key = item.key;
      for (const label of labels) row.insertCell().dataset.label = label;
    }
    build([...row.cells], item);
    if (row !== before) body.insertBefore(row, before);
    else before = before.nextElementSibling;
  }
  for (const row of old.values()) row.remove();
  const nothing = table.nextElementSibling;
  if (nothing?.classList.contains("nothing")) {
    nothing.hidden = rows.length > 0;
    table.hidden = rows.length === 0;
  }
}

function say(cell, text, kind) {
  if (cell.textContent !== text) cell.textContent = text;
  if (kind !== undefined) cell.className = kind;
}

/** The buttons of a row, which stay the same elements: a click may be under way. */
function buttons(cell, about, actions) {
  if (!cell.firstElementChild) {
    const group = document.createElement("div");
    group.className = "actions";
    group.append(...actions.map(() => Object.assign(document.createElement("button"), { type: "button" })));
    cell.append(group);
  }
  actions.forEach(([label, action], at) => {
    const each = cell.firstElementChild.children[at];
    say(each, label, label === "Kill" ? "danger" : "");
    each.setAttribute("aria-label", `${label} ${about}`);
    each.onclick = action;
  });
}

function showProcess(cells, process) {
  const [name, program, state, cpu, memory, actions] = cells;
  if (!name.firstElementChild) {
    const text = document.createElement("span");
    text.append(...["lead", "pid", "quiet"].map((kind) => Object.assign(document.createElement("span"), { className: kind })));
    name.append(text);
  }
  const [lead, pid, node] = name.firstElementChild.children;
  say(lead, process.lead);
  say(pid, String(process.pid));
  say(node, ` ${process.on}`);
  if (!program.firstElementChild) program.append(Object.assign(document.createElement("div"), { className: "program" }));
  say(program.firstElementChild, process.command);
  say(state, process.state, `state ${process.state}`);
  say(cpu, percent(process.share), "number");
  say(memory, size(process.memory), "number");
  const paused = process.state === "paused";
  buttons(actions, `${process.pid} on ${process.on}`, [
    ["Output", () => showOutput(process)],
    [paused ? "Resume" : "Pause", () => act(paused ? "resume" : "pause", { process: process.key })],
    ["Kill", () => kill(process)],
  ]);
}

function showNode(cells, node) {
  const [name, host, meta, processes, cpu, store] = cells;
  say(name, node.name);
  say(host, node.host);
  say(meta, node.meta.join(" "));
  say(processes, node.why ? "no answer" : String(node.processes), "number");
  say(cpu, node.why ? "" : percent(node.share), "number");
  say(store, node.votes ? "votes" : node.store ? "keeps a copy" : "");
  cells[0].parentElement.title = node.why || node.peer;
}

function showQuestion(cells, question) {
  const [asks, by, seconds, actions] = cells;
  if (!asks.firstElementChild) asks.append(Object.assign(document.createElement("div"), { className: "asks", tabIndex: 0 }));
  say(asks.firstElementChild, question.asks);
  say(by, question.by);
  say(seconds, question.seconds < 120 ? `${question.seconds} s` : `${Math.round(question.seconds / 60)} min`);
  buttons(actions, `to: ${question.asks}`, [
    ["Yes", () => act("answer", { question: question.key, answer: true })],
    ["No", () => act("answer", { question: question.key, answer: false })],
  ]);
}

function showLeash(cells, leash) {
  const [name, by, calls, count, actions] = cells;
  say(name, leash.name);
  say(by, leash.by);
  if (!calls.firstElementChild) calls.append(Object.assign(document.createElement("div"), { className: "calls", tabIndex: 0 }));
  const list = calls.firstElementChild;
  const atEnd = list.scrollTop + list.clientHeight >= list.scrollHeight - 4;
  say(list, leash.calls.join("\n") || "none yet");
  if (atEnd) list.scrollTop = list.scrollHeight;
  say(count, String(leash.count), "number");
  buttons(actions, `${leash.name} from ${leash.by}`, [
    [leash.revoked ? "Taken back" : "Take back", () => act("take back", { leash: leash.key })],
  ]);
  actions.querySelector("button").disabled = leash.revoked;
}

function showPrograms({ questions = [], leashes = [] }) {
  $("questions-section").hidden = !questions.length;
  fill($("questions"), questions, showQuestion);
  $("leashes-section").hidden = !leashes.length;
  fill($("leashes"), leashes, showLeash);
  $("take-back").disabled = leashes.every((leash) => leash.revoked);
  document.title = questions.length ? `(${questions.length}) wetware` : "wetware";
}

async function act(what, subject) {
  try {
    await ask("/act", { what, ...subject });
    complain();
  } catch (error) {
    complain(error);
  }
  await look();
}

function kill(process) {
  $("ask-title").textContent = `Kill process ${process.pid} on ${process.on}?`;
  $("ask-text").textContent = `${process.command} ends, and all processes below it.`;
  $("ask-yes").textContent = "Kill";
  const dialog = $("ask");
  dialog.returnValue = "";
  dialog.onclose = () => dialog.returnValue === "yes" && act("kill", { process: process.key });
  dialog.showModal();
}

async function showOutput(process) {
  $("output-title").textContent = `Output of ${process.pid} on ${process.on}`;
  $("output-text").textContent = "…";
  const dialog = $("output");
  dialog.showModal();
  while (dialog.open) {
    try {
      const { text } = await ask(`/output?${encodeURIComponent(process.key)}`);
      const pre = $("output-text");
      const atEnd = pre.scrollTop + pre.clientHeight >= pre.scrollHeight - 4;
      say(pre, text || "It has written nothing yet.");
      if (atEnd) pre.scrollTop = pre.scrollHeight;
    } catch (error) {
      $("output-text").textContent = error.message;
      return;
    }
    await new Promise((done) => setTimeout(done, EVERY));
  }
}

let looking = false;

async function look() {
  if (looking) return;
  looking = true;
  try {
    const state = await ask("/state");
    showPrograms(state);
    $("cluster").hidden = !state.cluster;
    $("no-cluster").hidden = state.cluster;
    fill($("processes"), state.processes, showProcess);
    fill($("nodes"), state.nodes, showNode);
    $("summary").textContent = state.summary;
    $("work-section").hidden = !state.nodes.some((node) => node.store);
    if (!$("work-section").hidden && $("work-section").open) {
      fill($("work"), (await ask("/work")).work, ([name, what, how], row) => {
        say(name, row.name);
        say(what, row.what);
        say(how, row.state);
      });
    }
    if (state.cluster && $("blobs-section").open) {
      const { blobs } = await ask("/blobs");
      fill($("blobs"), blobs, ([name, cid, bytes, on], blob) => {
        say(name, blob.name);
        say(cid, blob.key);
        say(bytes, size(blob.size), "number");
        say(on, blob.on.join(" "));
      });
    }
    if (!state.problem) complain();
    else complain(new Error(state.problem));
  } catch (error) {
    $("summary").textContent = "";
    complain(error);
  } finally {
    looking = false;
  }
}

$("take-back").addEventListener("click", () => act("take back", { leash: "" }));
document.addEventListener("visibilitychange", look);
$("work-section").addEventListener("toggle", look);
$("blobs-section").addEventListener("toggle", look);
look();
setInterval(look, EVERY);
