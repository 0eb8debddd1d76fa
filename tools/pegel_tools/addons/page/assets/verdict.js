// Who can write what right now, and what is wrong: the worst first, with its cause and what to do.
import { html } from "./view.js";
import { clockTime, has, t } from "./words.js";

const LINES_AT_ONCE = 5;
const LOOK = { healthy: "good", unknown: "warn", degraded: "warn", unavailable: "bad" };
const SIGNS = { healthy: "●", unknown: "○", degraded: "▼", unavailable: "✕" };

// The server's words are English; a language with words of its own puts them together from ``about``.
const said = (prefix, one) => (has(`${prefix}.${one.kind}`) ? t(`${prefix}.${one.kind}`, one.about) : one.text);
// A command is the same in every language.
const advice = (p) => (/^pegel /.test(p.command) || !has(`next.${p.kind}`) ? p.command : t(`next.${p.kind}`, p.about));

export function Problems({ problems }) {
  // Of a problem in a healthy cluster, such as a group that stands still, the sign is no good news.
  const weight = (p) => (p.kind === "unchecked" ? "unknown" : p.health === "healthy" ? "degraded" : p.health);
  return html`<ul class="problems">${problems.map((p) => html`
    <li><span class=${`sign ${LOOK[weight(p)]}`} aria-hidden="true">${SIGNS[weight(p)]}</span>
      <div><p>${said("problem", p)}</p>${p.kind !== "unchecked" && html`<code>${advice(p)}</code>`}</div></li>`)}</ul>`;
}

export function Verdict({ cluster }) {
  const { verdict, connection } = cluster;
  if (connection === "lost") return html`<p class="headline quiet">${t("verdict.unknown", { time: clockTime(cluster.lostAt) })}</p>`;
  if (cluster.trouble) return html`<p class="headline quiet">${t("verdict.unread")}</p>`;
  if (!verdict) return html`<p class="headline quiet">${t("connection.connecting")}</p>`;
  const shown = verdict.problems.slice(0, LINES_AT_ONCE);
  const more = verdict.problems.length - shown.length;
  return html`
    <p class=${`headline ${LOOK[verdict.headline.health]}`}>${said("headline", verdict.headline)}</p>
    <${Problems} problems=${shown} />
    ${more > 0 && html`<a href="#/cluster">${t("verdict.more", { n: more })}</a>`}`;
}
