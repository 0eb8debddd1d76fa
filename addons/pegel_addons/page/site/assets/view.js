// How this page makes elements: preact, with htm instead of a build step.
// What users typed becomes text nodes and nothing else.
import { h, render, Fragment } from "./vendor/preact.js";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "./vendor/hooks.js";
import htm from "./vendor/htm.js";

// htm would reuse the elements that have no variables, and preact would then not draw them again
// after a change of the language. Setting ``this[0]`` to 3 is htm's switch for that cache.
const html = htm.bind(function element(...parts) {
  this[0] = 3;
  return h(...parts);
});

export { Fragment, html, render, useEffect, useLayoutEffect, useMemo, useRef, useState };
