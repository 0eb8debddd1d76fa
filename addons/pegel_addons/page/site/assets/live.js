// What the page knows of the cluster: kept up to date by polling, whoever looks at it is told.
// A stream would hold a connection, and browsers have only six for all tabs of a server.
import { useEffect, useState } from "./view.js";
import { ask } from "./ask.js";

const EVERY_MS = 400;
const AGAIN_MS = 300; // after a request that failed
const LOST_MS = 1800; // without an answer
const SILENCE_MS = 3000; // the longest wait for one answer
const HIDDEN_MS = 20_000; // in the background
const NEWS_KEPT = 200;
const RATE_S = 2; // rates are averages over about this time

export const cluster = {
  connection: "connecting", // then "live", and "lost" while nobody answers
  lostAt: 0,
  trouble: "", // why the server that answers has no answer from the brokers
  undecided: "", // why no controller leads, if so
  verdict: null, // who can write what, and what is wrong, as ``verdict.py`` judges it
  id: "",
  controller: -1,
  brokers: [],
  internal: new Set(),
  topics: new Map(), // by name: its partitions by number
  news: [], // the newest last
  history: true, // whether it tells what happened
  clockAhead: 0, // of the server's wall clock, in milliseconds
};

const listeners = new Set();
let waiting = false;

function tellAll() {
  if (waiting) return;
  waiting = true;
  const tell = () => { waiting = false; for (const listener of [...listeners]) listener(); };
  // A page in the background draws nothing, and is right at once when it is looked at again.
  if (document.hidden) setTimeout(tell, 1000); else requestAnimationFrame(tell);
}

/** Draw again whenever something is known anew. */
export function useCluster() {
  const [, again] = useState(0);
  useEffect(() => {
    const listener = () => again((n) => n + 1);
    listeners.add(listener);
    return () => listeners.delete(listener);
  }, []);
  return cluster;
}

export function partitions() {
  return [...cluster.topics.values()].flatMap((topic) => [...topic.values()]);
}

// One partition, as ``Row`` of view.py has it, with the rate of what is committed.
// ``seenAt`` is the server's time in seconds, because one poll may bring several updates.
function partition(topic, row, last, seenAt) {
  const [number, leader, epoch, replicas, isr, start, committed, ends, size, asyncReplicas = []] = row;
  const found = { topic, number, leader, epoch, replicas, isr, start, committed, ends, size, asyncReplicas, seenAt };
  found.name = `${topic}-${number}`;
  found.end = Math.max(committed, ...ends);
  found.movedAt = performance.now();
  found.rate = 0;
  if (last && last.committed >= 0 && seenAt >= last.seenAt) {
    // A sample weighs as much as it lasted, so a burst between two quick looks is not overrated.
    const seconds = Math.min(Math.max(seenAt - last.seenAt, 0.001), 10);
    const weight = last.rate === 0 && seconds > RATE_S / 4 ? 1 : 1 - Math.exp(-seconds / RATE_S);
    found.rate = last.rate * (1 - weight) + weight * Math.max(0, committed - last.committed) / seconds;
  }
  return found;
}

/** Records a second that are committed now; nothing moved for a while: none. */
export function rateOf(p, now = performance.now()) {
  if (cluster.connection === "lost") return 0;
  return now - p.movedAt > 2500 + cluster.topics.size ? 0 : p.rate;
}

// ``known`` is false where nothing was heard for a while: then nobody knows how fast it went.
function take(told, seenAt, whole, known) {
  if (told.brokers) {
    cluster.id = told.cluster;
    cluster.controller = told.controller;
    cluster.brokers = told.brokers;
    cluster.internal = new Set(told.internal);
  }
  const before = cluster.topics;
  if (whole) cluster.topics = new Map();
  for (const [name, rows] of Object.entries(told.topics ?? {})) {
    const old = before.get(name);
    const found = whole ? new Map() : old ?? new Map();
    for (const row of rows) found.set(row[0], partition(name, row, known ? old?.get(row[0]) : undefined, seenAt));
    cluster.topics.set(name, found);
  }
  for (const name of told.gone ?? []) cluster.topics.delete(name);
}

function onUpdate(told, known) {
  if (told.view) take(told.view, told.seen_at, true, known);
  if (told.changes) take(told.changes, told.seen_at, false, true);
  if (told.view && told.news) cluster.news = told.news;
  else if (told.news) cluster.news = [...cluster.news, ...told.news].slice(-NEWS_KEPT);
  if (told.verdict) cluster.verdict = told.verdict;
  if (told.trouble !== undefined) cluster.trouble = told.trouble;
  if (told.undecided !== undefined) cluster.undecided = told.undecided;
  if (told.history !== undefined) cluster.history = told.history;
  if (told.now) cluster.clockAhead = told.now - Date.now();
}

/** Ask for updates again and again, while somebody looks. */
export function connect() {
  let last = -1;
  let heardAt = performance.now();
  let timer;
  let busy = false;
  let refused = ""; // why the server that answers tells nothing
  const poll = async () => {
    if (busy) return;
    clearTimeout(timer);
    busy = true;
    let pause = EVERY_MS;
    try {
      const told = await ask("updates", { after: last }, AbortSignal.timeout(SILENCE_MS));
      if (refused) cluster.trouble = refused = "";
      const known = performance.now() - heardAt < SILENCE_MS;
      last = told.last;
      for (const update of told.updates) onUpdate(update, known);
      heardAt = performance.now();
      cluster.connection = "live";
    } catch (error) {
      pause = AGAIN_MS;
      // A server that answers is not lost, and a single request may be.
      if (!error.isSilence) Object.assign(cluster, { connection: "live", trouble: refused = error.message });
      else if (performance.now() - heardAt > LOST_MS && cluster.connection !== "lost") {
        Object.assign(cluster, { connection: "lost", lostAt: Date.now() - (performance.now() - heardAt) });
      }
    }
    busy = false;
    tellAll();
    timer = setTimeout(poll, document.hidden ? HIDDEN_MS : pause);
  };
  document.addEventListener("visibilitychange", () => { if (!document.hidden) poll(); });
  poll();
}
