// Records of a topic: page by page, by place, time, key or text; and as they come.
import { html, useEffect, useState } from "./view.js";
import { link } from "./ask.js";
import { isSearch, useListing } from "./listing.js";
import { Content, Problem } from "./parts.js";
import { clockTime, number, t } from "./words.js";

const NOTHING = { at: "newest", partition: "", value: "", key: "", text: "", field: "" };

/** The address that shows the same: only what differs from a topic that was just opened. */
function address(topic, wish) {
  const asked = Object.entries(wish).filter(([name, value]) => value !== NOTHING[name]);
  return `#/topics/${encodeURIComponent(topic)}${asked.length ? `?${new URLSearchParams(asked)}` : ""}`;
}

/** ``edits`` counts what this page has written to the topic, or deleted from it. */
export function Records({ topic, asked, partitions, access, edits }) {
  const [wish, setWish] = useState({ ...NOTHING, ...asked });
  const { list, busy, error, load, more, follow, stop } = useListing(topic, wish);
  const [follows, setFollows] = useState(false);
  const reads = access !== "look";
  useEffect(() => { if (reads && !follows) load(list.wish); }, [reads, edits]);
  const show = (event) => {
    event.preventDefault();
    setFollows(false);
    const next = address(topic, wish);
    if (next === location.hash) load(wish);
    else location.hash = next; // which shows it
  };
  const toggle = ({ target }) => {
    setFollows(target.checked);
    if (!target.checked) return stop();
    setWish({ ...wish, at: "newest" });
    return follow(wish);
  };

  // The list is compared with the live state of the partitions, so that it never looks current when it is not.
  const starts = new Map(partitions.map((p) => [p.number, p.start]));
  const records = list.records.filter((r) => !(r.offset < starts.get(r.partition)));
  const readable = partitions.filter((p) => p.leader >= 0 && ["", String(p.number)].includes(list.wish.partition) && !list.heldBack.includes(p.number));
  const isOutdated = list.cursor && !follows && readable.some((p) => p.committed > (list.ends[p.number] ?? 0) || list.withoutLeader.includes(p.number));
  const isWhole = list.atEnd && ["newest", "oldest"].includes(list.wish.at) && !list.withoutLeader.length && !list.heldBack.length;
  const scanned = isWhole ? "records.scanned.all" : list.left ? "records.scanned.of" : "records.scanned";

  const set = (name) => (event) => setWish({ ...wish, [name]: event.target.value });
  // What is to say of many is said once.
  const remarks = [...new Set(records.flatMap((r) => [r.key?.remark, r.value?.remark]).filter(Boolean))].slice(0, 3);
  if (!reads) return html`<p class="quiet">${t("records.notHere")}</p>`;
  return html`
    <section class="card" aria-label=${t("records")}>
      <form class="tools" onSubmit=${show}>
        <label>${t("records.at")} <select value=${wish.at} onChange=${set("at")}>
          ${["newest", "oldest", "offset", "time"].map((at) => html`<option value=${at}>${t(`records.${at}`)}</option>`)}
        </select></label>
        ${wish.at === "offset" && html`<input type="number" min="0" required aria-label=${t("records.offset")} value=${wish.value} onInput=${set("value")} />`}
        ${wish.at === "time" && html`<input type="datetime-local" step="1" required aria-label=${t("records.time")} value=${wish.value} onInput=${set("value")} />`}
        <label>${t("column.partition")} <select value=${wish.partition} onChange=${set("partition")}>
          <option value="">${t("all")}</option>${partitions.map((p) => html`<option value=${p.number}>${p.number}</option>`)}
        </select></label>
        <input type="text" placeholder=${t("records.key")} aria-label=${t("records.key")} value=${wish.key} onInput=${set("key")} />
        <input type="search" placeholder=${t("records.text")} aria-label=${t("records.text")} value=${wish.text} onInput=${set("text")} />
        <input type="text" placeholder=${t("records.field")} aria-label=${t("records.field")} pattern=".+=.*" title="customer.id=42" value=${wish.field} onInput=${set("field")} />
        <button class="button" disabled=${busy}>${t("records.show")}</button>
        <label><input type="checkbox" checked=${follows} onChange=${toggle} /> ${t("records.follow")}</label>
      </form>
      <${Problem} text=${error} />
      ${list.withoutLeader.length > 0 && html`<p class="warn" role="status">${t("records.withoutLeader", { partitions: list.withoutLeader.join(", ") })}</p>`}
      ${list.heldBack.length > 0 && html`<p class="quiet" role="status">${t("records.heldBack", { partitions: list.heldBack.join(", ") })}</p>`}
      ${isOutdated && html`<p class="quiet" role="status">${t("records.outdated")} <button class="link" disabled=${busy} onClick=${() => load(list.wish)}>${t("records.reload")}</button></p>`}
      ${remarks.map((text) => html`<p class="quiet">${text}</p>`)}
      ${records.length > 0 && html`<p class="records-head" aria-hidden="true"><span>${t("records.place")}</span><span>${t("records.written")}</span><span>${t("column.key")}</span><span>${t("column.value")}</span></p>`}
      <ol class="records">
        ${records.map((r) => html`<${Record} key=${`${r.partition}:${r.offset}`} topic=${topic} r=${r} isOpen=${asked.offset === `${r.partition}:${r.offset}`} />`)}
      </ol>
      ${!busy && list.atEnd && !records.length && !error && html`<p class="empty">${t("records.none")}</p>`}
      <p class="quiet">
        ${list.cursor && !list.atEnd && !follows && html`<button class="button" disabled=${busy} onClick=${more}>${t("records.more")}</button> `}
        ${isSearch(list.wish) && list.cursor && html`<span role="status">${t(scanned, { n: number(list.scanned), all: number(list.scanned + list.left) })}</span> `}
        ${busy && isSearch(wish) && html`<button class="button" onClick=${stop}>${t("records.stop")}</button>`}
        ${records.length > 0 && html` <button class="link" onClick=${() => saveAll(topic, records)}>${t("records.save")}</button> ${t("records.saved", { n: records.length })} `}
        ${follows && list.skipped > 0 && html`<span class="warn" role="status">${t("records.skipped", { n: number(list.skipped) })}</span>`}
      </p>
    </section>`;
}

