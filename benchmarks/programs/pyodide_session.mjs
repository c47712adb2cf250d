// Pyodide's side of agent_loop.py: `node pyodide_session.mjs PYODIDE`. It prints a first result, and then the
// seconds that each input line took, which is `new` or a snippet. So the pipe's time is not counted.
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

const { loadPyodide } = await import(pathToFileURL(`${process.argv[2]}/pyodide.mjs`));
const python = await loadPyodide();
console.log(python.runPython("6 * 7"));
python.globals.set("echo", (value) => value);
for await (const line of createInterface({ input: process.stdin })) {
  const began = performance.now();
  if (line === "new") {
    (await loadPyodide()).runPython("6 * 7");
  } else {
    python.runPython(line);
  }
  console.log((performance.now() - began) / 1000);
}
