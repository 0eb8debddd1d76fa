// The picture: brokers as columns, partitions as gauges across them, what happened beside it.
import { html, useState } from "./view.js";
import { partitions, rateOf, useCluster } from "./live.js";
import { Gauge } from "./gauges.js";
import { ReplicaMap } from "./map.js";
import { News } from "./news.js";
import { ORDERS, badness, isMeant } from "./replicas.js";
import { Verdict } from "./verdict.js";
import { compact, t } from "./words.js";

const GAUGES_AT_ONCE = 12;
const GAUGES_BELOW_MAP = 4;
const MAP_FROM = 25;
const COLUMNS_MAX = 6;
const FRESH_MS = 20_000;

function Broker({ b, isController, leads, undecided }) {
  const state = b.isUnknown ? "unknown" : b.fenced ? "gone" : b.answers ? "live" : "silent";
  return html`
    <div class=${`broker ${state}`}>
      <h2>${t("broker", b)}</h2>
      <p><span class=${`state ${state}`}>${t(`broker.${state}`)}</span> ${state === "live" && !undecided && html`<span>${t("broker.leads", { n: leads })}</span>`}</p>
      <p class="address">${b.host}:${b.port}${b.rack && ` · ${b.rack}`}</p>
      ${isController && state === "live" && html`<p><span class="badge" title=${t("broker.controller.title")}>${t("broker.controller")}</span></p>`}
    </div>`;
}

function Summary({ all, cluster }) {
  const rate = all.reduce((sum, p) => sum + rateOf(p), 0);
  const live = new Set(cluster.brokers.filter((b) => b.answers && !b.fenced).map((b) => b.id));
  const behind = all.filter((p) => badness(p) > 0 || !p.replicas.every((id) => live.has(id))).length;
  return html`
    <section class="summary">
      <div class="words" aria-live="polite"><${Verdict} cluster=${cluster} /></div>
      <dl>
        <div><dt>${t("sum.records")}</dt><dd>${compact(rate)}</dd></div>
        <div><dt>${t("sum.partitions")}</dt><dd>${compact(all.length)}</dd></div>
        <div class=${behind ? "warn" : ""}><dt>${t("sum.behind")}</dt><dd>${compact(behind)}</dd></div>
      </dl>
    </section>`;
}

// With more brokers than columns each gauge shows those that hold the partition.
function columnsFor(p, brokers) {
  return brokers.length <= COLUMNS_MAX ? brokers : brokers.filter((b) => p.replicas.includes(b.id));
}

export function Picture({ asked }) {
  const cluster = useCluster();
  const [text, setText] = useState("");
  const [order, setOrder] = useState("worst");
  const [internal, setInternal] = useState(false);
  const [more, setMore] = useState(0);
  const { news } = cluster;
  // What was heard before the connection was lost may be wrong by now.
  const brokers = cluster.connection === "lost" ? cluster.brokers.map((b) => ({ ...b, isUnknown: true })) : cluster.brokers;
  const all = partitions();
  const wanted = internal ? all : all.filter((p) => !cluster.internal.has(p.topic));
  const found = text ? wanted.filter((p) => isMeant(p, text)) : wanted;
  const isLarge = wanted.length >= MAP_FROM;
  const why = (name) => { location.hash = name ? `#/picture?${new URLSearchParams({ why: name })}` : "#/picture"; };
  // Who follows a link to one partition sees it first, wherever it was before.
  const [linked] = useState(asked.why);
  const sorted = [...found].sort((a, b) => (b.name === linked) - (a.name === linked) || ORDERS[order](a, b));
  const shown = sorted.slice(0, (isLarge && !text ? GAUGES_BELOW_MAP : GAUGES_AT_ONCE) + GAUGES_AT_ONCE * more);
  // So does who comes back to it, or changes the address.
  if (asked.why && !shown.some((p) => p.name === asked.why)) shown.unshift(...all.filter((p) => p.name === asked.why));
  const now = Date.now() + cluster.clockAhead;
  const fresh = new Set(news.filter((n) => n.leader !== n.old_leader && now - n.at_ms < FRESH_MS).flatMap((n) => n.partitions));
  const choose = (name) => { setText(name); setMore(0); };
  const leads = (id) => wanted.filter((p) => p.leader === id).length;
  const controller = cluster.verdict?.active_controller ?? cluster.controller;
  const aligned = brokers.length <= COLUMNS_MAX;
  return html`
    <div class="picture">
      <div class="main">
        <${Summary} all=${wanted} cluster=${cluster} />
        <form class="tools" role="search" onSubmit=${(event) => event.preventDefault()}>
          <input type="search" aria-label=${t("find")} placeholder=${t("find")} value=${text}
            onInput=${(event) => { setText(event.target.value); setMore(0); }} />
          <label>${t("sort")} <select value=${order} onChange=${(event) => setOrder(event.target.value)}>
            ${Object.keys(ORDERS).map((name) => html`<option value=${name}>${t(`sort.${name}`)}</option>`)}
          </select></label>
          <label><input type="checkbox" checked=${internal} onChange=${(event) => setInternal(event.target.checked)} /> ${t("internal")}</label>
        </form>
        <div class=${`brokers ${aligned ? "aligned" : ""}`} style=${{ "--columns": Math.min(brokers.length, 8) }}>
          ${brokers.map((b) => html`<${Broker} key=${b.id} b=${b} undecided=${cluster.undecided} isController=${!cluster.undecided && b.id === controller} leads=${leads(b.id)} />`)}
        </div>
        ${isLarge && html`<${ReplicaMap} found=${[...found].sort(ORDERS.name)} brokers=${brokers} chosen=${text} onChoose=${choose} />`}
        <div class="gauges">
          ${shown.map((p) => html`<${Gauge} key=${p.name} p=${p} brokers=${columnsFor(p, brokers)} isNews=${fresh.has(p.name)} isOpen=${asked.why === p.name} onWhy=${why} />`)}
        </div>
        ${shown.length < found.length && html`<button class="more" onClick=${() => setMore(more + 1)}>${t("more", { n: found.length - shown.length })}</button>`}
        ${found.length === 0 && cluster.id && (text
          ? html`<p class="empty">${t("nothing.found")}</p>`
          : html`<div class="empty"><p>${t("sum.empty")}</p><pre>pegel topics create orders
seq 1000 | pegel produce orders</pre></div>`)}
      </div>
      <${News} onChoose=${choose} />
    </div>`;
}
