// Polls the slower checks of `ww doctor`, for which no view waits, and adds their problems to the overview.

import { send } from "./api.js";

const INTERVAL_MILLISECONDS = 5000;
const OLD_MILLISECONDS = 30000;

let result, readAt, failure, timer;
let latest = 0;

async function poll() {
  clearTimeout(timer);
  const number = ++latest;
  const before = JSON.stringify([result, failure]);
  const [found, error] = await send("/checks").then((found) => [found], (error) => [result, error.message]);
  if (number !== latest) return;
  [result, failure, readAt] = [found, error, error ? readAt : new Date()];
  timer = setTimeout(poll, INTERVAL_MILLISECONDS * (document.hidden ? 5 : 1));
  if (JSON.stringify([result, failure]) !== before) dispatchEvent(new Event("refresh"));
}

addEventListener("acted", () => latest && poll());

/** Return the overview with the latest results. Its `unchecked` says why they are missing or old, if they are. */
export function withChecks(state) {
  if (state.mode !== "cluster") return state;
  if (!latest) poll();
  const isOld = readAt && (failure || Date.now() - readAt > OLD_MILLISECONDS);
  const age = isOld ? `Some checks are from ${readAt.toLocaleTimeString()}.` : readAt ? "" : "Some checks have no result yet.";
  const counts = { ...state.counts };
  for (const [kind, count] of Object.entries(result?.counts ?? {})) counts[kind] = (counts[kind] ?? 0) + count;
  const urgent = state.problems.filter(({ kind }) => kind === "store");
  return {
    ...state,
    counts,
    problems: [...urgent, ...(result?.problems ?? []), ...state.problems.filter(({ kind }) => kind !== "store")],
    notes: [...state.notes, ...(result?.notes ?? [])],
    unchecked: `${age} ${failure ?? ""}`.trim(),
  };
}
