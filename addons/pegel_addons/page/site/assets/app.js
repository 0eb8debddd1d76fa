// The frame of the page: its views, the connection, the language.
import { html, render, useEffect, useState } from "./view.js";
import { connect, useCluster } from "./live.js";
import { Cluster } from "./cluster.js";
import { Groups } from "./groups.js";
import { Learn } from "./learn.js";
import { Picture } from "./picture.js";
import { Schemas } from "./schemas.js";
import { Topics } from "./topics.js";
import { useAnswer } from "./parts.js";
import { clockTime, language, speak, t } from "./words.js";

const VIEWS = { picture: Picture, topics: Topics, groups: Groups, cluster: Cluster };

// Somebody may have typed it: a lone % is no code.
function decoded(part) {
  try { return decodeURIComponent(part); } catch { return part; }
}

// ``#/topics/orders?key=5``: the parts of the path, and what is asked.
function useAddress() {
  const read = () => {
    const [path, asked] = location.hash.slice(2).split("?", 2);
    return [path.split("/").map(decoded), Object.fromEntries(new URLSearchParams(asked))];
  };
  const [parts, setParts] = useState(read);
  useEffect(() => {
    const listener = () => setParts(read());
    addEventListener("hashchange", listener);
    return () => removeEventListener("hashchange", listener);
  }, []);
  return parts;
}

function App() {
  const cluster = useCluster();
  const [, again] = useState(0);
  const [[name, ...rest], asked] = useAddress();
  const [about, unknown] = useAnswer("about", {});
  // Nodes can be broken only where pegel up runs them.
  const views = { ...VIEWS, ...(about?.schemas && { schemas: Schemas }), ...(about?.workshop && { learn: Learn }) };
  const chosen = Object.hasOwn(views, name) ? name : "picture";
  useEffect(() => { document.title = `${t(`nav.${chosen}`)} · Pegel`; });
  useEffect(() => scrollTo(0, 0), [chosen, rest.join("/")]);
  const skip = (event) => { event.preventDefault(); document.getElementById("content").focus(); };
  const change = () => { speak(language === "en" ? "zh" : "en"); again((n) => n + 1); };
  return html`
    <a class="skip" href="#content" onClick=${skip}>${t("nav.skip")}</a>
    <header class="top">
      <a class="name" href="#/picture"><span class="logo" aria-hidden="true"></span>Pegel</a>
      <nav>${Object.keys(views).map((view) => html`
        <a href=${`#/${view}`} aria-current=${view === chosen ? "page" : undefined}>${t(`nav.${view}`)}</a>`)}</nav>
      <span class=${`connection ${cluster.connection}`} role="status">${t(`connection.${cluster.connection}`)}</span>
      <button class="link" lang="en" onClick=${change}>${t("language.other")}</button>
    </header>
    ${cluster.connection === "lost" && html`<p class="banner" role="alert">${t("connection.lostSince", { time: clockTime(cluster.lostAt) })}</p>`}
    ${cluster.connection === "live" && cluster.trouble && html`<p class="banner" role="alert">${t("trouble", { text: cluster.trouble })}</p>`}
    <main id="content" tabindex="-1">${(about || unknown) && html`
      <${views[chosen]} about=${rest} asked=${asked} access=${about?.access ?? "look"} key=${chosen} />`}</main>`;
}

speak(language);
connect();
render(html`<${App} />`, document.body);
