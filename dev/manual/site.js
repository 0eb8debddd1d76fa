// Marks the tables that are wider than the text, for site.css. CSS alone cannot tell which they are.
function markWideTables() {
  for (const table of document.querySelectorAll("article table")) {
    table.removeAttribute("data-wide");
    table.toggleAttribute("data-wide", table.scrollWidth > table.closest("article").clientWidth);
  }
  document.querySelectorAll("table[data-wide] code:not(:has(*))").forEach(allowBreaks);
}

// Lets a name break after its dots and underscores, rather than within a word.
function allowBreaks(code) {
  const parts = code.textContent.split(/(?<=[._])/);
  code.replaceChildren(...parts.flatMap((part) => [part, document.createElement("wbr")]));
}

addEventListener("load", markWideTables);
addEventListener("resize", markWideTables);
