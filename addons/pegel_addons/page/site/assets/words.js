// The words of the page, in the language of whoever reads it.
import { en } from "./words/en.js";
import { zh } from "./words/zh-hant.js";

const languages = { en, zh };
const KEPT = "pegel.language";

// Browsers that keep nothing refuse to be asked.
function remembered(name) {
  try {
    if (name) localStorage.setItem(KEPT, name);
    return localStorage.getItem(KEPT);
  } catch { return null; }
}

function preferred() {
  const kept = remembered();
  if (kept !== null && Object.hasOwn(languages, kept)) return kept;
  return navigator.languages?.[0]?.toLowerCase().startsWith("zh") ? "zh" : "en";
}

export let language = preferred();

export function speak(name) {
  language = name;
  remembered(name);
  document.documentElement.lang = name === "zh" ? "zh-Hant" : "en";
}

/** ``key`` of the language, with what it is about; where it has no word, the English one. */
export function t(key, about) {
  const word = languages[language][key] ?? en[key];
  if (word === undefined) return key;
  return typeof word === "function" ? word(about ?? {}) : word;
}

/** Whether this language has a word of its own. */
export function has(key) {
  return key in languages[language];
}

/** Capitalize a text, unless it begins with a name such as orders-0 or one of the ``topics``, whose letter case matters. */
export const sentence = (text, topics) => text.replace(/^[a-z]+(?=[,:]?( |$))/, (word) => (topics.has(word) ? word : word[0].toUpperCase() + word.slice(1)));

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

export const number = (n) => (n == null || n < 0 ? "–" : whole.format(n));
export const compact = (n) => (n == null || n < 0 ? "–" : n < 100_000 ? whole.format(n) : short.format(n));

export function bytes(n) {
  if (n == null || n < 0) return "–";
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let at = 0;
  while (n >= 1024 && at < units.length - 1) { n /= 1024; at += 1; }
  return `${at && n < 10 ? n.toFixed(1) : Math.round(n)} ${units[at]}`;
}

export function clockTime(ms, { fine = false } = {}) {
  if (!(ms > 0)) return "?";
  const at = new Date(ms);
  if (Number.isNaN(at.getTime())) return String(ms); // beyond the years that dates have here
  const two = (n) => String(n).padStart(2, "0");
  const time = `${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}`;
  const day = at.toDateString() === new Date().toDateString()
    ? "" : `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())} `;
  return day + time + (fine ? `.${String(at.getMilliseconds()).padStart(3, "0")}` : "");
}

export function span(seconds) {
  if (seconds == null) return "–";
  if (seconds < 10) return `${seconds.toFixed(1)} s`;
  if (seconds < 120) return `${Math.round(seconds)} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86400)} d`;
}