// The records as they are shown, one on each line; with "cut" where something is longer than that,
// and with "hex" where bytes that are no text are written in hexadecimal.
function saveAll(topic, records) {
  const text = (content) => content && content.text;
  const isAny = (r, test) => [r.key, r.value, ...r.headers.map(([, value]) => value)].some((content) => content && test(content)) || undefined;
  const lines = records.map((r) => JSON.stringify({
    partition: r.partition, offset: r.offset, timestamp: r.timestamp, key: text(r.key), value: text(r.value),
    headers: r.headers.map(([name, value]) => [name, text(value)]),
    cut: isAny(r, (content) => content.cut), hex: isAny(r, (content) => content.kind === "hex"),
  }));
  const file = URL.createObjectURL(new Blob(lines.map((line) => `${line}\n`)));
  Object.assign(document.createElement("a"), { href: file, download: `${topic}.jsonl` }).click();
  setTimeout(() => URL.revokeObjectURL(file), 1000);
}

// What is too long to be shown is saved as a file.
function Save({ topic, r, part }) {
  if (!r[part]?.cut) return null;
  return html` <a href=${link("content", { topic, partition: r.partition, offset: r.offset, part })} download>${t("record.save")}</a>`;
}

function Record({ topic, r, isOpen }) {
  const [open, setOpen] = useState(isOpen);
  const own = { at: "offset", partition: r.partition, value: r.offset, offset: `${r.partition}:${r.offset}` };
  return html`
    <li class=${open ? "open" : ""}>
      <button class="plain" aria-expanded=${open} onClick=${() => setOpen(!open)}>
        <span class="place"><b>${r.partition}</b>:${number(r.offset)}</span>
        <time>${clockTime(r.timestamp, { fine: true })}</time>
        <span class="key"><${Content} content=${r.key} /></span>
        <span class="value"><${Content} content=${r.value} /></span>
      </button>
      ${open && html`
        <dl>
          <dt>${t("column.key")}</dt><dd><pre><${Content} content=${r.key} full /></pre><${Save} topic=${topic} r=${r} part="key" /></dd>
          <dt>${t("column.value")}</dt><dd><pre><${Content} content=${r.value} full /></pre><${Save} topic=${topic} r=${r} part="value" /></dd>
          ${r.headers.map(([name, value]) => html`<dt>${name}</dt><dd><pre><${Content} content=${value} full /></pre></dd>`)}
          <dt></dt><dd><a href=${address(topic, own)}>${t("record.address")}</a></dd>
        </dl>`}
    </li>`;
}
