// Acknowledged writes over the last minute, with marks where something happened.
import { html, useEffect, useRef } from "./view.js";
import uPlot from "./vendor/uplot.js";
import { clockTime, t } from "./words.js";

const SHOWN_S = 60;
const HEIGHT = 130;
const PAUSE_MS = 1000; // the load was off for that long at least

// What waited through an outage is acknowledged in one go: that peak may leave the picture.
function highest(counts, most) {
  const usual = counts.filter((n) => n > 0).sort((a, b) => a - b);
  return Math.max(10, Math.min(most * 1.15, 3 * (usual[Math.floor(usual.length / 2)] ?? 0)));
}

/** ``points`` are [when in ms, acknowledged, failed]; ``marks`` are [when in ms, text]. */
export function Chart({ points, marks, now }) {
  const place = useRef(null);
  const plot = useRef(null);
  const shown = useRef({ marks });
  shown.current = { marks };
  useEffect(() => {
    const colour = (name) => getComputedStyle(place.current).getPropertyValue(name);
    const drawMarks = (u) => {
      const { ctx, bbox } = u;
      ctx.save();
      ctx.textAlign = "left";
      ctx.font = `600 ${11 * devicePixelRatio}px system-ui`;
      const right = bbox.left + bbox.width;
      const marks = shown.current.marks.map(([at, text]) => [u.valToPos(at / 1000, "x", true), text])
        .filter(([x]) => x >= bbox.left && x <= right);
      ctx.strokeStyle = ctx.fillStyle = colour("--bad");
      for (const [x] of marks) {
        ctx.beginPath(); ctx.moveTo(x, bbox.top); ctx.lineTo(x, bbox.top + bbox.height); ctx.stroke();
      }
      // Words stand beside all lines that are close together, and above the curve.
      ctx.strokeStyle = colour("--card");
      ctx.lineWidth = 4 * devicePixelRatio;
      const gap = 5 * devicePixelRatio;
      const widest = gap + Math.max(0, ...marks.map(([, text]) => ctx.measureText(text).width));
      marks.forEach(([, text], n) => {
        let [first, last] = [n, n];
        while (last + 1 < marks.length && marks[last + 1][0] - marks[last][0] < widest) last += 1;
        while (first > 0 && marks[first][0] - marks[first - 1][0] < widest) first -= 1;
        const x = marks[last][0] + widest <= right ? marks[last][0] + gap : marks[first][0] - widest;
        const y = bbox.top + (12 + 14 * (n % 4)) * devicePixelRatio;
        ctx.strokeText(text, x, y);
        ctx.fillText(text, x, y);
      });
      ctx.restore();
    };
    const axis = { stroke: () => colour("--quiet"), grid: { stroke: () => colour("--rule") }, ticks: { show: false } };
    plot.current = new uPlot({
      width: place.current.clientWidth, height: HEIGHT, legend: { show: false }, cursor: { show: false },
      scales: { x: { time: false }, y: { range: (u, _least, most) => [0, highest(u.data[1], most)] } },
      axes: [{ ...axis, values: (_u, ticks) => ticks.map((at) => clockTime(at * 1000)), space: 90, size: 26 }, { ...axis, size: 44 }],
      series: [{}, { stroke: () => colour("--water"), fill: () => `color-mix(in srgb, ${colour("--water")} 35%, transparent)`, width: 1.5 }],
      hooks: { draw: [drawMarks] },
    }, [[], []], place.current);
    const sized = new ResizeObserver(([entry]) => plot.current.setSize({ width: Math.floor(entry.contentRect.width), height: HEIGHT }));
    sized.observe(place.current);
    return () => { sized.disconnect(); plot.current.destroy(); };
  }, []);
  useEffect(() => {
    // While the load is off there is nothing to draw, and no line across.
    const drawn = points.flatMap(([at, count], n) => (n && at - points[n - 1][0] > PAUSE_MS ? [[at - 1, null], [at, count * 10]] : [[at, count * 10]]));
    plot.current.setData([drawn.map(([at]) => at / 1000), drawn.map(([, count]) => count)], false);
    plot.current.setScale("x", { min: now / 1000 - SHOWN_S, max: now / 1000 });
  });
  return html`<div class="chart" ref=${place} role="img" aria-label=${t("learn.curve")}></div>`;
}
