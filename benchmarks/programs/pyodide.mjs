// Runs `NAME SIZE` of workloads.py with Pyodide, line by line: `node pyodide.mjs PYODIDE WORKLOADS`.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

const [folder, programs] = process.argv.slice(2);
const { loadPyodide } = await import(pathToFileURL(`${folder}/pyodide.mjs`));
const python = await loadPyodide();
python.runPython(readFileSync(programs, "utf8"));
console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [name, size] = line.split(" ");
  console.log(python.runPython(`str(run(${JSON.stringify(name)}, ${size}))`));
}
