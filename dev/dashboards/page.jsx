// Draws panels with Grafana's libraries. Transformations, units, colours and legends are theirs;
// this file stands in for the panel plugins and the grid, which are part of Grafana's server.
import React from "react";
import { flushSync } from "react-dom";
import { createRoot } from "react-dom/client";
import { lastValueFrom } from "rxjs";
import * as Data from "@grafana/data";
import * as UI from "@grafana/ui";
import "uplot/dist/uPlot.min.css";

const ROW_HEIGHT = 38;
const GAP = 8;
const theme = Data.createTheme({ colors: { mode: "dark" } });
const common = { theme, replaceVariables: (text) => text, timeZone: "utc" };
const root = createRoot(document.getElementById("root"));
let drawings = 0;

Data.standardTransformersRegistry.setInit(() =>
  [...new Set(Object.values(Data.standardTransformers))].map((one) => ({ id: one.id, name: one.name, transformation: one })),
);

function fieldOptions(custom) {
  const option = (path, isCustom) => ({
    id: isCustom ? `custom.${path}` : path,
    name: path,
    path,
    isCustom,
    process: (value) => value,
    shouldApply: (field) => field.type !== "time",
  });
  const standard = ["unit", "min", "max", "decimals", "thresholds", "mappings", "color", "noValue"];
  return new Data.FieldConfigOptionsRegistry(() => [
    ...standard.map((path) => option(path, false)),
    ...["cellOptions", "hideFrom", ...Object.keys(custom)].map((path) => option(path, true)),
  ]);
}

async function framesOf({ frames, transformations, fieldConfig }) {
  const data = await lastValueFrom(Data.transformDataFrame(transformations, frames.map(Data.createDataFrame)));
  fieldConfig.defaults.thresholds.steps[0].value = -Infinity;
  const fieldConfigRegistry = fieldOptions(fieldConfig.defaults.custom);
  return Data.applyFieldOverrides({ data, fieldConfig, fieldConfigRegistry, ...common });
}

function reduced({ data, fieldConfig, options }) {
  return Data.getFieldDisplayValues({ data, fieldConfig, reduceOptions: options.reduceOptions, ...common });
}

function Bars({ panel, width, height }) {
  const bars = reduced(panel);
  const max = Math.max(...bars.map((bar) => bar.display.numeric));
  const alignmentFactors = Data.getDisplayValueAlignmentFactors(bars);
  return bars.map((bar) => (
    <div key={bar.display.title} style={{ height: height / bars.length }}>
      <UI.BarGauge
        {...panel.options}
        {...{ theme, width, alignmentFactors }}
        height={height / bars.length - GAP}
        value={bar.display}
        field={{ ...bar.field, max }}
        valueDisplayMode={panel.options.valueMode}
      />
    </div>
  ));
}

function Body({ panel, timeRange, ...size }) {
  const { type, data, options } = panel;
  if (type === "stat") {
    return <UI.BigValue value={reduced(panel)[0].display} {...options} {...size} theme={theme} />;
  }
  if (!data.length) {
    return <div style={{ ...size, display: "grid", placeItems: "center" }}>{panel.fieldConfig.defaults.noValue}</div>;
  }
  if (type === "table") {
    return <UI.Table data={data[0]} {...size} cellHeight={options.cellHeight} initialSortBy={options.sortBy} />;
  }
  if (type === "bargauge") {
    return <Bars panel={panel} {...size} />;
  }
  return <UI.TimeSeries frames={data} {...size} timeRange={timeRange} timeZone="utc" legend={options.legend} options={options} />;
}

function Cell({ panel, timeRange }) {
  const { x, y, w, h } = panel.gridPos;
  const column = (innerWidth - GAP) / 24;
  const padding = ["stat", "table"].includes(panel.type) ? "none" : "md";
  return (
    <div id={`panel-${panel.id}`} style={{ position: "absolute", left: GAP + x * column, top: GAP + y * ROW_HEIGHT }}>
      {panel.type === "row" ? (
        <h5>{panel.title + (panel.collapsed ? " (collapsed at first)" : "")}</h5>
      ) : (
        <UI.PanelChrome title={panel.title} padding={padding} width={w * column - GAP} height={h * ROW_HEIGHT - GAP}>
          {(width, height) => <Body {...{ panel, timeRange, width, height }} />}
        </UI.PanelChrome>
      )}
    </div>
  );
}

// By the name of each line, bar or row: its value at the end of the time range.
function valuesOf(panel) {
  if (panel.type === "table") {
    const fields = panel.data[0]?.fields ?? [];
    const name = (row) => fields.slice(0, -1).map((field) => Data.formattedValueToString(field.display(field.values[row])));
    return fields.at(-1)?.values.map((value, row) => [name(row).join(" ").replace(/\s+/g, " ").trim(), value]) ?? [];
  }
  if (panel.type === "timeseries") {
    return panel.data.map((frame) => [Data.getFieldDisplayName(frame.fields[1], frame), frame.fields[1].values.at(-1)]);
  }
  return panel.data.length ? reduced(panel).map(({ display }) => [panel.type === "stat" ? "" : display.title, display.numeric]) : [];
}

function colourOf(panel) {
  const { getColorByName } = theme.visualization;
  const colour = getColorByName(reduced(panel)[0].display.color);
  return ["green", "orange", "red", "blue"].find((name) => getColorByName(name) === colour) ?? colour;
}

// Times are in Unix milliseconds. Returns what each panel shows.
window.draw = async ({ panels, start, end }) => {
  const ends = { from: Data.dateTime(start), to: Data.dateTime(end) };
  const filled = panels.filter((panel) => panel.type !== "row");
  for (const panel of filled) panel.data = await framesOf(panel);
  flushSync(() =>
    root.render(
      <Data.ThemeContext.Provider value={theme} key={drawings++}>
        <UI.GlobalStyles />
        {panels.map((panel) => <Cell key={panel.id} panel={panel} timeRange={{ ...ends, raw: ends }} />)}
      </Data.ThemeContext.Provider>,
    ),
  );
  // A graph is drawn once its legend has been measured.
  const graphs = filled.filter((panel) => panel.type === "timeseries" && panel.data.length).length;
  for (let frames = 0; frames < 3 || document.querySelectorAll("canvas").length < graphs; frames++) {
    if (frames > 1000) throw new Error("a graph was not drawn");
    await new Promise(requestAnimationFrame);
  }
  return filled.map((panel) => ({
    title: panel.title,
    text: document.getElementById(`panel-${panel.id}`).innerText.replace(panel.title, "").replace(/\s+/g, " ").trim(),
    values: Object.fromEntries(valuesOf(panel).filter(([, value]) => value !== null)),
    colour: panel.type === "stat" ? colourOf(panel) : "",
  }));
};
