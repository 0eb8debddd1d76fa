// Which part of a partition's log its gauge shows. Pure.
//
// Offsets only grow, so the staff moves instead: water rises to near the top, then the whole staff
// is set lower, and its marks with it. All replicas of a partition have the same staff.

const SECONDS_SHOWN = 25;
const TOP = 0.86;
const SET_TO = 0.5;

/** The next 1, 2 or 5 times a power of ten. */
export function round(n) {
  const power = 10 ** Math.floor(Math.log10(Math.max(n, 1)));
  return [1, 2, 5, 10].find((step) => step * power >= n) * power;
}

/** ``base`` is the offset at the bottom, ``span`` what fits above it. */
export function staff(last, end, rate) {
  const needed = Math.max(9, rate * SECONDS_SHOWN);
  let span = last?.span ?? round(needed);
  if (needed > span * 1.2 || needed < span * 0.3) span = round(needed * 1.1); // not to and fro
  let base = last?.base ?? (end <= span * TOP ? 0 : end - span * 0.65);
  if (end > base + span * TOP || end < base || (last && span !== last.span)) base = end - span * SET_TO;
  const mark = span / 10;
  return { base: Math.max(0, Math.floor(base / mark) * mark), span };
}

/** Height of an offset, 0 to 1. */
export function height({ base, span }, offset) {
  return Math.min(1, Math.max(0, (offset - base) / span));
}
