// Who can write what right now, and what is wrong: the worst first, with its cause and what to do.
import { html } from "./view.js";
import { useCluster } from "./live.js";
import { Advice } from "./parts.js";
import { clockTime, has, sentence, t } from "./words.js";

const LINES_AT_ONCE = 5;
const LOOK = { healthy: "good", unknown: "warn", degraded: "warn", unavailable: "bad" };
const SIGNS = { healthy: "●", unknown: "○", degraded: "▼", unavailable: "✕" };

// The server's words are English; a language with words of its own puts them together from ``about``.
const said = (prefix, one) => (has(`${prefix}.${one.kind}`) ? t(`${prefix}.${one.kind}`, one.about) : one.text);
// A command is the same in every language.
const advice = (p) => (/^pegel /.test(p.command) || !has(`next.${p.kind}`) ? p.command : t(`next.${p.kind}`, p.about));

// The steps that have a command, by what it is for.
const purpose = (step) => t(step.kind === "rebuilt" ? "remedy.remove" : "remedy.rebuild");

function Remedy({ label, text }) {
  return html`<p class="remedy">${label && `${label} `}<${Advice} text=${text} /></p>`;
}

/** The causes, then their effects, then the remedies: see ``incidents.py``. */
function Incident({ incident: { health, causes, effects } }) {
  const { topics } = useCluster();
  const isUnchecked = causes[0].kind === "unchecked";
  // Of a problem in a healthy cluster, such as a group that stands still, the sign is no good news.
  const weight = isUnchecked ? "unknown" : health === "healthy" ? "degraded" : health;
  const lines = (found) => found.length > 0 && html`<ul class="effects">${found.map((p) => html`
    <li class=${p.health === "unavailable" ? "bad" : ""}>${sentence(said("problem", p), topics)}</li>`)}</ul>`;
  return html`
    <li><span class=${`sign ${LOOK[weight]}`} aria-hidden="true">${SIGNS[weight]}</span>
      <div>
        ${causes.map((cause) => html`<p class=${effects.length || cause.outlook.length ? "cause" : ""}>${sentence(said("problem", cause), topics)}</p>${lines(cause.outlook)}`)}
        ${causes.length > 1 && html`<p class="cause">${t("verdict.effects")}</p>`}
        ${lines(effects)}
        ${!isUnchecked && causes.map((cause) => html`
          <${Remedy} label=${(effects.length > 0 || cause.outlook.length > 0) && t(causes.length > 1 ? "remedy.for" : "remedy", cause.about)} text=${advice(cause)} />
          ${cause.outlook.filter((step) => step.command).map((step) => html`<${Remedy} label=${purpose(step)} text=${step.command} />`)}`)}
      </div></li>`;
}

export function Problems({ incidents }) {
  return html`<ul class="problems">${incidents.map((incident) => html`<${Incident} incident=${incident} />`)}</ul>`;
}

export function Verdict({ cluster }) {
  const { verdict, connection } = cluster;
  if (connection === "lost") return html`<p class="headline quiet">${t("verdict.unknown", { time: clockTime(cluster.lostAt) })}</p>`;
  if (cluster.trouble) return html`<p class="headline quiet">${t("verdict.unread")}</p>`;
  if (!verdict) return html`<p class="headline quiet">${t("connection.connecting")}</p>`;
  const shown = verdict.incidents.slice(0, LINES_AT_ONCE);
  const more = verdict.incidents.length - shown.length;
  return html`
    <p class=${`headline ${LOOK[verdict.headline.health]}`}>${sentence(said("headline", verdict.headline), cluster.topics)}</p>
    <${Problems} incidents=${shown} />
    ${more > 0 && html`<a href="#/cluster">${t("verdict.more", { n: more })}</a>`}`;
}
