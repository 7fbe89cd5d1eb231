// Draws a dashboard with Grafana's packages in Chromium, and prints the formatted values of its panels as JSON.
// Usage: node render.js CHROMIUM PROMETHEUS DASHBOARD NAME=VALUE...
// The working directory has the packages, and gets a screenshot.

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

const RANGE_SECONDS = 180;
const [chromium, prometheus, file, ...assignments] = process.argv.slice(2);
const end = Math.ceil(Date.now() / 1000);
const range = { start: end - RANGE_SECONDS, end };
const variables = {
  __rate_interval: "20s",
  __range: `${RANGE_SECONDS}s`,
  ...Object.fromEntries(assignments.map((it) => it.split("="))),
};

function interpolate(text, values) {
  return text.replace(/\$(\w+)/g, (all, name) => values[name] ?? all);
}

async function ask(path, parameters) {
  const answer = await (await fetch(`${prometheus}/api/v1/${path}?${new URLSearchParams(parameters)}`)).json();
  if (answer.status !== "success") throw new Error(`${parameters.query}: ${answer.error}`);
  return answer.data.result;
}

/** Returns the values of a variable whose query is `label_values(SELECTOR, LABEL)` or `query_result(QUERY)`. */
async function options({ name, query }) {
  const [, selector, expression] = query.match(/^label_values\((.*), \w+\)$|^query_result\((.*)\)$/);
  const series = await ask("query", { query: interpolate(selector ?? expression, variables) });
  return [...new Set(series.map((it) => it.metric[name]))].sort();
}

async function withResults(panel, values) {
  const results = [];
  for (const target of panel.targets ?? []) {
    const query = interpolate(target.expr, values);
    const series = await (target.instant ? ask("query", { query }) : ask("query_range", { query, ...range, step: 1 }));
    results.push({ target, series });
  }
  return { ...panel, title: interpolate(panel.title, values), results };
}

const dashboard = JSON.parse(readFileSync(file, "utf8"));
const panels = [];
for (const panel of dashboard.panels.flatMap((it) => [it, ...(it.panels ?? [])])) {
  const variable = dashboard.templating.list.find((it) => it.name === panel.repeat);
  if (!variable) panels.push(await withResults(panel, variables));
  for (const value of variable ? await options(variable) : []) {
    const gridPos = { ...panel.gridPos, w: 24 / panel.maxPerRow };
    panels.push(await withResults({ ...panel, gridPos }, { ...variables, [variable.name]: value }));
  }
}

const name = basename(file, ".json");
const require = createRequire(resolve("package.json"));
require("esbuild").buildSync({
  entryPoints: [fileURLToPath(new URL("page.js", import.meta.url))],
  nodePaths: [resolve("node_modules")],
  // The ES modules of these packages expect the way in which webpack imports CommonJS.
  alias: Object.fromEntries(["@grafana/data", "@grafana/ui"].map((it) => [it, require.resolve(it)])),
  define: { "process.env.NODE_ENV": '"production"', global: "window" },
  bundle: true,
  external: ["monaco-editor"],
  outfile: "page.js",
  logLevel: "error",
});
writeFileSync(`${name}.js`, `window.input = ${JSON.stringify({ panels, range })};`);
const scripts = `<script src="${name}.js"></script><script src="page.js"></script>`;
const head = '<!doctype html><meta charset="utf-8"><link rel="stylesheet" href="page.css">';
writeFileSync(`${name}.html`, `${head}<body><main></main><pre hidden></pre>${scripts}`);
const flags = ["--headless", "--disable-gpu", "--disable-background-networking", "--disable-component-update"];
if (process.getuid() === 0) flags.push("--no-sandbox");
flags.push("--virtual-time-budget=10000", "--window-size=1460,2000", `--screenshot=${resolve(`${name}.png`)}`);
const html = execFileSync(chromium, [...flags, "--dump-dom", pathToFileURL(`${name}.html`).href], {
  encoding: "utf8",
  maxBuffer: 64 << 20,
});
const [, values] = html.match(/<pre hidden="">(.+)<\/pre>/) ?? [];
if (!values) throw new Error(`${name}.html has failed; open it in a browser`);
console.log(decodeURIComponent(values));
