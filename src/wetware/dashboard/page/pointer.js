// Refuses a click on a button that a refresh has only just put under the pointer or the finger.

import { showBanner } from "./api.js";

const REACTION_MILLISECONDS = 1000;

let layouts = []; // for each recent refresh: its time, and the buttons' labels and places before it

const labelOf = (button) => `${button.textContent} ${button.ariaLabel}`;

/** Call this before a refresh changes the view. After a navigation, pass null: the person expects a change. */
export function rememberButtons(view) {
  const time = performance.now();
  const places = [...(view?.querySelectorAll("button") ?? [])].map((button) => {
    const { left, top, width, height } = button.getBoundingClientRect();
    return [button, { label: labelOf(button), x: left + scrollX, y: top + scrollY, width, height }];
  });
  layouts = view ? [...layouts.filter((each) => time - each.time < REACTION_MILLISECONDS), { time, places: new Map(places) }] : [];
}

function wasThere(button, { pageX, pageY }, { places }) {
  const was = places.get(button);
  return was?.label === labelOf(button) && pageX >= was.x - 1 && pageX <= was.x + was.width + 1 && pageY >= was.y - 1 && pageY <= was.y + was.height + 1;
}

addEventListener("click", (event) => {
  const button = event.detail > 0 && event.target.closest("main button"); // a key press follows the focus instead
  const recent = layouts.filter((each) => performance.now() - each.time < REACTION_MILLISECONDS);
  if (!button || recent.every((layout) => wasThere(button, event, layout))) return;
  event.stopPropagation();
  event.preventDefault();
  showBanner("notice", "Nothing was done, because the page changed just before your click. Check it, and click again.");
}, true);
