// The records that are listed: one unbroken stretch of each partition, read page by page.
import { useEffect, useRef, useState } from "./view.js";
import { ask } from "./ask.js";
import { t } from "./words.js";

const FOLLOW_MS = 1000;
const KEPT = 500;
const AT_ONCE = 200;

export const isSearch = (wish) => Boolean(wish.key || wish.text || wish.field);

// ``cursor`` is where "More" goes on, and ``ends`` is where the newer records begin.
const empty = (wish) => ({ wish, records: [], cursor: null, ends: {}, atEnd: false, scanned: 0, left: 0, heldBack: [], withoutLeader: [], skipped: 0 });

function read(topic, wish, cursor, limit = undefined) {
  if (wish.at === "time" && Number.isNaN(Date.parse(wish.value))) throw new Error(t("records.noTime"));
  const value = { time: () => new Date(wish.value).toISOString(), offset: () => wish.value }[wish.at]?.();
  return ask("records", { topic, ...wish, value, limit, cursor: Object.entries(cursor ?? {}).map((pair) => pair.join(":")).join(",") });
}

/** The list with one more page at its end. */
function withPage(list, page) {
  return {
    ...list, records: [...list.records, ...page.records], cursor: page.cursor,
    ends: list.wish.at === "newest" ? { ...page.ends, ...list.ends } : { ...list.ends, ...page.ends },
    atEnd: page.at_end, scanned: list.scanned + page.scanned, left: page.left,
    heldBack: page.held_back, withoutLeader: page.without_leader,
  };
}

/** The list with new records on top. The oldest make room, and "More" reads them again. */
function withNewer(list, page) {
  const all = [...[...page.records].reverse(), ...list.records];
  // A partition that the list did not have is followed from its start, so it has nothing older.
  const cursor = { ...Object.fromEntries(Object.keys(page.ends).map((p) => [p, 0])), ...list.cursor };
  const dropped = all.slice(KEPT);
  for (const r of dropped) cursor[r.partition] = Math.max(cursor[r.partition], r.offset + 1);
  return {
    ...list, records: all.slice(0, KEPT), cursor, ends: page.cursor, atEnd: list.atEnd && !dropped.length,
    scanned: list.scanned + page.scanned, heldBack: page.held_back, withoutLeader: page.without_leader,
  };
}

/** A list that ``load`` starts anew, ``more`` continues, ``follow`` keeps up to date, and ``stop`` leaves as it is. */
export function useListing(topic, first) {
  const [list, setList] = useState(empty(first));
  const [state, setState] = useState({ busy: false, error: "" });
  const turn = useRef(0);
  const stop = () => { turn.current += 1; setState({ busy: false, error: "" }); };
  useEffect(() => stop, []);

  // Reading goes on until it has found something, has read everything, or is stopped.
  const extend = async (from) => {
    const mine = ++turn.current;
    setState({ busy: true, error: "" });
    try {
      let last = from;
      do {
        const page = await read(topic, last.wish, last.cursor);
        if (mine !== turn.current) return;
        setList(last = withPage(last, page));
      } while (!last.atEnd && last.records.length === from.records.length);
      setState({ busy: false, error: "" });
    } catch (error) {
      if (mine === turn.current) setState({ busy: false, error: error.message });
    }
  };

  const follow = async (wish) => {
    const mine = ++turn.current;
    const newest = async (skipped) => withPage({ ...empty({ ...wish, at: "newest" }), skipped }, await read(topic, { ...wish, at: "newest" }, null));
    const next = async (last) => {
      if (!last) return newest(0);
      const page = await read(topic, { ...wish, at: "oldest" }, last.ends, AT_ONCE);
      // If more records arrive than anybody could read, the list starts anew with the newest.
      return page.left > AT_ONCE && !isSearch(wish) ? newest(last.skipped + page.left) : withNewer(last, page);
    };
    let last = null;
    while (mine === turn.current) {
      let error = "";
      try {
        last = await next(last);
      } catch (failure) {
        error = failure.message;
      }
      if (mine !== turn.current) return;
      if (last) setList(last);
      setState({ busy: false, error });
      await new Promise((resolve) => { setTimeout(resolve, FOLLOW_MS); });
    }
  };
  return { list, ...state, load: (wish) => extend(empty(wish)), more: () => extend(list), follow, stop };
}
