// Groups: who reads what, how far behind, and where a group is to go on.
import { html, useState } from "./view.js";
import { order } from "./ask.js";
import { Change } from "./changes.js";
import { Lag, Name, Problem, Table, Unchecked, useAnswer } from "./parts.js";
import { compare } from "./replicas.js";
import { number, span, t } from "./words.js";

export function Groups({ about: [name], access }) {
  if (access === "look") return html`<h1>${t("nav.groups")}</h1><p class="quiet">${t("records.notHere")}</p>`;
  return name ? html`<${Group} key=${name} name=${name} access=${access} />` : html`<${All} />`;
}

function All() {
  const [found, error] = useAnswer("groups", {}, 5);
  const [text, setText] = useState("");
  const [order, setOrder] = useState("group");
  const groups = (found?.groups ?? []).filter((g) => g.group.toLowerCase().includes(text.toLowerCase()))
    .sort((a, b) => (order === "lag" ? (b.lag ?? -1) - (a.lag ?? -1) : 0) || compare(a.group, b.group));
  return html`
    <h1>${t("nav.groups")}</h1>
    <${Problem} text=${error} />
    <${Unchecked} gaps=${found?.unchecked} />
    <form class="tools" role="search" onSubmit=${(event) => event.preventDefault()}>
      <input type="search" aria-label=${t("groups.find")} placeholder=${t("groups.find")} value=${text} onInput=${(event) => setText(event.target.value)} />
      <label>${t("sort")} <select value=${order} onChange=${(event) => setOrder(event.target.value)}>
        ${["group", "lag"].map((name) => html`<option value=${name}>${t(`column.${name}`)}</option>`)}
      </select></label>
    </form>
    ${found && html`<${Table} label=${t("nav.groups")} right=${[3, 4]} empty=${t(found.unchecked?.length ? "groups.noneKnown" : text ? "groups.notFound" : "groups.none")}
      head=${["group", "state", "type", "members", "lag"].map((key) => t(`column.${key}`))}
      rows=${groups.map((g) => [html`<a href=${`#/groups/${encodeURIComponent(g.group)}`}>${g.group}</a>`, g.state, g.type, number(g.members), html`<${Lag} group=${g} />`])} />`}`;
}

function Group({ name, access }) {
  const [found, error, again] = useAnswer("group", { group: name }, 3);
  const partitions = found?.partitions ?? [];
  const behind = partitions.reduce((sum, p) => sum + (p.lag ?? 0), 0);
  // A partition without a leader may have unread records.
  const unknown = partitions.filter((p) => p.lag === null).map((p) => `${p.topic}-${p.partition}`);
  const total = !unknown.length ? number(behind) : behind ? t("atLeast", { n: number(behind) }) : "?";
  // The members of a share group have every partition together.
  const isShare = found?.type === "share";
  return html`
    <p><a href="#/groups">← ${t("nav.groups")}</a></p>
    <${Name} text=${name} />
    <${Problem} text=${error} />
    ${found && html`
      <p class="lead">${found.state} · ${found.type} · ${t("groups.members", { n: found.members.length })} · <strong class=${behind || unknown.length ? "warn" : "good"}>${t(isShare ? "groups.left" : "groups.behind", { n: total })}</strong></p>
      ${unknown.length > 0 && html`<p class="warn" role="status">${t("groups.unknown", { partitions: unknown.join(", ") })}</p>`}
      ${isShare && html`<${Totals} partitions=${partitions} /><${Failures} partitions=${partitions} />`}
      <${Table} label=${t("column.partitions")} right=${isShare ? [1, 2, 3, 4, 5, 6, 7, 8, 9, 10] : [1, 2, 3, 4, 5]}
        head=${["topic", "partition", ...(isShare ? ["left", ...Object.keys(JOBS), "again", "oldestJob", "read", "end"] : ["lag", "age", "read", "end", "member"])].map((key) => t(`column.${key}`))}
        rows=${partitions.map((p) => [html`<a href=${`#/topics/${encodeURIComponent(p.topic)}`}>${p.topic}</a>`, p.partition, html`<span class=${p.lag ? "warn" : ""}>${number(p.lag)}</span>`,
          ...(isShare ? [...Object.keys(JOBS).map((kind) => jobCount(kind, [p])), number(p.redelivered)] : []),
          p.lag && p.seconds !== null ? span(p.seconds) : "", p.committed === null ? "–" : number(p.committed), number(p.end), ...(isShare ? [] : [p.member])])} />
      ${access === "change" && html`<${Reset} name=${name} topics=${[...new Set(partitions.map((p) => p.topic))]} hasMembers=${found.members.length > 0} onDone=${again} />
        <section class="card">${!isShare && html`<${Forget} group=${name} topics=${[...new Set(partitions.map((p) => p.topic))]} onDone=${again} />`}
          <${Change} what="delete_group" about=${{ group: name }} onDone=${() => { location.hash = "#/groups"; }} /></section>`}`}`;
}

// A partition's jobs of each kind; null if its leader does not say.
const JOBS = {
  jobsWaiting: (p) => p.waiting,
  taken: (p) => p.taken,
  retrying: (p) => p.retrying,
  // Jobs that workers have rejected and those that brokers have given up are the same to a reader.
  givenUp: (p) => (p.given_up === null ? null : p.given_up + p.rejected),
};

function jobCount(kind, partitions) {
  const counts = partitions.map(JOBS[kind]);
  const total = counts.includes(null) ? null : counts.reduce((sum, count) => sum + count, 0);
  return html`<span class=${total && ["retrying", "givenUp"].includes(kind) ? "warn" : ""}>${number(total)}</span>`;
}

// A phone shows only the first columns of the table.
function Totals({ partitions }) {
  return html`<dl class="totals">${Object.keys(JOBS).map((kind) => html`<div><dt>${t(`column.${kind}`)}</dt><dd>${jobCount(kind, partitions)}</dd></div>`)}</dl>`;
}

// The latest error of a share group's workers, and where the jobs that were given up are.
function Failures({ partitions }) {
  const [failed] = partitions.filter((p) => p.last_error).sort((a, b) => a.last_error.age - b.last_error.age);
  const letters = partitions.find((p) => p.dead_letter_topic)?.dead_letter_topic;
  return html`
    ${failed && html`<p class="problem">${t("groups.lastError", { job: `${failed.topic}-${failed.partition}@${failed.last_error.offset}`, age: span(failed.last_error.age) })} <code>${failed.last_error.text}</code></p>`}
    ${letters && html`<p class="lead">${t("groups.deadLetters")} <a href=${`#/topics/${encodeURIComponent(letters)}`}>${letters}</a></p>`}`;
}

// The group does not read the topic any more: its offsets there would count as a lag for ever.
function Forget({ group, topics, onDone }) {
  const [chosen, setTopic] = useState("");
  const topic = topics.includes(chosen) ? chosen : topics[0];
  if (!topics.length) return null;
  return html`<${Change} what="forget_topic" about=${{ group, topic }} onDone=${onDone}>
    <select aria-label=${t("column.topic")} value=${topic} onChange=${(event) => setTopic(event.target.value)}>
      ${topics.map((name) => html`<option value=${name}>${name}</option>`)}
    </select><//>`;
}

function Reset({ name, topics, hasMembers, onDone }) {
  const [typed, setWish] = useState({ to: "earliest", topic: "", value: "" });
  const wish = topics.includes(typed.topic) ? typed : { ...typed, topic: "" };
  const [plan, setPlan] = useState(null);
  const [error, setError] = useState("");
  const [busy, setBusy] = useState(false);
  const set = (key) => (event) => { setWish({ ...wish, [key]: event.target.value }); setPlan(null); };
  const ask = async (execute) => {
    setError("");
    setBusy(true);
    try {
      const value = wish.to === "time" ? new Date(wish.value).toISOString() : Number(wish.value);
      const offsets = execute ? plan.offsets.map((o) => [`${o.topic}-${o.partition}`, String(o.after)]) : [];
      setPlan(await order("reset", { group: name, ...wish, value, offsets, execute }));
      if (execute) onDone();
    } catch (failure) {
      setPlan(null);
      setError(failure.message);
    }
    setBusy(false);
  };
  const needs = { offset: "number", shift: "number", time: "datetime-local" }[wish.to];
  return html`
    <section class="card"><h2>${t("reset")}</h2>
      <form class="tools" onSubmit=${(event) => { event.preventDefault(); ask(false); }}>
        <label>${t("reset.to")} <select value=${wish.to} onChange=${set("to")}>
          ${["earliest", "latest", "time", "offset", "shift"].map((to) => html`<option value=${to}>${t(`reset.${to}`)}</option>`)}
        </select></label>
        ${needs && html`<input type=${needs} step="1" required aria-label=${t(`reset.${wish.to}`)} value=${wish.value} onInput=${set("value")} />`}
        <label>${t("column.topic")} <select value=${wish.topic} onChange=${set("topic")}>
          <option value="">${t("all")}</option>${topics.map((topic) => html`<option value=${topic}>${topic}</option>`)}
        </select></label>
        <button class="button" disabled=${busy}>${t("reset.preview")}</button>
      </form>
      ${hasMembers && html`<p class="warn">${t("reset.members")}</p>`}
      <${Problem} text=${error} />
      ${plan && html`
        <${Table} label=${t("reset")} right=${[1, 2, 3, 4]}
          head=${["topic", "partition", "before", "after", "change"].map((key) => t(`column.${key}`))}
          rows=${plan.offsets.map((o) => [o.topic, o.partition, number(o.before), number(o.after), o.before === null ? t("reset.new") : `${o.after > o.before ? "+" : ""}${(o.after - o.before).toLocaleString("en")}`])} />
        ${plan.executed ? html`<p class="good" role="status">${t("reset.done")}</p>`
          : html`<button class="button danger" disabled=${busy} onClick=${() => ask(true)}>${t("reset.execute")}</button>`}`}
    </section>`;
}
