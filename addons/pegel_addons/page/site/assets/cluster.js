// The cluster: is it well, what to do, who decides, what moves, how full the disks are.
import { html, useState } from "./view.js";
import { useCluster } from "./live.js";
import { Problems } from "./verdict.js";
import { AlterSetting } from "./changes.js";
import { Cut, Problem, Settings, Table, Unchecked, useAnswer } from "./parts.js";
import { bytes, clockTime, number, t } from "./words.js";

const LOOK = { healthy: "good", unknown: "warn", degraded: "warn", unavailable: "bad" };

export function Cluster({ access }) {
  const { verdict, connection, brokers } = useCluster();
  const [found, problem] = useAnswer("cluster", {}, 5);
  return html`
    <h1>${t("nav.cluster")}</h1>
    ${verdict && connection !== "lost" && html`
      <section class=${`card health ${LOOK[verdict.health]}`}>
        <h2>${t(`health.${verdict.health}`)}</h2>
        <${Problems} incidents=${verdict.incidents} />
      </section>`}
    <${Problem} text=${problem} />
    ${found && html`<${Quorum} quorum=${found.quorum} /><${Moves} moves=${found.moves} /><${Disks} disks=${found.disks} />`}
    ${access !== "look" && html`<${Locks} /><${Users} /><${Rights} /><${Quotas} />
      <h2>${t("brokers.settings")}</h2>
      ${brokers.map((b) => html`<${Broker} key=${b.id} id=${b.id} access=${access} />`)}`}`;
}

function Broker({ id, access }) {
  const [open, setOpen] = useState(false); // a broker is asked only when somebody wants to know
  return html`<details onToggle=${(event) => setOpen(event.target.open)}><summary>${t("broker", { id })}</summary>
    ${open && html`<${Settings} what="broker_settings" about=${{ broker: id }}>${access === "change" && ((settings, again) => html`
      <${AlterSetting} what="alter_broker" about=${{ broker: id }} settings=${settings} onDone=${again} />`)}<//>`}
  </details>`;
}

function Quotas() {
  const [found, error] = useAnswer("quotas", {});
  const name = (whose) => (whose === "" ? t("quotas.others") : whose ?? "");
  return html`<h2>${t("quotas")}</h2>
    ${error ? html`<p class="quiet">${error}</p>` : found && html`<${Table} label=${t("quotas")} empty=${t("quotas.none")}
      head=${["user", "client", "address", "limits"].map((key) => t(`column.${key}`))}
      rows=${found.quotas.map((q) => [name(q.user), name(q.client_id), name(q.address), Object.entries(q.limits).map(([key, value]) => `${key}=${number(value)}`).join(", ")])} />`}`;
}

function role(controller, quorum) {
  if (controller.node_id === quorum.leader_id) return html`<strong>⚑ ${t("quorum.leads", { epoch: quorum.leader_epoch })}</strong>`;
  if (quorum.silent.includes(controller.node_id)) return html`<strong class="bad">${t("quorum.silent", { time: clockTime(controller.last_fetch_ms), least: controller.last_caught_up_ms < 0 })}</strong>`;
  return t("quorum.votes");
}

function Quorum({ quorum }) {
  if (!quorum || quorum.error) return html`<h2>${t("quorum")}</h2><p class="quiet">${quorum?.error ?? t("cluster.untold")}</p>`;
  return html`
    <h2>${t("quorum")}</h2>
    <p class="quiet">${t("quorum.about", { n: quorum.voters.length, lost: Math.floor((quorum.voters.length - 1) / 2) })}</p>
    <${Table} label=${t("quorum")} right=${[2]} head=${["controller", "role", "log"].map((key) => t(`column.${key}`))}
      rows=${quorum.voters.map((v) => [html`${v.node_id} <span class="quiet whole">${v.address ?? ""}</span>`, role(v, quorum), number(v.log_end_offset)])} />`;
}

function Moves({ moves }) {
  if (moves?.error) return html`<h2>${t("moves")}</h2><${Unchecked} gaps=${[{ what: "reassignments", why: moves.error }]} />`;
  if (!moves) return null;
  return html`<h2>${t("moves")}</h2>
    <${Table} label=${t("moves")} empty=${t("moves.none")} head=${["partition", "to", "from"].map((key) => t(`column.${key}`))}
      rows=${moves.slice(0, 200).map((m) => [m.partition, m.adding.join(", "), m.removing.join(", ")])} />`;
}

function Disks({ disks }) {
  if (disks?.error) return html`<h2>${t("disks")}</h2><${Unchecked} gaps=${[{ what: "disks", why: disks.error }]} />`;
  if (!disks) return null;
  return html`<h2>${t("disks")}</h2>
    <${Table} label=${t("disks")} right=${[2, 3]} head=${["broker", "full", "free", "held", "path"].map((key) => t(`column.${key}`))}
      rows=${disks.map((d) => [d.broker,
        d.error ? html`<strong class="bad">${d.error}</strong>` : d.total > 0 && html`<meter min="0" max="1" low=".7" high=".9" optimum="0" value=${1 - d.free / d.total}>${Math.round(100 - (100 * d.free) / d.total)} %</meter>`,
        d.total > 0 ? `${bytes(d.free)} / ${bytes(d.total)}` : "–", bytes(d.held), d.path])} />`;
}

const who = ({ name, session }) => name || t("locks.session", { id: session });

function Locks() {
  const [found, error] = useAnswer("locks", {}, 5);
  return html`<h2>${t("locks")}</h2>
    ${error ? html`<p class="quiet">${error}</p>` : found && html`<${Table} label=${t("locks")} empty=${t("locks.none")} right=${[3]}
      head=${["lock", "owner", "since", "token", "waiting"].map((key) => t(`column.${key}`))}
      rows=${found.locks.map((l) => [l.election ? t("locks.election", { name: l.name }) : l.name, who(l.owner), clockTime(l.owner.since_ms), l.owner.token,
        [...l.waiting.map(who), ...(l.more ? [t("locks.more", { n: l.more })] : [])].join(", ")])} />
      <${Cut} shown=${found.locks.length} all=${found.count} />`}`;
}

function Rights() {
  const [found, error] = useAnswer("rights", {});
  return html`<h2>${t("rights")}</h2>
    ${error ? html`<p class="quiet">${error}</p>` : found && html`<${Table} label=${t("rights")} empty=${t(found.rules ? "rights.none" : "rights.off")}
      head=${[t("column.rule")]} rows=${(found.rules ?? []).map((rule) => [rule])} />`}`;
}

function Users() {
  const [found, error] = useAnswer("users", {});
  return html`<h2>${t("users")}</h2>
    ${error ? html`<p class="quiet">${error}</p>` : found && html`<${Table} label=${t("users")} empty=${t("users.none")}
      head=${["user", "ways"].map((key) => t(`column.${key}`))} rows=${found.users.map((u) => [u.name, u.ways.join(", ")])} />`}`;
}
