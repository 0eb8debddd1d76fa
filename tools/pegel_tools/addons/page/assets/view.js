// How this page makes elements: preact, with htm instead of a build step.
// What users typed becomes text nodes and nothing else.
import { h, render, Fragment } from "./vendor/preact.js";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "./vendor/hooks.js";
import htm from "./vendor/htm.js";

const html = htm.bind(h);

export { Fragment, html, render, useEffect, useLayoutEffect, useMemo, useRef, useState };
