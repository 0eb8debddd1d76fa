// What is to be said of a partition and its replicas. Pure.

/** Of a replica on one broker: leader, follower (in sync), behind, silent, gone, unknown, or none. */
export function replicaState(p, broker) {
  if (!p.replicas.includes(broker.id)) return "none";
  if (broker.isUnknown) return "unknown";
  if (broker.fenced) return "gone";
  if (!broker.answers) return "silent";
  if (p.leader === broker.id) return "leader";
  return p.isr.includes(broker.id) ? "follower" : "behind";
}

/** The key of the word for a replica in this state. Writes do not wait for an asynchronous one. */
export function roleWord(p, broker, state) {
  return state === "follower" && p.asyncReplicas.includes(broker.id) ? "replica.async" : `replica.${state}`;
}

/** 0 where all is well; the higher, the sooner somebody should look. */
export function badness(p) {
  if (p.leader < 0) return 3;
  if (p.isr.length >= p.replicas.length) return 0;
  return p.isr.length === 1 ? 2 : 1;
}

/** Compares names; topic-2 comes before topic-10. */
export const { compare } = new Intl.Collator(undefined, { numeric: true });
const byName = (a, b) => (a.topic === b.topic ? a.number - b.number : compare(a.topic, b.topic));

export const ORDERS = {
  worst: (a, b) => badness(b) - badness(a) || (b.end > 0) - (a.end > 0) || byName(a, b), // empty ones last
  busy: (a, b) => b.rate - a.rate || byName(a, b),
  name: byName,
};

/** Whether a partition is meant by what somebody typed: each word is somewhere in its name. */
export function isMeant(p, text) {
  const name = p.name.toLowerCase();
  return text.toLowerCase().split(/\s+/).every((word) => name.includes(word));
}
