// The subjects of the schema registry, and what changed between their versions.
import { html, useState } from "./view.js";
import { Name, Problem, Table, useAnswer } from "./parts.js";
import { t } from "./words.js";

const MARKS = { same: " ", added: "+", removed: "−" };

const link = (subject, asked) => `#/schemas/${encodeURIComponent(subject)}${asked ? `?${new URLSearchParams(asked)}` : ""}`;

export function Schemas({ about: [name], asked, access }) {
  if (access === "look") return html`<h1>${t("nav.schemas")}</h1><p class="quiet">${t("records.notHere")}</p>`;
  return name ? html`<${Subject} key=${name} name=${name} asked=${asked} />` : html`<${All} />`;
}

function All() {
  const [text, setText] = useState("");
  const [found, error] = useAnswer("subjects", { text }, 10);
  return html`
    <h1>${t("nav.schemas")}</h1>
    <${Problem} text=${error} />
    <form class="tools" role="search" onSubmit=${(event) => event.preventDefault()}>
      <input type="search" aria-label=${t("schemas.find")} placeholder=${t("schemas.find")} value=${text} onInput=${(event) => setText(event.target.value)} />
    </form>
    ${found && html`<${Table} label=${t("nav.schemas")} empty=${t(text ? "schemas.notFound" : "schemas.none")}
      head=${[t("schemas.subject"), t("column.topic")]}
      rows=${found.subjects.map((s) => [html`<a href=${link(s.subject)}>${s.subject}</a>`,
        s.topic === null ? "–" : html`<a href=${`#/topics/${encodeURIComponent(s.topic)}`}>${s.topic}</a>`])} />`}
    ${found?.more && html`<p class="quiet">${t("schemas.more")}</p>`}`;
}

function Subject({ name, asked }) {
  const [found, error] = useAnswer("subject", { subject: name, version: asked.version, base: asked.base }, 10);
  return html`
    <p><a href="#/schemas">← ${t("nav.schemas")}</a></p>
    <${Name} text=${name} />
    <${Problem} text=${error} />
    ${found && html`<${Version} name=${name} found=${found} />`}`;
}

function Version({ name, found }) {
  const { version, base, versions, lines, references } = found;
  const count = (change) => lines.filter(([its]) => its === change).length;
  const choose = (asked) => (event) => { location.hash = link(name, asked(event.target.value)); };
  const options = (numbers) => [...numbers].reverse().map((n) => html`<option value=${n}>${n}</option>`);
  return html`
    <p class="lead">${[found.type, t("schemas.id", { id: found.id }), found.level && t("schemas.level", { level: found.level })].filter(Boolean).join(" · ")}</p>
    <form class="tools">
      <label>${t("schemas.version")} <select value=${version} onChange=${choose((n) => ({ version: n }))}>${options(versions)}</select></label>
      ${versions.length > 1 && html`<label>${t("schemas.base")} <select value=${base} onChange=${choose((n) => ({ version, base: n }))}>
        <option value=${version}>–</option>${options(versions.filter((n) => n !== version))}
      </select></label>`}
      ${base !== version && html`<span role="status">${t("schemas.changes", { added: count("added"), removed: count("removed") })}</span>`}
    </form>
    <pre class="card diff" tabindex="0" role="region" aria-label=${t("schemas.text")}>${lines.map(([change, text]) => html`<${Line} change=${change}>${text}<//>`)}</pre>
    ${found.cut && html`<p class="warn">${t("schemas.cut")}</p>`}
    ${references.length > 0 && html`
      <h2>${t("schemas.references")}</h2>
      <pre class="card diff">${references.map(([change, known, subject, n]) => html`
        <${Line} change=${change}>${known} → <a href=${link(subject, { version: n })}>${t("schemas.reference", { subject, version: n })}</a><//>`)}</pre>`}`;
}

// The mark is drawn by the style sheet, so that it is not copied with the text.
function Line({ change, children }) {
  const tag = { added: "ins", removed: "del" }[change] ?? "span";
  return html`<${tag} data-mark=${MARKS[change]}>${children}<//>`;
}
