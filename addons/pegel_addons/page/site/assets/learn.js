// Learn by breaking: nodes with buttons, a load that goes on, and what a failure did to it.
import { html, useEffect, useRef, useState } from "./view.js";
import { ask, order } from "./ask.js";
import { Chart } from "./chart.js";
import { Gauge } from "./gauges.js";
import { cluster as known, useCluster } from "./live.js";
import { Problem } from "./parts.js";
import { number, t } from "./words.js";

// A node that is not among the brokers is a dedicated controller.
const nameOf = (id) => t(!known.brokers.length || known.brokers.some((b) => b.id === id) ? "broker" : "controller", { id });

const EVERY_MS = 500;
const KEPT_MS = 120_000;
// The page knows by then whether a failure took the controllers' majority.
const DECIDED_MS = 5_000;
const STEPS = ["leader", "acks", "split"];

/** What the workshop tells, again and again, with the curve put together. */
function useWorkshop() {
  const [found, setFound] = useState(null);
  const points = useRef([]);
  useEffect(() => {
    let current = true;
    let timer;
    const get = async () => {
      try {
        const since = points.current.at(-1)?.[0] ?? 0;
        const told = await ask("workshop", { since });
        points.current = [...points.current.filter(([at]) => at < since && at > Date.now() - KEPT_MS), ...told.load.points];
        if (current) setFound({ ...told, points: points.current });
      } catch { /* the page says that the connection is lost */ }
      if (current) timer = setTimeout(get, EVERY_MS);
    };
    get();
    return () => { current = false; clearTimeout(timer); };
  }, []);
  return found;
}

export function Learn({ about: [chosen] }) {
  const cluster = useCluster();
  const shop = useWorkshop();
  const [error, setError] = useState("");
  const [busy, setBusy] = useState({}); // what waits for an answer; the rest goes on
  const [count, setCount] = useState(null);
  const step = STEPS.includes(chosen) ? chosen : STEPS[0];
  const give = async (what, about) => {
    const name = about.node ?? what;
    setError("");
    setCount(null);
    setBusy((all) => ({ ...all, [name]: true }));
    try {
      const told = await order(what, about);
      if (what === "count") setCount(told);
    } catch (failure) {
      setError(failure.message);
    }
    setBusy((all) => ({ ...all, [name]: false }));
  };
  if (!shop) return html`<h1>${t("nav.learn")}</h1><p>${t("connection.connecting")}</p>`;
  const p = cluster.topics.get(shop.topic)?.get(0);
  const now = Date.now() + cluster.clockAhead;
  return html`
    <h1 class="unseen">${t("nav.learn")}</h1>
    <div class="learn">
      <${Tour} step=${step} />
      <div class="main">
        <section class="card nodes" aria-label=${t("learn.nodes")}>
          ${Object.entries(shop.nodes).map(([id, state]) => html`
            <${Node} key=${id} id=${Number(id)} state=${state} leads=${p?.leader === Number(id)} canCut=${shop.can_cut} busy=${busy[id]} give=${give} />`)}
        </section>
        ${p && html`<${Gauge} p=${p} brokers=${cluster.brokers} />`}
        <section class="card load">
          <${LoadSwitch} load=${shop.load} busy=${busy.load} give=${give} />
          <${Chart} points=${shop.points} marks=${marksOf(shop.story)} now=${now} />
        </section>
        <${Problem} text=${error} />
        <${Story} shop=${shop} p=${p} count=${count?.situation === shop.situation ? count : null} busy=${busy.count} give=${give} undecided=${cluster.undecided} now=${now} />
      </div>
    </div>`;
}

function Tour({ step }) {
  const at = STEPS.indexOf(step);
  return html`
    <nav class="tour card" aria-label=${t("tour")}>
      <ol>${STEPS.map((name, n) => html`<li><a href=${`#/learn/${name}`} aria-current=${name === step ? "step" : undefined}>${n + 1}. ${t(`tour.${name}`)}</a></li>`)}</ol>
      <div class="lesson">${t(`tour.${step}.text`).map((line) => html`<p>${line}</p>`)}
        <h2>${t("tour.try")}</h2>
        <ol class="todo">${t(`tour.${step}.try`).map((line) => html`<li>${line}</li>`)}</ol>
        ${at + 1 < STEPS.length && html`<a class="button" href=${`#/learn/${STEPS[at + 1]}`}>${t("tour.next")} →</a>`}
      </div>
    </nav>`;
}

function Node({ id, state, leads, canCut, busy, give }) {
  const acts = { running: ["kill", "pause", ...(canCut ? ["cut"] : [])], paused: ["resume", "kill"], cut: ["join", "kill"], dead: ["start"] }[state];
  return html`
    <div class=${`node ${state}`}>
      <h2>${nameOf(id)} ${leads && html`<span class="flag">⚑ ${t("replica.leader")}</span>`}</h2>
      <p class="state">${t(`node.${state}`)}</p>
      <p class="acts">${acts.map((act) => html`<button class="button small" disabled=${busy} title=${t(`act.${act}.about`)} onClick=${() => give("order", { act, node: id })}>${t(`act.${act}`)}</button>`)}</p>
    </div>`;
}

function LoadSwitch({ load, busy, give }) {
  const [acks, setAcks] = useState(load.acks);
  const change = (event) => {
    setAcks(event.target.value);
    if (load.on) give("load", { on: true, acks: event.target.value });
  };
  return html`
    <div class="tools">
      <button class="button" aria-pressed=${load.on} disabled=${busy} onClick=${() => give("load", { on: !load.on, acks })}>${load.on ? `■ ${t("load.stop")}` : `▶ ${t("load.start")}`}</button>
      <label>${t("load.acks")} <select value=${acks} onChange=${change}>
        ${["all", "1", "0"].map((value) => html`<option value=${value}>${t(`load.acks.${value}`)}</option>`)}
      </select></label>
      <span class="quiet">${t("learn.curve")}</span>
    </div>`;
}

const marksOf = (story) => (story?.steps ?? []).map((s) => [story.at_ms + s.ms, t(`story.${s.what}.short`)]);

/** Why the story does not go on, or "". */
function pause({ story, load }, p, undecided, now) {
  if (!story || !load.on || story.steps.some((s) => s.what === "elected")) return "";
  if (undecided) return "story.alone";
  return p?.leader === story.node || now < story.at_ms + DECIDED_MS ? "story.silent" : "story.waiting";
}

function Story({ shop, p, count, busy, give, undecided, now }) {
  const { story, load } = shop;
  if (!story && !p) return null;
  const why = pause(shop, p, undecided, now);
  // Without acknowledgements nobody knows more than what was sent.
  const result = count?.acknowledged ? `${count.lost ? "count.lost" : "count.none"}${load.acks === "0" ? ".sent" : ""}` : "count.nothing";
  return html`
    <section class="card story" aria-live="polite">
      ${story && html`
        <h2>${t(`story.${story.act}`, { name: nameOf(story.node) })}</h2>
        <ol>${story.steps.map((s) => html`<li class=${s.what}><b>${s.ms ? `+${number(s.ms)} ms` : "0"}</b><span>${t(`story.${s.what}`, s)}</span></li>`)}</ol>
        ${why && html`<p class="quiet">${t(why)}</p>`}`}
      ${p && html`<p><button class="button" disabled=${busy} onClick=${() => give("count", {})}>${t("count")}</button>
        ${count && html` <strong role="status" class=${count.lost ? "bad" : count.acknowledged ? "good" : "quiet"}>${t(result, { lost: number(count.lost), acknowledged: number(count.acknowledged) })}</strong>`}</p>`}
    </section>`;
}
