// Draws the panels in `window.input`, and writes their formatted values into the page.
// Grafana's packages transform, format and draw. Its data source and its panels are not on npm, so this file stands in for them.

import {
  applyFieldOverrides,
  createDataFrame,
  createTheme,
  dateTime,
  displayNameOverrideProcessor,
  FieldConfigOptionsRegistry,
  formattedValueToString,
  getFieldDisplayName,
  identityOverrideProcessor,
  standardTransformers,
  standardTransformersRegistry,
  ThemeContext,
  transformDataFrame,
} from "@grafana/data";
import { BigValue, GlobalStyles, Table, TimeSeries } from "@grafana/ui";
import { createElement as element } from "react";
import { flushSync } from "react-dom";
import { createRoot } from "react-dom/client";
import { lastValueFrom } from "rxjs";

const COLUMN = 59;
const ROW = 32;
const STANDARD = ["unit", "min", "max", "decimals", "noValue", "color", "thresholds", "mappings", "links"];
const CUSTOM = ["cellOptions", "lineStyle", "lineInterpolation", "showPoints"];
const DEFAULTS = { color: { mode: "palette-classic" }, custom: { drawStyle: "line", lineWidth: 2 } };
const theme = createTheme({ colors: { mode: "light" } });
const [from, to] = [window.input.range.start, window.input.range.end].map((seconds) => dateTime(seconds * 1000));

const property = (id, path, isCustom) => ({ id, path, isCustom, process: identityOverrideProcessor, shouldApply: () => true });
const registry = new FieldConfigOptionsRegistry(() => [
  ...STANDARD.map((id) => property(id, id, false)),
  ...[...CUSTOM, ...Object.keys(DEFAULTS.custom)].map((path) => property(`custom.${path}`, path, true)),
  { ...property("displayName", "displayName", false), process: displayNameOverrideProcessor },
]);
standardTransformersRegistry.setInit(() =>
  [standardTransformers.organizeFieldsTransformer, standardTransformers.sortByTransformer].map((transformation) => ({
    id: transformation.id,
    name: transformation.name,
    transformation,
  })),
);

function toFrames({ target, series }) {
  const timeOf = (samples) => ({ name: "Time", type: "time", values: samples.map(([at]) => at * 1000) });
  const numbersOf = (samples) => ({ name: "Value", type: "number", values: samples.map(([, it]) => Number(it)) });
  if (target.format === "table") {
    const samples = series.map((it) => it.value);
    const names = [...new Set(series.flatMap((it) => Object.keys(it.metric)))].sort();
    const labels = names.map((name) => ({ name, type: "string", values: series.map((it) => it.metric[name]) }));
    return [createDataFrame({ fields: [timeOf(samples), ...labels, numbersOf(samples)] })];
  }
  return series.map(({ metric, value, values = [value] }) => {
    const displayNameFromDS = target.legendFormat.replace(/{{(\w+)}}/g, (_, name) => metric[name] ?? "");
    const field = { ...numbersOf(values), labels: metric, config: { displayNameFromDS } };
    return createDataFrame({ refId: target.refId, fields: [timeOf(values), field] });
  });
}

async function prepare(panel) {
  const data = await lastValueFrom(transformDataFrame(panel.transformations ?? [], panel.results.flatMap(toFrames)));
  const { defaults, overrides } = panel.fieldConfig;
  const base = panel.type === "timeseries" ? DEFAULTS : {};
  const fieldConfig = { defaults: { ...base, ...defaults, custom: { ...base.custom, ...defaults.custom } }, overrides };
  const replaceVariables = (text) => text;
  return applyFieldOverrides({ data, fieldConfig, fieldConfigRegistry: registry, replaceVariables, theme, timeZone: "utc" });
}

/** Returns the text and the color of each cell of a table, or of the last value of each series. */
function describe(panel, frames) {
  const isTable = panel.type === "table";
  const columns = frames.flatMap((frame) =>
    frame.fields.filter((field) => isTable || field.type === "number").map((field) => {
      const cells = (isTable ? field.values : field.values.slice(-1)).map((value) => {
        const shown = field.display(value);
        return { text: formattedValueToString(shown), color: shown.color, hasLink: field.config.links?.length > 0 };
      });
      return [getFieldDisplayName(field, frame, frames), cells];
    }),
  );
  return Object.fromEntries(columns);
}

function draw(panel, frames, width, height) {
  if (frames.length === 0) return "No data";
  if (panel.type === "table") return element(Table, { data: frames[0], width, height });
  if (panel.type === "timeseries") {
    const legend = { showLegend: true, displayMode: "list", placement: "bottom", calcs: [] };
    return element(TimeSeries, { frames, width, height, legend, timeZone: "utc", timeRange: { from, to, raw: { from, to } } });
  }
  const stat = (frame, key) => {
    const field = frame.fields[1];
    const value = { ...field.display(field.values.at(-1)), title: getFieldDisplayName(field, frame, frames) };
    const options = { textMode: frames.length > 1 ? "value_and_name" : "value", colorMode: "value", ...panel.options };
    return element(BigValue, { key, value, theme, height, width: width / frames.length, graphMode: "none", ...options });
  };
  return element("div", { style: { display: "flex" } }, frames.map(stat));
}

async function main() {
  const values = {};
  const boxes = [];
  for (const [key, panel] of window.input.panels.entries()) {
    const [width, height] = [panel.gridPos.w * COLUMN, panel.gridPos.h * ROW];
    const frames = panel.type === "row" ? null : await prepare(panel);
    if (frames) values[panel.title] = describe(panel, frames);
    const style = { width, height, overflow: "hidden", outline: "1px solid #ddd", background: "white" };
    const content = frames && draw(panel, frames, width - 8, height - ROW);
    boxes.push(element("section", { key, style }, element("b", null, panel.title), content));
  }
  const grid = element("div", { style: { display: "flex", flexWrap: "wrap", width: 24 * COLUMN } }, boxes);
  const page = element(ThemeContext.Provider, { value: theme }, element(GlobalStyles), grid);
  flushSync(() => createRoot(document.querySelector("main")).render(page));
  document.querySelector("pre").textContent = encodeURIComponent(JSON.stringify(values));
}

main();
