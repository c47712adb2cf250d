// Requests to `dashboard/server.py`, and the addresses of views.

const $ = (id) => document.getElementById(id);

/**
 * Move a token from the address into storage, so that it is not in the history, and links work in new tabs.
 * Addresses of views start with "#/". A token is valid only until its `ww ui` exits.
 */
export function takeToken() {
  if (!location.hash || location.hash.startsWith("#/")) return;
  localStorage.setItem("token", location.hash.slice(1));
  history.replaceState(null, "", "/");
}

let responses = new Map(); // to GET requests, by path

/** Answer GET requests from `known` where possible, and add new responses to it. So sorting waits for no node. */
export function useResponses(known) {
  responses = known;
}

export async function request(path, body) {
  if (body) return send(path, body);
  const known = responses; // a late response must not pass for one of a later refresh
  if (!known.has(path)) known.set(path, await send(path));
  return known.get(path);
}

export async function send(path, body) {
  const options = { headers: { Authorization: `Bearer ${localStorage.getItem("token") ?? ""}` } };
  if (body) Object.assign(options, { method: "POST", body: JSON.stringify(body) });
  let response;
  try {
    response = await fetch(path, options);
  } catch {
    throw new Error("Cannot reach ww ui: it may have exited.");
  }
  if (response.status === 500) throw new Error("Internal error: see the output of ww ui.");
  const content = await response.json();
  if (!response.ok) throw new Error(content.error);
  return content;
}

const queryString = (fields) => new URLSearchParams(Object.entries(fields).filter(([, value]) => value)).toString();

export const get = (path, fields) => request(`${path}?${queryString(fields)}`);

/** Return the address of a view, such as "#/queue/ACCOUNT/uploads?state=failed". */
export function address(path, query = {}) {
  const suffix = queryString(query);
  return `#/${path.map(encodeURIComponent).join("/")}${suffix && `?${suffix}`}`;
}

/** Return the path and the query of the current address. */
export function currentRoute() {
  const [path, query] = location.hash.slice(2).split("?");
  return { path: path.split("/").map(decodeURIComponent), query: Object.fromEntries(new URLSearchParams(query)) };
}

const lastQueries = new Map(); // by the address of a view without its query

export const rememberQuery = (hash) => lastQueries.set(hash.split("?")[0], hash);

/** Add the order, search and page with which a view was last shown to its address. */
export const asLastShown = (hash) => lastQueries.get(hash) ?? hash;

export function showBanner(id, text, isError = true) {
  if ($(id).textContent !== text) $(id).textContent = text;
  $(id).hidden = !text;
  $(id).classList.toggle("error", isError);
}

const pending = new Set(); // the actions that have no response yet, so that another click does not repeat them

/** Run an action, report its outcome, and refresh. With `next`, go to that address on success. An error follows `errorPrefix`. */
export async function act(fields, success, next, errorPrefix = "") {
  const key = JSON.stringify(fields);
  if (pending.has(key)) return;
  pending.add(key);
  try {
    await request("/act", fields);
    if (next) history.pushState(null, "", asLastShown(next));
    showBanner("notice", success, false);
  } catch (error) {
    showBanner("notice", errorPrefix + error.message);
  }
  pending.delete(key);
  dispatchEvent(new Event("acted"));
}

/** Ask for confirmation before an action that cannot be undone. */
export function confirmed(label, title, text, action) {
  $("ask-title").textContent = title;
  $("ask-text").textContent = text;
  $("ask-yes").textContent = label;
  $("ask").returnValue = "";
  $("ask").onclose = () => $("ask").returnValue === "yes" && action();
  $("ask").showModal();
}
