// What happened, in words: put together here where there are words for it, else the server's.
import { html } from "./view.js";
import { cluster } from "./live.js";
import { clockTime, has, t } from "./words.js";

// Changes for one reason that follow each other within this time have one cause.
const TOGETHER_MS = 5_000;
const ORDINARY = new Set(["broker unfenced", "broker registered", "config changed", "topic created"]);

/** One item of ``event_summaries.py`` as a sentence; ``isEffect`` leaves out the cause. */
export function sentence(item, isEffect = false) {
  const cause = isEffect ? "" : has(`cause.${item.reason}`) ? t(`cause.${item.reason}`) : item.cause;
  const why = [cause, item.detail].filter(Boolean).join(": ");
  const because = why ? t("news.because", { why }) : "";
  if (item.kind !== "partition changed") {
    const key = `kind.${item.kind}`;
    return has(key) ? t(key, { ...item, cause: because }) : item.text;
  }
  const told = [];
  if (item.leader < 0) told.push(t("news.nobody"));
  else if (item.old_leader < 0) told.push(t("news.leadsAgain", { leader: item.leader }));
  else if (item.leader !== item.old_leader) {
    told.push(t("news.leads", { leader: item.leader, old: item.old_leader }));
  }
  if (item.left.length) told.push(t("news.left", { list: item.left.join(", ") }));
  if (item.joined.length) told.push(t("news.joined", { list: item.joined.join(", ") }));
  if (!told.length) told.push(item.replicas.length ? t("news.replicas", { list: item.replicas.join(", ") }) : t("news.changed"));
  const who = item.count === 1
    ? item.partitions[0]
    : t("news.several", { n: item.count, names: item.partitions.slice(0, 2).join(", ") });
  return `${who}: ${told.join(", ")}${because}`;
}

/** How much it matters: a colour, and a sign for who does not see it. */
function weight(item) {
  if (item.kind === "partition changed" && item.leader < 0) return ["bad", "✕"];
  if (item.kind === "broker fenced" || item.kind === "replica failed") return ["bad", "✕"];
  if (item.kind === "partition changed" && item.leader !== item.old_leader) return ["new", "⚑"];
  if (item.left.length) return ["warn", "▼"];
  return ["", ORDINARY.has(item.kind) ? "·" : "•"];
}

/** Internal topics matter only when they fail, or when a partition has a leader again. */
function isRoutineOfInternalTopic(item) {
  if (!cluster.internal.has(item.topic)) return false;
  if (item.kind === "partition changed") return item.leader >= 0 && item.old_leader >= 0;
  return ORDINARY.has(item.kind);
}

/** The newest cause first, each followed by its effects: [item, whether it is an effect]. */
function byCause(items) {
  const groups = [];
  const latest = new Map(); // by reason
  for (const item of items) {
    const group = latest.get(item.reason);
    if (item.kind === "partition changed" && group && item.at_ms - group.at(-1).at_ms <= TOGETHER_MS) group.push(item);
    else {
      groups.push([item]);
      if (item.kind !== "partition changed") latest.clear();
      if (item.reason) latest.set(item.reason, groups.at(-1));
    }
  }
  return groups.reverse().flatMap((group) => group.map((item, at) => [item, at > 0]));
}

export function News({ onChoose }) {
  const items = byCause(cluster.news.filter((item) => !isRoutineOfInternalTopic(item)).slice(-60));
  return html`
    <section class="news" aria-labelledby="news">
      <h2 id="news">${t("news")}</h2>
      ${items.length === 0 && html`<p class="quiet">${t(cluster.history ? "news.none" : "news.unknown")}</p>`}
      <ol role="log" aria-live="polite" tabindex="0">
        ${items.map(([item, isEffect]) => {
          const [kind, sign] = weight(item);
          return html`<li key=${item.sequence} class=${isEffect ? `${kind} effect` : kind}>
            <time datetime=${new Date(Math.max(0, item.at_ms)).toISOString()}>${clockTime(item.at_ms)}</time>
            <span class="sign" aria-hidden="true">${sign}</span>
            ${item.partitions.length
              ? html`<button class="plain" onClick=${() => onChoose(item.partitions[0])}>${sentence(item, isEffect)}</button>`
              : html`<span>${sentence(item)}</span>`}
          </li>`;
        })}
      </ol>
    </section>`;
}
