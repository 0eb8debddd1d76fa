// The gauges: one partition in a row, its replicas side by side, and the water level across them.
import { html, useEffect, useRef, useState } from "./view.js";
import { cluster, rateOf } from "./live.js";
import { ask } from "./ask.js";
import { sentence as newsSentence } from "./news.js";
import { Advice, Unchecked } from "./parts.js";
import { replicaState, roleWord } from "./replicas.js";
import { height, staff } from "./scale.js";
import { clockTime, compact, has, number, sentence, t } from "./words.js";

const percent = (share) => `${(share * 100).toFixed(2)}%`;

function Tank({ p, broker, shown }) {
  const state = replicaState(p, broker);
  if (state === "none") return html`<div class="tank none"><span class="unseen">${t("replica.none")}</span></div>`;
  const end = p.ends[p.replicas.indexOf(broker.id)] ?? -1;
  const behind = p.end - end;
  const top = height(shown, end);
  const safe = Math.min(top, height(shown, p.committed));
  const role = t(roleWord(p, broker, state));
  const label = t("gauge", { name: p.name, broker: broker.id, state: role, end: number(end) });
  return html`
    <div class=${`tank ${state}`} role="img" aria-label=${label}>
      <div class="marks" style=${{ backgroundPositionY: percent(-shown.base / shown.span) }}></div>
      <div class="water" style=${{ height: percent(Math.max(top, end > 0 ? 0.03 : 0)) }}>
        ${top > safe + 0.004 && html`<div class="unsafe" style=${{ height: percent((top - safe) / top) }}></div>`}
      </div>
      <span class="role">${state === "leader" && html`<b aria-hidden="true">⚑ </b>`}${role}</span>
      <span class="end">${number(end)}</span>
      ${end >= 0 && behind > 0 && state !== "leader" && html`<span class="lacks">${t("replica.lacks", { n: compact(behind) })}</span>`}
    </div>`;
}

// Who leads, unless that broker is of no help now.
function Leader({ p, brokers }) {
  const state = replicaState(p, brokers.find((b) => b.id === p.leader) ?? { id: p.leader, answers: true });
  if (p.leader < 0 && !brokers[0]?.isUnknown) return html`<strong class="bad">${t("no.leader")}</strong>`;
  if (state === "leader") return t("leader.epoch", p);
  return html`<strong class="warn">${p.leader >= 0 && t("broker", { id: p.leader })} ${t(state === "none" ? "broker.unknown" : `broker.${state}`)}</strong>`;
}

/** ``brokers`` are the columns; others that hold a replica are not shown. */
export function Gauge({ p, brokers, isNews, isOpen, onWhy }) {
  const kept = useRef(null);
  const place = useRef(null);
  // Open from the beginning: somebody has followed a link to it.
  useEffect(() => { if (isOpen) place.current.scrollIntoView({ block: "center" }); }, []);
  const [own, setOwn] = useState(false);
  const open = onWhy ? isOpen : own; // where the address says so, it is not kept here
  const rate = rateOf(p);
  const shown = kept.current = staff(kept.current, p.end, rate);
  const line = height(shown, p.committed);
  return html`
    <article ref=${place} class=${`gauge ${p.leader < 0 ? "offline" : ""} ${isNews ? "fresh" : ""}`} id=${`p-${p.name}`}>
      <header>
        <h3 title=${p.name}><span class="topic">${p.topic}</span> <span class="number">${p.number}</span></h3>
        <p><${Leader} p=${p} brokers=${brokers} /></p>
        <p class="rate">${t("perSecond", { n: compact(rate) })}</p>
        <button class="link" aria-expanded=${open} onClick=${() => (onWhy ? onWhy(open ? "" : p.name) : setOwn(!own))}>${open ? t("why.close") : t("why")}</button>
      </header>
      <div class="basin" style=${{ "--columns": brokers.length }}>
        ${brokers.map((b) => html`<${Tank} key=${b.id} p=${p} broker=${b} shown=${shown} />`)}
        ${p.committed >= 0 && html`
          <div class=${`level ${line > 0.5 ? "high" : ""}`} style=${{ bottom: percent(line) }} title=${t("safe.title")}>
            <span>${t("safe")} ${number(p.committed)}</span>
          </div>`}
      </div>
      ${open && html`<${Why} p=${p} />`}
    </article>`;
}

function Why({ p }) {
  const [told, setTold] = useState(null);
  // Anew with each leader and each change of who is in sync.
  useEffect(() => {
    let current = true;
    ask("explain", { topic: p.topic, partition: p.number })
      .then((found) => current && setTold(found), (error) => current && setTold({ error: error.message }));
    return () => { current = false; };
  }, [p.topic, p.number, p.epoch, p.isr.join(), p.asyncReplicas.join()]);
  if (!told) return html`<div class="why"><p class="quiet">${t("why.asking")}</p></div>`;
  if (told.error) return html`<div class="why"><p class="bad">${told.error}</p></div>`;
  const names = new Set([p.topic]);
  const english = { why: `${sentence(told.why, names)}.`, next: [...told.outlook, ...told.rebuilds.flatMap((one) => one.lines)].map((line) => sentence(line, names)) };
  // Another language builds its sentences from the facts, and offers the server's details below them.
  const isTranslated = has("explain.why");
  const election = told.events.findLast((e) => e.kind === "partition changed" && e.leader !== e.old_leader);
  const facts = { ...told, name: p.name, epoch: p.epoch, undecided: cluster.undecided, election: election && newsSentence(election) };
  const { why, next } = isTranslated ? { why: t("explain.why", facts), next: t("explain.next", facts) } : english;
  const lines = (all) => html`<ul>${all.map((line) => html`<li><${Advice} text=${line} /></li>`)}</ul>`;
  return html`
    <div class="why">
      <p class="reason">${why}</p>
      <h4>${t("why.next")}</h4>
      ${lines(next)}
      ${isTranslated && html`<details><summary>${t("explain.details")}</summary><div lang="en">${lines([english.why, ...english.next])}</div></details>`}
      <${Unchecked} gaps=${told.unchecked} />
      ${told.events.length > 0 && html`
        <h4>${t("why.timeline")}</h4>
        <ol>${told.events.map((e) => html`<li><time>${clockTime(e.at_ms, { fine: true })}</time> ${isTranslated ? newsSentence(e) : e.text}</li>`)}</ol>`}
    </div>`;
}
