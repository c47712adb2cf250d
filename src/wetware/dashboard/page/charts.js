// Small charts of CPU time and memory. Their samples exist only in this tab, and only for the page that it shows.

import { h, svg } from "./dom.js";
import { duration, percent, size } from "./widgets.js";

const MAX_SAMPLES = 600;
const [WIDTH, HEIGHT] = [300, 48];
const MIN_CPU_SCALE = 0.1; // or the noise of an idle process would fill the chart

let samples = [];

/** Forget the samples, because another page is shown. */
export function resetCharts() {
  samples = [];
}

function chart(title, field, format, minScale) {
  const [first, last] = [samples[0], samples.at(-1)];
  const peak = Math.max(...samples.map((each) => each[field]));
  const x = (sample) => (WIDTH * (sample.time - first.time)) / (last.time - first.time || 1);
  const y = (sample) => HEIGHT - (HEIGHT * sample[field]) / Math.max(peak * 1.1, minScale);
  const points = [...samples.map((each) => `${x(each)},${y(each)}`), `${WIDTH},${y(last)}`].join(" ");
  const span = samples.length > 1 ? `peak ${format(peak)} in the last ${duration(last.time - first.time)}` : "since this page was opened";
  return h("figure.card.chart", null,
    h("figcaption", null, `${title} `, h("strong", null, format(last[field])), " ", h("span.muted", null, span)),
    svg("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" },
      svg("polygon", { points: `0,${HEIGHT} ${points} ${WIDTH},${HEIGHT}` }),
      svg("polyline", { points })));
}

/** Add the `share` of a core and the `memory` that were measured at `time`, and draw all samples. */
export function usageCharts(time, { share, memory }) {
  if (share !== null && samples.at(-1)?.time !== time) samples.push({ time, share, memory });
  // Dropping every second sample bounds the memory, and keeps the whole period.
  if (samples.length > MAX_SAMPLES) samples = samples.filter((_, at) => at % 2 === 0);
  if (!samples.length) return h("p.muted", null, "Measuring the CPU time …");
  return h("div.charts", null, chart("CPU", "share", percent, MIN_CPU_SCALE), chart("Memory", "memory", size, 1));
}
