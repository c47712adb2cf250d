// Polls the slower checks of `ww doctor`, for which no view waits, and adds their problems to the overview.
// The server repeats the costly ones only every few minutes.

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

/** Return the overview with the latest results. Its `gaps` say which are missing or old. */
export function withChecks(state) {
  if (state.mode !== "cluster") return state;
  if (!latest) poll();
  const isOld = readAt && (failure || Date.now() - readAt > OLD_MILLISECONDS);
  const age = isOld ? `Some checks are from ${readAt.toLocaleTimeString()}.` : readAt ? "" : "Some checks have no result yet.";
  const { cheap, costly } = result ?? {};
  const later = (field) => [...(cheap?.[field] ?? []), ...(costly?.[field] ?? [])];
  const isKnown = ({ kind, title }) => kind === "check" && state.problems.some((each) => each.title === title); // both check the work
  const added = later("problems").filter((problem) => !isKnown(problem));
  const counts = { ...state.counts };
  for (const { kind } of added) counts[kind] = (counts[kind] ?? 0) + 1;
  const urgent = state.problems.filter(({ kind }) => kind === "store");
  const costlyAge = costly && `Last checked at ${new Date(costly.time * 1000).toLocaleTimeString()}: ${costly.names.join(", ")}. To check them now, run \`ww doctor\`.`;
  return {
    ...state,
    counts,
    outage: state.outage || cheap?.outage,
    problems: [...urgent, ...added, ...state.problems.filter(({ kind }) => kind !== "store")],
    notes: [...state.notes, ...later("notes"), costlyAge].filter(Boolean),
    gaps: [`${age} ${failure ?? ""}`.trim(), ...state.gaps, ...later("gaps")],
  };
}
