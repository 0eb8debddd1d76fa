// Records of a topic: page by page, by place, time, key or text; as they come; and a new one.
import { html, useEffect, useRef, useState } from "./view.js";
import { ask, link, order } from "./ask.js";
import { Content, Problem } from "./parts.js";
import { clockTime, number, t } from "./words.js";

const FOLLOW_MS = 1000;
const KEPT = 500;
const AT_ONCE = 200;

const written = (cursor) => Object.entries(cursor).map((pair) => pair.join(":")).join(",");

const NOTHING = { at: "newest", partition: "", value: "", key: "", text: "", field: "" };
const isSearch = (wish) => Boolean(wish.key || wish.text || wish.field);

/** The address that shows the same: only what differs from a topic that was just opened. */
function address(topic, wish) {
  const asked = Object.entries(wish).filter(([name, value]) => value !== NOTHING[name]);
  return `#/topics/${encodeURIComponent(topic)}${asked.length ? `?${new URLSearchParams(asked)}` : ""}`;
}

export function Records({ topic, asked, partitions, access }) {
  const [wish, setWish] = useState({ ...NOTHING, ...asked });
  const [found, setFound] = useState({ records: [], cursor: null, atEnd: false, scanned: 0, left: 0 });
  const [state, setState] = useState({ busy: false, error: "" });
  const [follows, setFollows] = useState(false);
  const [skipped, setSkipped] = useState(0);
  const [heldBack, setHeldBack] = useState([]); // the partitions with an open transaction
  const turn = useRef(0);
  const reads = access !== "look";

  // A search goes on until it has found something, has read everything, or is stopped.
  const load = async (more) => {
    const mine = ++turn.current;
    setState({ busy: true, error: "" });
    try {
      if (wish.at === "time" && !wish.value) throw new Error(t("records.noTime"));
      const value = wish.at === "time" ? new Date(wish.value).toISOString() : wish.value;
      let last = more ? found : { records: [], cursor: null, scanned: 0 };
      const wanted = last.records.length + 1;
      do {
        const page = await ask("records", { topic, ...wish, value: ["time", "offset"].includes(wish.at) ? value : "", cursor: last.cursor ? written(last.cursor) : "" });
        if (mine !== turn.current) return;
        last = {
          records: [...last.records, ...page.records], cursor: page.cursor,
          atEnd: page.at_end, scanned: last.scanned + page.scanned, left: page.left,
        };
        setFound(last);
        setHeldBack(page.held_back);
      } while (isSearch(wish) && !last.atEnd && last.records.length < wanted);
      setState({ busy: false, error: "" });
    } catch (error) {
      if (mine === turn.current) setState({ busy: false, error: error.message });
    }
  };
  const stop = () => { turn.current += 1; setState({ busy: false, error: "" }); };
  useEffect(() => { if (reads) load(false); return stop; }, [topic, reads]);
  const show = (event) => {
    event.preventDefault();
    setFollows(false);
    const next = address(topic, wish);
    if (next === location.hash) load(false);
    else location.hash = next; // which shows it
  };

  // As they come: from the end that is known on, the newest on top.
  useEffect(() => {
    if (!follows) return undefined;
    let current = true;
    let timer;
    let cursor = null;
    stop();
    setSkipped(0);
    const next = async () => {
      try {
        const page = await ask("records", { topic, partition: wish.partition, key: wish.key, text: wish.text, field: wish.field, at: "now", limit: AT_ONCE, cursor: cursor ? written(cursor) : "" });
        if (!current) return;
        setHeldBack(page.held_back);
        // More arrive than anybody could read: go on with the newest.
        const isLate = page.left > AT_ONCE && !isSearch(wish);
        if (isLate) setSkipped((n) => n + page.left);
        cursor = isLate ? null : page.cursor;
        if (page.records.length) {
          setFound((last) => ({ ...last, records: [...page.records.reverse(), ...last.records].slice(0, KEPT) }));
        }
        setState({ busy: false, error: "" });
      } catch (error) {
        if (current) setState({ busy: false, error: error.message });
      }
      if (current) timer = setTimeout(next, FOLLOW_MS);
    };
    next();
    return () => { current = false; clearTimeout(timer); };
  }, [follows, topic]);

  const set = (name) => (event) => setWish({ ...wish, [name]: event.target.value });
  // What is to say of many is said once.
  const remarks = [...new Set(found.records.flatMap((r) => [r.key?.remark, r.value?.remark]).filter(Boolean))].slice(0, 3);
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
        <button class="button" disabled=${state.busy}>${t("records.show")}</button>
        <label><input type="checkbox" checked=${follows} onChange=${(event) => setFollows(event.target.checked)} /> ${t("records.follow")}</label>
      </form>
      <${Problem} text=${state.error} />
      ${heldBack.length > 0 && html`<p class="quiet" role="status">${t("records.heldBack", { partitions: heldBack.join(", ") })}</p>`}
      ${remarks.map((text) => html`<p class="quiet">${text}</p>`)}
      ${found.records.length > 0 && html`<p class="records-head" aria-hidden="true"><span>${t("records.place")}</span><span>${t("records.written")}</span><span>${t("column.key")}</span><span>${t("column.value")}</span></p>`}
      <ol class="records">
        ${found.records.map((r) => html`<${Record} key=${`${r.partition}:${r.offset}`} topic=${topic} r=${r} isOpen=${asked.offset === `${r.partition}:${r.offset}`} />`)}
      </ol>
      ${!state.busy && !found.records.length && !state.error && html`<p class="empty">${t("records.none")}</p>`}
      <p class="quiet">
        ${found.cursor && !found.atEnd && !follows && html`<button class="button" disabled=${state.busy} onClick=${() => load(true)}>${t("records.more")}</button> `}
${isSearch(wish) && found.cursor && html`<span role="status">${t("records.scanned", { n: number(found.scanned), left: found.left, all: number(found.scanned + found.left) })}</span> `}
        ${state.busy && isSearch(wish) && html`<button class="button" onClick=${stop}>${t("records.stop")}</button>`}
        ${found.records.length > 0 && html` <button class="link" onClick=${() => saveAll(topic, found.records)}>${t("records.save")}</button> `}
        ${follows && skipped > 0 && html`<span class="warn" role="status">${t("records.skipped", { n: number(skipped) })}</span>`}
      </p>
    </section>`;
}

// The records as they are shown, one on each line; with "cut" where something is longer than that.
function saveAll(topic, records) {
  const text = (content) => content && content.text;
  const lines = records.map((r) => JSON.stringify({
    partition: r.partition, offset: r.offset, timestamp: r.timestamp, key: text(r.key), value: text(r.value),
    headers: r.headers.map(([name, value]) => [name, text(value)]),
    cut: [r.key, r.value, ...r.headers.map(([, value]) => value)].some((content) => content?.cut) || undefined,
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

export function Produce({ topic, partitions }) {
  const [wish, setWish] = useState({ key: "", value: "", partition: "", headers: "", empty: false });
  const [told, setTold] = useState(["", ""]);
  const [busy, setBusy] = useState(false); // a second press would write it twice
  const set = (name) => (event) => setWish({ ...wish, [name]: event.target.value });
  const send = async (event) => {
    event.preventDefault();
    setBusy(true);
    try {
      const headers = wish.headers.split("\n").filter((line) => line.trim()).map((line) => {
        const at = line.indexOf(":");
        return at < 0 ? [line.trim(), ""] : [line.slice(0, at).trim(), line.slice(at + 1).trim()];
      });
      const { partition, offset } = await order("produce", { topic, key: wish.key, value: wish.empty ? null : wish.value, partition: wish.partition, headers });
      setTold([t("produce.done", { partition, offset: number(offset) }), ""]);
    } catch (error) {
      setTold(["", error.message]);
    }
    setBusy(false);
  };
  return html`
    <details class="produce"><summary>${t("produce")}</summary>
      <form onSubmit=${send}>
        <label>${t("column.key")} <input type="text" value=${wish.key} onInput=${set("key")} /></label>
        <label>${t("column.partition")} <select value=${wish.partition} onChange=${set("partition")}>
          <option value="">${t("produce.byKey")}</option>${partitions.map((p) => html`<option value=${p.number}>${p.number}</option>`)}
        </select></label>
        <label class="wide">${t("column.value")} <textarea rows="4" disabled=${wish.empty} value=${wish.value} onInput=${set("value")}></textarea></label>
        <label class="wide">${t("produce.headers")} <textarea rows="2" placeholder="name: value" value=${wish.headers} onInput=${set("headers")}></textarea></label>
        <label><input type="checkbox" checked=${wish.empty} onChange=${(event) => setWish({ ...wish, empty: event.target.checked })} /> ${t("produce.empty")}</label>
        <button class="button" disabled=${busy}>${t("produce.send")}</button>
        <span class="good" role="status">${told[0]}</span>
      </form>
      <${Problem} text=${told[1]} />
    </details>`;
}
