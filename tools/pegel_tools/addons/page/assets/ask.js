// Questions and orders to the server that this page came from.

// Beside the scripts, wherever a proxy has put them.
const API = new URL("../api/", import.meta.url);

async function answer(sent) {
  const response = await sent.catch((error) => { throw Object.assign(new Error(error.message), { isSilence: true }); });
  const found = await response.json().catch(() => ({ error: `${response.status} ${response.statusText}` }));
  if (!response.ok) throw new Error(found.error ?? response.statusText);
  return found;
}

/** The address of something that is not JSON. */
export function link(what, about) {
  return new URL(`${what}?${new URLSearchParams(about)}`, API).href;
}

/** Raises Error with the server's words; with ``isSilence`` where it does not answer. */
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
