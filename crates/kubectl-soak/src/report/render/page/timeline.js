// Draws the data of `timeline.rs`: lanes of periods above panels of lines. All of them share the time axis, the cursor and the zoom.
(() => {
  const root = document.getElementById("timeline");
  if (!root) return;
  const { start, length, lanes, panels } = JSON.parse(document.getElementById("timeline-data").textContent);
  const AXIS_WIDTH = 68;
  const LANE_HEIGHT = 20;
  const MIN_SPAN = 200;
  const SECOND = 1000;
  const TIME_STEPS = [0.1, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200]
    .concat([1, 2, 7, 14, 28, 91, 364].map((days) => days * 86400))
    .map((seconds) => seconds * SECOND);
  const BYTE_STEPS = Array.from({ length: 50 }, (_, power) => 2 ** power);
  const whole = [start, start + length];
  const charts = [];
  let view = whole;
  let pointed = null;

  const styles = getComputedStyle(root);
  const color = (name) => styles.getPropertyValue(`--${name.replace("-faded", "")}`).trim();
  const round = (value) => String(Number(value.toPrecision(3)));
  const scaled = (value, units) => {
    const [size, name] = units.find(([size]) => Math.abs(value) >= size) ?? units.at(-1);
    return `${round(value / size)} ${name}`.trim();
  };
  const FORMATS = {
    seconds: (value) => scaled(value, [[1, "s"], [1e-3, "ms"]]),
    bytes: (value) => scaled(value, [[2 ** 30, "GiB"], [2 ** 20, "MiB"], [2 ** 10, "KiB"], [1, "B"]]),
    share: (value) => `${round(value * 100)} %`,
    number: (value) => scaled(value, [[1e9, "G"], [1e6, "M"], [1, ""]]),
  };
  const clock = (time, step) => {
    const text = new Date(time).toISOString();
    if (step >= 86400 * SECOND || (step >= 3600 * SECOND && text.includes("T00:00"))) return text.slice(5, 10);
    return text.slice(11, step >= 60 * SECOND ? 16 : step >= SECOND ? 19 : 21);
  };

  const element = (parent, tag, className, text = "") =>
    parent.appendChild(Object.assign(document.createElement(tag), { className, textContent: text }));

  function zoom(from, to) {
    const span = Math.min(Math.max(to - from, MIN_SPAN), length);
    const left = Math.min(Math.max((from + to - span) / 2, whole[0]), whole[1] - span);
    view = [left, left + span];
    root.dataset.view = view.map((time) => Math.round(time - start)).join(" ");
    for (const chart of charts) chart.setScale("x", { min: view[0], max: view[1] });
  }

  function addChart({ height, data, series = [], y, yScale, hasTimes, hooks, onPoint }) {
    const axis = { stroke: () => color("faint"), font: "12px system-ui, sans-serif", ticks: { show: false } };
    const grid = { stroke: () => color("rule"), width: 1 };
    const times = (_, splits, _axis, _space, step) => splits.map((time) => (hasTimes ? clock(time, step) : ""));
    const select = (chart) => {
      const { left, width } = chart.select;
      if (width > 4) zoom(chart.posToVal(left, "x"), chart.posToVal(left + width, "x"));
      chart.setSelect({ width: 0 }, false);
    };
    const point = (chart) => {
      const time = chart.cursor.left >= 0 ? chart.posToVal(chart.cursor.left, "x") : null;
      pointed = time ?? pointed;
      onPoint(time, chart);
    };
    const options = {
      width: root.clientWidth,
      height: height + (hasTimes ? 26 : 8),
      padding: [6, 16, 0, 0],
      legend: { show: false },
      cursor: {
        y: false,
        points: { show: false },
        drag: { x: true, setScale: false },
        sync: { key: "timeline", filters: { pub: (type) => type === "mousemove" || type === "mouseleave" } },
        bind: { dblclick: () => () => zoom(...whole) },
      },
      scales: { x: { time: false, range: () => view }, y: yScale },
      axes: [
        { ...axis, grid, size: hasTimes ? 26 : 8, space: 72, incrs: TIME_STEPS, values: times },
        { ...axis, grid, size: AXIS_WIDTH, space: 22, ...y },
      ],
      series: [{}, ...series],
      hooks: { ...hooks, setSelect: [select], setCursor: [point] },
    };
    charts.push(new uPlot(options, data, root));
  }

  // Failures are drawn last, so that no other mark in the same pixel covers them.
  const depth = (name) => (name.endsWith("-faded") ? 0 : name === "bad" ? 2 : 1);
  const layers = lanes.map(({ marks }) => [0, 1, 2].map((level) => marks.filter((mark) => depth(mark[2]) === level)));

  function drawLanes({ ctx, bbox }) {
    const ratio = uPlot.pxRatio;
    const [row, right] = [bbox.height / lanes.length, bbox.left + bbox.width];
    const x = (time) => bbox.left + ((start + time - view[0]) / (view[1] - view[0])) * bbox.width;
    const colors = new Map();
    ctx.save();
    ctx.font = `600 ${11 * ratio}px system-ui, sans-serif`;
    ctx.textAlign = "left";
    ctx.textBaseline = "middle";
    layers.forEach((layer, lane) => {
      const top = bbox.top + lane * row + 2 * ratio;
      for (const marks of layer) {
        let drawnUntil = -Infinity;
        for (const [from, to, name, text] of marks) {
          const [left, end] = [Math.max(x(from), bbox.left), Math.min(x(to), right)];
          if (end < bbox.left || left > right || end < drawnUntil) continue;
          const width = Math.max(end - left - (end - left > 6 * ratio ? ratio : 0), 2 * ratio);
          drawnUntil = left + width - ratio;
          if (!colors.has(name)) colors.set(name, color(name));
          ctx.globalAlpha = depth(name) === 0 ? 0.4 : 1;
          ctx.fillStyle = colors.get(name);
          ctx.fillRect(left, top, width, row - 4 * ratio);
          const label = text.split(/[:(]/)[0].trim();
          if (width > 30 * ratio && ctx.measureText(label).width < width - 8 * ratio) {
            ctx.globalAlpha = 1;
            ctx.fillStyle = color(depth(name) === 0 ? "ink" : /^c\d/.test(name) ? "on-phase" : "card");
            ctx.fillText(label, left + 4 * ratio, top + row / 2 - 2 * ratio);
          }
        }
      }
    });
    ctx.restore();
  }

  const moment = element(root, "p", "moment");
  addChart({
    height: lanes.length * LANE_HEIGHT + 6,
    data: [whole, [0, 0]],
    series: [{ paths: () => null, points: { show: false } }],
    yScale: { range: [0, lanes.length], dir: -1 },
    y: { grid: { show: false }, splits: lanes.map((_, row) => row + 0.5), values: () => lanes.map(({ name }) => name), space: 1 },
    hasTimes: true,
    hooks: { draw: [drawLanes] },
    onPoint: (time, chart) => {
      if (time === null) return moment.replaceChildren("Point at a moment. Drag to zoom in, and double-click to zoom out. Times are UTC.");
      const slack = (4 * (view[1] - view[0]) * uPlot.pxRatio) / chart.bbox.width;
      const distance = ([from, to]) => Math.max(start + from - time, time - start - to, 0);
      const nearest = ({ marks }) => marks.filter((mark) => distance(mark) <= slack).sort((a, b) => depth(b[2]) - depth(a[2]) || distance(a) - distance(b))[0];
      const labels = lanes.map(nearest).filter(Boolean).map((mark) => mark[3]);
      moment.replaceChildren([new Date(time).toISOString().slice(0, 19).replace("T", " "), ...labels].join(" · "));
    },
  });

  panels.forEach(({ title, unit, style, lines }, index) => {
    // The legend of many lines wraps. Its numbers have a fixed width, so that the charts don't move under the pointer.
    const isMany = lines.length > 2;
    const caption = element(root, "p", isMany ? "panel many" : "panel", title);
    const readouts = lines.map((line) => {
      const readout = element(caption, "span", "value");
      element(readout, "i", "key line").style.borderColor = `var(--${line.color})`;
      return { ...line, readout, label: element(readout, "span", "") };
    });
    const format = FORMATS[unit];
    const valueAt = ({ points }, time) => {
      const step = points.length > 1 ? (points.at(-1)[0] - points[0][0]) / (points.length - 1) : 0;
      const distance = ([at]) => Math.abs(start + at - time);
      const [nearest] = points.filter((point) => distance(point) <= step).sort((a, b) => distance(a) - distance(b));
      return nearest?.[1] ?? null;
    };
    const isLog = style === "log";
    const table = ({ points }) => [points.map(([at]) => start + at), points.map(([, value]) => (isLog && value <= 0 ? null : value))];
    const fromZero = (_, min, max) => [Math.min(min ?? 0, 0), max > 0 ? max * 1.08 : unit === "share" ? 0.01 : 1];
    const decades = (_, min, max) => [10 ** Math.floor(Math.log10(min ?? 1e-3)), 10 ** (Math.floor(Math.log10(max ?? 1e-3)) + 1)];
    const isDecade = (value) => Math.abs(Math.log10(value) - Math.round(Math.log10(value))) < 1e-9;
    addChart({
      height: isLog || lines.length > 1 ? 104 : 76,
      data: uPlot.join(lines.map(table)),
      series: lines.map((line) => ({
        stroke: () => color(line.color),
        fill: style === "area" ? () => `${color(line.color)}66` : undefined,
        width: style === "area" ? 1 : 1.75,
        points: { show: false },
      })),
      yScale: isLog ? { distr: 3, range: decades } : { range: fromZero },
      y: {
        ...(unit === "bytes" && { incrs: BYTE_STEPS }),
        ...(isLog && { filter: (_, splits) => splits, grid: { stroke: () => color("rule"), width: 1, filter: (_, splits) => splits.map((value) => (isDecade(value) ? value : null)) } }),
        values: (_, splits) => splits.map((value) => (isLog && !isDecade(value) ? "" : format(value))),
      },
      hasTimes: index === panels.length - 1,
      onPoint: (time) => {
        for (const line of readouts) {
          const value = time === null ? null : valueAt(line, time);
          line.readout.hidden = value === null && !isMany && (time !== null || !line.name);
          line.label.textContent = `${line.name} `;
          element(line.label, "span", "number", value === null ? "" : format(value));
        }
      },
    });
  });

  const span = () => view[1] - view[0];
  const middle = () => (pointed > view[0] && pointed < view[1] ? pointed : view[0] + span() / 2);
  const ACTIONS = {
    in: () => zoom(middle() - span() / 4, middle() + span() / 4),
    out: () => zoom(view[0] - span() / 2, view[1] + span() / 2),
    earlier: () => zoom(view[0] - span() / 2, view[1] - span() / 2),
    later: () => zoom(view[0] + span() / 2, view[1] + span() / 2),
    all: () => zoom(...whole),
    period: ({ from, to }) => {
      zoom(from - (to - from) / 4, Number(to) + (to - from) / 4);
      root.parentElement.scrollIntoView();
    },
  };
  for (const button of document.querySelectorAll("button[data-action]")) {
    button.hidden = false;
    button.addEventListener("click", () => ACTIONS[button.dataset.action](button.dataset));
  }
  addEventListener("resize", () => {
    for (const chart of charts) chart.setSize({ width: root.clientWidth, height: chart.height });
  });
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
    for (const chart of charts) chart.redraw(true, true);
  });
  zoom(...whole);
})();
