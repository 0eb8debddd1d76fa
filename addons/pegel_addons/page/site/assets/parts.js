// Small parts that several views have.
import { html, useEffect, useState } from "./view.js";
import { ask } from "./ask.js";
import { bytes, number, t } from "./words.js";

const ASK_AGAIN_S = 3; // where nobody answered

/** What the server answers, asked again every ``seconds``: [answer, error, ask now]. */
export function useAnswer(what, about, seconds = 0) {
  const [found, setFound] = useState([null, ""]);
  const [asked, askNow] = useState(0);
  const key = JSON.stringify([what, about]);
  useEffect(() => {
    let timer;
    let current = true;
    const get = async () => {
      let pause = seconds;
      try {
        const answer = await ask(what, about);
        if (current) setFound([answer, ""]);
      } catch (error) {
        if (current) setFound(([last]) => [error.isGone ? null : last, error.message]);
        if (error.isSilence) pause ||= ASK_AGAIN_S;
      }
      if (current && pause) timer = setTimeout(again, pause * 1000);
    };
    // In the background nobody reads it.
    const again = () => { if (document.hidden) timer = setTimeout(again, 1000); else get(); };
    get();
    return () => { current = false; clearTimeout(timer); };
  }, [key, asked]);
  return [...found, () => askNow((n) => n + 1)];
}

/** The heading of a view; names may have 249 characters. */
export function Name({ text }) {
  return html`<h1 class=${text.length > 50 ? "long" : ""}>${text}</h1>`;
}

// A command ends with its advice, or where the sentence around it goes on.
const COMMAND = /`([^`]+)`|((?:\bpegel |kill -CONT |journalctl )(?:'[^']*'|(?! and, |, | \(|[`()（），；]).)+)/;

/** Words with commands in them, which stay on one line so that they can be read and copied. */
export function Advice({ text }) {
  return text.split(COMMAND).map((part, at) => (at % 3 && part ? html`<code class="command">${part}</code>` : part));
}

export function Problem({ text }) {
  return text ? html`<p class="problem" role="alert">${text}</p>` : null;
}

/** What the server could not look at, as ``unchecked.py`` tells it. */
export function Unchecked({ gaps = [] }) {
  return gaps.map((gap) => html`<p class="warn unchecked" role="status">${t("unchecked", gap)}</p>`);
}

/** A lag, marked as a lower bound if some of its partitions are unknown. */
export function Lag({ group }) {
  const text = group.lag_is_partial && group.lag !== null ? t("atLeast", { n: number(group.lag) }) : number(group.lag);
  return html`<span class=${group.lag || group.lag_is_partial ? "warn" : ""}>${text}</span>`;
}

/** Says so if a table has only the first of its rows. */
export function Cut({ shown, all }) {
  return all > shown && html`<p class="quiet">${t("cut", { shown: number(shown), all: number(all) })}</p>`;
}

// A narrow column breaks names after their dots.
const dotted = (name) => name.split(/(?<=\.)/).flatMap((part) => [part, html`<wbr />`]);

/** Configs of a topic or a broker; ``children`` makes a form that changes them. */
export function Settings({ what, about, children }) {
  const [found, error, again] = useAnswer(what, about);
  return html`
    <${Problem} text=${error} />
    ${found && html`<${Table} label=${t("topic.settings")} head=${["setting", "value", "about"].map((key) => t(`column.${key}`))}
      rows=${found.settings.map((s) => [s.own ? html`<strong>${dotted(s.name)}</strong>` : html`<span>${dotted(s.name)}</span>`, s.value ?? (s.secret ? "•••" : "–"), html`<span class="quiet">${s.about}</span>`])} />
      ${children && children(found.settings, again)}`}`;
}

/** A table that scrolls by itself where the screen is narrow; ``right`` are columns of numbers. */
export function Table({ head, rows, right = [], label, empty }) {
  if (!rows.length && empty) return html`<p class="quiet">${empty}</p>`;
  const kind = (at) => (right.includes(at) ? "right" : "");
  return html`
    <div class="table" tabindex="0" role="region" aria-label=${label}>
      <table>
        <thead><tr>${head.map((name, at) => html`<th scope="col" class=${kind(at)}>${name}</th>`)}</tr></thead>
        <tbody>${rows.map((row) => html`<tr>${row.map((cell, at) => html`<td class=${kind(at)}>${cell}</td>`)}</tr>`)}</tbody>
      </table>
    </div>`;
}

/** JSON on lines of its own; every number and text in it stays as it was written. */
export function indented(json) {
  let depth = 0;
  const line = (by) => { depth += by; return `\n${"  ".repeat(depth)}`; };
  return json.replace(/"(?:[^"\\]|\\.)*"|\s+|([{[])\s*([}\]])|[{[\]},:]/g, (part, open, close) => {
    if (part[0] === '"') return part;
    if (open) return open + close;
    if (part === "{" || part === "[") return part + line(1);
    if (part === "}" || part === "]") return line(-1) + part;
    if (part === ",") return part + line(0);
    return part === ":" ? ": " : "";
  });
}

/** A key, value or header, as ``contents.py`` tells it. */
export function Content({ content, full }) {
  if (content === null) return html`<em class="quiet">null</em>`;
  const text = full && content.kind === "json" ? indented(content.text) : content.text;
  const told = [
    content.schema !== undefined && t("record.schema", { id: content.schema, name: content.name }),
    full && content.remark,
    content.cut && t("record.cut", { size: bytes(content.size) }),
  ].filter(Boolean);
  return html`<span class=${`content ${content.kind}`}>${text}</span>${told.length > 0 && html` <small class="quiet">${told.join(", ")}</small>`}`;
}
