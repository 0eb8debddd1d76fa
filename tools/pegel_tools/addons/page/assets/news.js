// What happened, in words: put together here where there are words for it, else the server's.
import { html } from "./view.js";
import { cluster } from "./live.js";
import { clockTime, has, t } from "./words.js";

const ORDINARY = new Set(["broker unfenced", "broker registered", "config changed", "topic created"]);

/** One item of ``event_summaries.py`` as a sentence. */
export function sentence(item) {
  const cause = has(`cause.${item.reason}`) ? t(`cause.${item.reason}`) : item.cause;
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
  if (!told.length) told.push(t("news.changed"));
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

export function News({ onChoose }) {
  const items = cluster.news.filter((item) => !isRoutineOfInternalTopic(item)).slice(-60).reverse();
  return html`
    <section class="news" aria-labelledby="news">
      <h2 id="news">${t("news")}</h2>
      ${items.length === 0 && html`<p class="quiet">${t(cluster.history ? "news.none" : "news.unknown")}</p>`}
      <ol role="log" aria-live="polite" tabindex="0">
        ${items.map((item) => {
          const [kind, sign] = weight(item);
          return html`<li key=${item.sequence} class=${kind}>
            <time datetime=${new Date(Math.max(0, item.at_ms)).toISOString()}>${clockTime(item.at_ms)}</time>
            <span class="sign" aria-hidden="true">${sign}</span>
            ${item.partitions.length
              ? html`<button class="plain" onClick=${() => onChoose(item.partitions[0])}>${sentence(item)}</button>`
              : html`<span>${sentence(item)}</span>`}
          </li>`;
        })}
      </ol>
    </section>`;
}
