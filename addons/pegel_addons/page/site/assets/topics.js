// Topics: how large and how busy they are, and one of them closely.
import { html, useState } from "./view.js";
import { rateOf, useCluster } from "./live.js";
import { AlterSetting, Change, CreateTopic, GrowTopic } from "./changes.js";
import { Produce } from "./produce.js";
import { Records } from "./records.js";
import { Cut, Lag, Name, Problem, Settings, Table, Unchecked, useAnswer } from "./parts.js";
import { badness, compare } from "./replicas.js";
import { bytes, compact, number, t } from "./words.js";

export function Topics({ about: [name], asked, access }) {
  return name ? html`<${Topic} key=${name} name=${name} asked=${asked} access=${access} />` : html`<${All} access=${access} />`;
}

// What is summed over the partitions of a topic. Unknown where nothing is known of any of them.
const sum = (held, value) => held.map(value).filter((n) => n >= 0).reduce((all, n) => Math.max(0, all) + n, -1);
const COLUMNS = {
  records: (held) => sum(held, (p) => (p.start < 0 ? -1 : p.committed - p.start)),
  size: (held) => sum(held, (p) => p.size),
  rate: (held) => sum(held, (p) => rateOf(p)),
  partitions: (held) => held.length,
};

const TOPICS_MAX = 500;
const PARTITIONS_MAX = 1000;

// A sum that lacks a partition, or has only its last known value, is a lower bound.
function total(held, column, format) {
  const found = COLUMNS[column](held);
  return found >= 0 && held.some((p) => p.leader < 0 || p.start < 0) ? t("atLeast", { n: format(found) }) : format(found);
}

const link = (name) => `#/topics/${encodeURIComponent(name)}`;

function All({ access }) {
  const cluster = useCluster();
  const [text, setText] = useState("");
  const [internal, setInternal] = useState(false);
  const [order, setOrder] = useState("topic");
  const topics = [...cluster.topics].filter(([name]) => (internal || !cluster.internal.has(name)) && name.toLowerCase().includes(text.toLowerCase()))
    .map(([name, partitions]) => [name, [...partitions.values()]]);
  const most = COLUMNS[order] ?? (() => 0);
  const rows = topics.sort(([a, x], [b, y]) => most(y) - most(x) || compare(a, b)).slice(0, TOPICS_MAX).map(([name, held]) => {
    const bad = held.filter((p) => badness(p)).length;
    return [
      html`<a href=${link(name)}>${name}</a>`,
      bad ? html`<span class="warn">▼ ${t("map.bad", { n: bad })}</span>` : html`<span class="good">● ${t("fine")}</span>`,
      total(held, "records", number), total(held, "size", bytes), `${compact(COLUMNS.rate(held))}/s`,
      number(held.length), number(held[0]?.replicas.length),
    ];
  });
  return html`
    <h1>${t("nav.topics")}</h1>
    <form class="tools" role="search" onSubmit=${(event) => event.preventDefault()}>
      <input type="search" aria-label=${t("topics.find")} placeholder=${t("topics.find")} value=${text} onInput=${(event) => setText(event.target.value)} />
      <label>${t("sort")} <select value=${order} onChange=${(event) => setOrder(event.target.value)}>
        ${["topic", ...Object.keys(COLUMNS)].map((name) => html`<option value=${name}>${t(`column.${name}`)}</option>`)}
      </select></label>
      <label><input type="checkbox" checked=${internal} onChange=${(event) => setInternal(event.target.checked)} /> ${t("internal")}</label>
    </form>
    <${Table} label=${t("nav.topics")} right=${[2, 3, 4, 5, 6]} empty=${t(!cluster.id ? "connection.connecting" : text ? "nothing.found" : "topics.none")} rows=${rows}
      head=${["topic", "state", "records", "size", "rate", "partitions", "replicas"].map((key) => t(`column.${key}`))} />
    <${Cut} shown=${rows.length} all=${topics.length} />
    ${rows.length > 0 && html`<p class="quiet">${t("topics.counted")}</p>`}
    ${access === "change" && html`<${CreateTopic} />`}`;
}

function Topic({ name, asked, access }) {
  const cluster = useCluster();
  const [edits, setEdits] = useState(0); // of the log, by this page
  const onEdit = () => setEdits((n) => n + 1);
  const partitions = cluster.topics.get(name);
  if (!partitions) return html`<h1>${name}</h1><p>${t(cluster.id ? "topic.none" : "connection.connecting")}</p>`;
  const held = [...partitions.values()];
  return html`
    <p><a href="#/topics">← ${t("nav.topics")}</a></p>
    <${Name} text=${name} />
    <${Records} key=${JSON.stringify(asked)} topic=${name} asked=${asked} partitions=${held} access=${access} edits=${edits} />
    ${access === "change" && html`<${Produce} topic=${name} partitions=${held} onDone=${onEdit} />`}
    <details><summary>${t("partitions", { n: held.length })}</summary>
      <${Table} label=${t("column.partitions")} right=${[4, 5, 6]}
        head=${["partition", "leader", "replicas", "isr", "first", "end", "size"].map((key) => t(`column.${key}`))}
        rows=${held.slice(0, PARTITIONS_MAX).map((p) => [p.number, p.leader < 0 ? html`<strong class="bad">${t("no.leader")}</strong>` : p.leader, p.replicas.join(", "), html`<span class=${badness(p) ? "warn" : ""}>${p.isr.map((id) => (p.asyncReplicas.includes(id) ? `${id} (${t("replica.async")})` : id)).join(", ")}</span>`, number(p.start), number(p.committed), bytes(p.size)])} />
      <${Cut} shown=${PARTITIONS_MAX} all=${held.length} />
      ${access === "change" && html`<${GrowTopic} topic=${name} partitions=${held.length} />`}
    </details>
    ${access !== "look" && html`<${Readers} name=${name} />`}
    <details><summary>${t("topic.settings")}</summary>
      <${Settings} what="settings" about=${{ topic: name }}>${access === "change" && ((settings, again) => html`
        <${AlterSetting} what="alter_topic" about=${{ topic: name }} settings=${settings} onDone=${again} />`)}<//></details>
    ${access === "change" && html`<details><summary>${t("topic.remove")}</summary>
      <${Change} what="empty_topic" about=${{ topic: name }} onDone=${onEdit} />
      <${Change} what="delete_topic" about=${{ topic: name }} onDone=${() => { location.hash = "#/topics"; }} />
    </details>`}`;
}

// The groups that read it.
function Readers({ name }) {
  const [found, error] = useAnswer("groups", { topic: name }, 5);
  return html`<details open><summary>${t("topic.groups")}</summary>
    <${Problem} text=${error} />
    <${Unchecked} gaps=${found?.unchecked} />
    ${found && html`<${Table} label=${t("topic.groups")} right=${[2]} empty=${t(found.unchecked?.length ? "groups.noneKnown" : "topic.groups.none")}
      head=${["group", "state", "lag"].map((key) => t(`column.${key}`))}
      rows=${found.groups.map((g) => [html`<a href=${`#/groups/${encodeURIComponent(g.group)}`}>${g.group}</a>`, g.state, html`<${Lag} group=${g} />`])} />`}
  </details>`;
}
