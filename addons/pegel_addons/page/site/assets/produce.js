// The form that writes a record.
import { html, useState } from "./view.js";
import { order } from "./ask.js";
import { Problem } from "./parts.js";
import { number, t } from "./words.js";

export function Produce({ topic, partitions, onDone }) {
  const [wish, setWish] = useState({ key: "", value: "", partition: "", headers: "", empty: false });
  const [told, setTold] = useState([null, ""]); // where the record is, or why it is nowhere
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
      setTold([{ partition, offset: number(offset) }, ""]);
      onDone();
    } catch (error) {
      setTold([null, error.message]);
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
        <span class="good" role="status">${told[0] && t("produce.done", told[0])}</span>
      </form>
      <${Problem} text=${told[1]} />
    </details>`;
}
