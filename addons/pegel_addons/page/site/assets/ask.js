// Questions and orders to the server that this page came from.
import { has, t } from "./words.js";

// Beside the scripts, wherever a proxy has put them.
const API = new URL("../api/", import.meta.url);

// The server's errors are English; another language says first what kind of error it is.
function explained({ error, kinds = [] }) {
  const kind = kinds.find((name) => has(`error.${name}`));
  return kind ? t(`error.${kind}`, { error }) : error;
}

function silence() {
  throw Object.assign(new Error(t("request.silence")), { isSilence: true });
}

async function answer(sent) {
  const response = await sent.catch(silence);
  if (response.status === 401) throw new Error(t("request.login"));
  const found = await response.json().catch(() => null);
  if (response.ok) return found ?? silence(); // The connection has ended within the body.
  const isGone = found?.kinds?.some((kind) => kind.endsWith("NotFoundError"));
  throw Object.assign(new Error(found?.error ? explained(found) : t("request.failed", response)), { isGone });
}

/** The address of something that is not JSON. */
export function link(what, about) {
  return new URL(`${what}?${new URLSearchParams(about)}`, API).href;
}

/** Raises Error with the server's words; with ``isSilence`` where it does not answer, and ``isGone`` where the subject does not exist. */
export async function ask(what, about = {}, signal = undefined) {
  const wanted = Object.entries(about).filter(([, value]) => value !== undefined && value !== "");
  return answer(fetch(new URL(`${what}?${new URLSearchParams(wanted)}`, API), { signal }));
}

/** Have something changed; the header is one that no other site may send. */
export async function order(what, about = {}) {
  return answer(fetch(new URL(what, API), {
    method: "POST",
    headers: { "content-type": "application/json", "x-pegel-page": "1" },
    body: JSON.stringify(about),
  }));
}
