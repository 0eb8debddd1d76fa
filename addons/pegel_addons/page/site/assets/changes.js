// Changes to topics and groups: first what would happen, then the button that does it.
import { html, useState } from "./view.js";
import { order } from "./ask.js";
import { Problem, Table } from "./parts.js";
import { has, t } from "./words.js";

// The server's previews are English; names of settings and topics stay as they are.
function worded(text) {
  if (has(`line.${text}`)) return t(`line.${text}`);
  if (!has("line.default")) return text;
  return text.replace(/^(.*) \(default\)$/, (_, value) => t("line.default", { value })).replace(/^up to (\S+) records?$/, (_, n) => t("line.at most", { n }));
}
const cells = ([name, before, after]) => [worded(name), before ?? "–", name === "topic" ? after ?? "–" : worded(after ?? "–")];

/** ``about`` is what is changed; ``children`` are fields of the form. */
export function Change({ what, about, children, onDone, isUnchanged = false }) {
  const [plan, setPlan] = useState(null);
  const [error, setError] = useState("");
  const [busy, setBusy] = useState(false);
  const key = JSON.stringify([about, isUnchanged]);
  const give = async (execute) => {
    setError("");
    setBusy(true);
    try {
      const told = isUnchanged ? { lines: [] } : await order(what, { ...about, ...(execute && plan.promise), execute });
      setPlan({ ...told, key });
      if (execute) onDone?.();
    } catch (failure) {
      setPlan(null);
      setError(failure.message);
    }
    setBusy(false);
  };
  const shown = plan?.key === key || plan?.executed ? plan : null; // not of what was typed before
  return html`
    <form class="tools change" onInput=${() => setPlan(null)} onSubmit=${(event) => { event.preventDefault(); give(false); }}>
      ${children}<button class="button" disabled=${busy}>${t(`change.${what}`)} …</button>
    </form>
    <${Problem} text=${error} />
    ${shown?.lines.length === 0 && html`<p class="quiet" role="status">${t("change.none")}</p>`}
    ${shown?.lines.length > 0 && html`
      <${Table} label=${t(`change.${what}`)} head=${["what", "before", "after"].map((name) => t(`column.${name}`))}
        rows=${shown.lines.map(cells)} />
      ${shown.executed ? html`<p class="good" role="status">${t("change.done")}</p>`
        : html`<button class="button danger" disabled=${busy} onClick=${() => give(true)}>${t(`change.${what}`)}</button>`}`}`;
}

// ``a=1 b = 2, c=x,y``: a setting ends where the next name with an equals sign begins.
function pairs(text) {
  return text.trim().replace(/\s*=\s*/g, "=").split(/[\s,;]+(?=[\w.]+=)/).filter(Boolean)
    .map((pair) => [pair.split("=")[0], pair.split("=").slice(1).join("=")]);
}

export function CreateTopic() {
  const [wish, setWish] = useState({ topic: "", partitions: "", replicas: "", settings: "" });
  const set = (name) => (event) => setWish({ ...wish, [name]: event.target.value });
  const about = {
    topic: wish.topic, partitions: Number(wish.partitions || -1), replicas: Number(wish.replicas || -1),
    settings: pairs(wish.settings),
  };
  return html`<details><summary>${t("change.create_topic")}</summary>
    <${Change} what="create_topic" about=${about}>
      <input type="text" required aria-label=${t("column.topic")} placeholder=${t("column.topic")} value=${wish.topic} onInput=${set("topic")} />
      <input type="number" min="1" aria-label=${t("column.partitions")} placeholder=${t("column.partitions")} value=${wish.partitions} onInput=${set("partitions")} />
      <input type="number" min="1" aria-label=${t("column.replicas")} placeholder=${t("column.replicas")} value=${wish.replicas} onInput=${set("replicas")} />
      <input type="text" aria-label=${t("topic.settings")} placeholder="retention.ms=86400000" value=${wish.settings} onInput=${set("settings")} />
    <//></details>`;
}

/** Of a topic or a broker: ``about`` names it. */
export function AlterSetting({ what, about, settings, onDone }) {
  const open = settings.filter((s) => !s.read_only);
  const [name, setName] = useState(open[0]?.name ?? "");
  const [typed, setTyped] = useState(null); // null until the field is edited
  const value = typed ?? open.find((s) => s.name === name)?.value ?? "";
  return html`
    <${Change} what=${what} about=${{ ...about, name, value: value === "" ? null : value }} isUnchanged=${typed === null} onDone=${onDone}>
      <select aria-label=${t("column.setting")} value=${name} onChange=${(event) => { setName(event.target.value); setTyped(null); }}>
        ${open.map((s) => html`<option value=${s.name}>${s.name}</option>`)}
      </select>
      <input type="text" aria-label=${t("column.value")} placeholder=${t("change.default")} value=${value} onInput=${(event) => setTyped(event.target.value)} />
    <//>`;
}

export function GrowTopic({ topic, partitions }) {
  const [wish, setWish] = useState(partitions + 1);
  return html`
    <${Change} what="grow_topic" about=${{ topic, partitions: Number(wish) }}>
      <input type="number" min=${partitions + 1} required aria-label=${t("column.partitions")} value=${wish} onInput=${(event) => setWish(event.target.value)} />
    <//>`;
}
