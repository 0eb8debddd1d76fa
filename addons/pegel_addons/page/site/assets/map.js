// Every replica of the cluster as a square, so that thousands of partitions fit on a screen.
import { html, useLayoutEffect, useRef, useState } from "./view.js";
import { rateOf } from "./live.js";
import { badness, replicaState } from "./replicas.js";
import { compact, t } from "./words.js";

const SIZES = [[600, 11], [1500, 8], [6000, 6]]; // squares of one broker, and how large they are

function sizeFor(count) {
  return SIZES.find(([most]) => count <= most)?.[1] ?? 4;
}

// Shape tells as much as colour: a leader fills its square, who follows leaves a rim, who is behind
// is half full, and who is gone is an outline.
function draw(context, x, y, size, state, colours, bad) {
  const inner = size - 1.5;
  context.fillStyle = context.strokeStyle = colours[state];
  if (state === "leader") context.fillRect(x, y, inner, inner);
  else if (state === "follower") context.fillRect(x, y, inner, inner);
  else if (state === "behind") {
    context.fillRect(x, y + inner / 2, inner, inner / 2);
    context.strokeRect(x + 0.5, y + 0.5, inner - 1, inner - 1);
  } else context.strokeRect(x + 0.5, y + 0.5, inner - 1, inner - 1);
  if (bad === 3) {
    context.strokeStyle = colours.offline;
    context.beginPath();
    context.moveTo(x, y); context.lineTo(x + inner, y + inner);
    context.moveTo(x + inner, y); context.lineTo(x, y + inner);
    context.stroke();
  }
}

function Squares({ broker, held, size, chosen, onChoose }) {
  const canvas = useRef(null);
  const [width, setWidth] = useState(0);
  const columns = Math.max(1, Math.floor(width / size));
  const rows = Math.ceil(held.length / columns);
  useLayoutEffect(() => {
    const seen = new ResizeObserver(([entry]) => setWidth(Math.floor(entry.contentRect.width)));
    seen.observe(canvas.current.parentElement);
    return () => seen.disconnect();
  }, []);
  useLayoutEffect(() => {
    if (!width) return;
    const style = getComputedStyle(canvas.current);
    const colours = Object.fromEntries(["leader", "follower", "behind", "gone", "offline", "chosen"]
      .map((name) => [name, style.getPropertyValue(`--square-${name}`)]));
    colours.silent = colours.unknown = colours.gone;
    const ratio = window.devicePixelRatio || 1;
    canvas.current.width = width * ratio;
    canvas.current.height = rows * size * ratio;
    const context = canvas.current.getContext("2d");
    context.scale(ratio, ratio);
    held.forEach((p, at) => {
      const x = (at % columns) * size, y = Math.floor(at / columns) * size;
      draw(context, x, y, size, replicaState(p, broker), colours, badness(p));
      if (p.name === chosen) {
        context.strokeStyle = colours.chosen;
        context.lineWidth = 2;
        context.strokeRect(x, y, size - 1, size - 1);
        context.lineWidth = 1;
      }
    });
  });
  const at = (event) => {
    const box = canvas.current.getBoundingClientRect();
    const column = Math.floor((event.clientX - box.left) / size);
    return held[Math.floor((event.clientY - box.top) / size) * columns + column];
  };
  const states = ["leader", "follower", "behind", "silent", "gone", "unknown"]
    .map((state) => [state, held.filter((p) => replicaState(p, broker) === state).length])
    .filter(([, n]) => n)
    .map(([state, n]) => `${n} ${t(`replica.${state}`)}`);
  return html`<div class="squares"><canvas ref=${canvas} role="img" aria-label=${`${t("broker", broker)}: ${states.join(", ")}`} style=${{ width: "100%", height: `${rows * size}px` }}
    onClick=${(event) => { const p = at(event); if (p) onChoose(p.name); }}
    onMouseMove=${(event) => { canvas.current.title = at(event)?.name ?? ""; }}></canvas></div>`;
}

// Topics of one partition each would be thousands of lines: they share one.
const FEW = 8;
const LINES_AT_ONCE = 20;

/** Lines of the map, the worst first: a topic each, or one for all. */
export function bands(found) {
  const topics = new Map();
  for (const p of found) {
    if (!topics.has(p.topic)) topics.set(p.topic, []);
    topics.get(p.topic).push(p);
  }
  if (found.length < FEW * topics.size) return [{ topics: topics.size, held: found }];
  return [...topics].map(([name, held]) => ({ name, held, worst: Math.max(...held.map(badness)) }))
    .sort((a, b) => b.worst - a.worst);
}

function Band({ band, brokers, size, chosen, onChoose }) {
  const { name, held } = band;
  const bad = held.filter((p) => badness(p) > 0).length;
  const rate = held.reduce((sum, p) => sum + rateOf(p), 0);
  return html`
    <div class="band">
      <header>
        <h3>${name === undefined ? t("topics", { n: band.topics })
          : html`<button class="plain topic" title=${name} onClick=${() => onChoose(`${name}-`)}>${name}</button>`}</h3>
        <p>${t("partitions", { n: held.length })}</p>
        <p>${bad ? html`<strong class="warn">${t("map.bad", { n: bad })}</strong>` : t("perSecond", { n: compact(rate) })}</p>
      </header>
      <div class="basin" style=${{ "--columns": Math.min(brokers.length, 6) }}>
        ${brokers.map((broker) => html`<${Squares} key=${broker.id} broker=${broker} size=${size} chosen=${chosen}
          onChoose=${onChoose} held=${held.filter((p) => p.replicas.includes(broker.id))} />`)}
      </div>
    </div>`;
}

/** ``found`` are the partitions to show, by name. */
export function ReplicaMap({ found, brokers, chosen, onChoose }) {
  const [all, setAll] = useState(false);
  const lines = bands(found);
  const size = sizeFor(found.length);
  const shown = all ? lines : lines.slice(0, LINES_AT_ONCE);
  return html`
    <section class="map" aria-label=${t("map")}>
      ${shown.map((band) => html`<${Band} key=${band.name ?? ""} band=${band} brokers=${brokers} size=${size} chosen=${chosen} onChoose=${onChoose} />`)}
      ${shown.length < lines.length && html`<button class="link" onClick=${() => setAll(true)}>${t("map.more", { n: lines.length - shown.length })}</button>`}
      <p class="legend">
        ${["leader", "follower", "behind", "gone"].map((state) => html`<span><i class=${`square ${state}`}></i>${t(`map.legend.${state}`)}</span>`)}
        <span>${t("map.hint")}</span>
      </p>
    </section>`;
}
