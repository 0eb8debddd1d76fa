"""The HTML report: the answer first, then curves, tables and the set-up.

The file is self-contained: it has no scripts and no external resources.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from html import escape
from importlib.resources import files
from pathlib import Path

from pegel_bench.report import changes, costs, goals
from pegel_bench.report.cards import cards, has_more_cases
from pegel_bench.report.charts import charts
from pegel_bench.report.conditions import conditions, setting_text
from pegel_bench.report.figures import COLUMNS, LIMITED_P99
from pegel_bench.report.modes import limited_latency
from pegel_bench.report.table import ratio_rows, summary_rows
from pegel_bench.results.result import HIGHEST_RATE, RATE_STEPS, Report
from pegel_bench.results.verdict import judge

_TITLES = {RATE_STEPS: "Latency against load", HIGHEST_RATE: "Highest rate"}
_VERDICTS = dict.fromkeys(("LOST", "FAILED", "missed", changes.REGRESSION), "bad")
_VERDICTS |= dict.fromkeys(("better", "holds"), "good")
_FAILURES_FIRST = 3


def write(report: Report, path: str) -> None:
    """Raises OSError."""
    # A file name in the command may have bytes that are not UTF-8.
    Path(path).write_text(page(report), encoding="utf-8", errors="replace")


def page(report: Report) -> str:
    """The whole document."""
    with_saved = changes.beside_saved(report)
    answer = cards(with_saved)
    workloads = ", ".join(dict.fromkeys(row.workload for row in report.rows))
    title = "What each ack mode costs" if answer else f"Benchmark: {workloads or 'no results'}"
    failures = [f"{report.name_of(row)}: {text}" for row in report.rows for text in row.failures]
    body = [
        f"<h1>{escape(title)}</h1>",
        _paragraph(_subtitle(report), "dim"),
        *_verdict(report, failures),
        answer,
        *_changes(report),
        *_results(with_saved),
        *_comparisons(report),
        _list("Failures", failures[_FAILURES_FIRST:]),
        _list("Notes", report.notes, "notes"),
        _setup(report),
    ]
    css = files(__package__).joinpath("page.css").read_text(encoding="utf-8")
    return (
        '<!doctype html><html lang="en"><meta charset="utf-8">'
        '<meta name="viewport" content="width=device-width,initial-scale=1">'
        f"<title>{escape(title)}</title><style>{css}</style><body>{''.join(body)}</body></html>\n"
    )


def _paragraph(text: str, css: str) -> str:
    return f'<p class="{css}">{_with_code(text)}</p>'


def _with_code(text: str) -> str:
    """Escape a text whose commands are in backticks, as for a terminal."""
    return re.sub(r"`([^`]+)`", r"<code>\1</code>", escape(text))


def _list(title: str, items: Sequence[str], anchor: str = "failures") -> str:
    lines = "".join(f"<li>{_with_code(item)}</li>" for item in items)
    return f'<h2 id="{anchor}">{title}</h2><ul>{lines}</ul>' if items else ""


def _subtitle(report: Report) -> str:
    versions = (target["version"].partition(",")[0] for target in report.targets.values())
    text = f"{' beside '.join(versions)}. {conditions(report)}"
    if report.setup.get("find_rate"):
        limit = f"{report.setup['max_p99_ms']:g} {LIMITED_P99.unit}"
        text += f" The limit is a p99 of {limit}. {limited_latency(report)}"
    return text


def _verdict(report: Report, failures: Sequence[str]) -> Iterator[str]:
    """Whether all records were found and the goals hold, and what else to know before reading."""
    rows = report.rows
    yield from (_paragraph(failure, "bad") for failure in failures[:_FAILURES_FIRST])
    if report.error:
        yield _paragraph(f"The run failed, so measurements are missing: {report.error}", "bad")
    parts = []
    if len(failures) > _FAILURES_FIRST:
        parts.append('<a href="#failures">More failures</a> follow.')
    if any(row.interrupted for row in rows):
        parts.append(
            '<span class="bad">The run was interrupted, so the figures are partial.</span>'
        )
    elif report.ok and any(row.has_losses for row in rows):
        parts.append("Records were lost only with ack modes that allow such losses.")
    elif rows and report.ok and all(row.verified for row in rows):
        parts.append('<span class="good">Every acknowledged record was found in the log.</span>')
    elif report.ok:
        checked = sum(row.verified for row in rows)
        parts.append(f"Records were read back in {checked} of {len(rows)} measurements.")
    if verdicts := judge(report):
        css = "good" if all(verdict.holds for verdict in verdicts) else "bad"
        parts.append(f'<span class="{css}">{escape(goals.tally(verdicts))}.</span>')
    if (rounds := max((row.round for row in rows), default=1)) > 1:
        parts.append(f"A bar is the median of {rounds} rounds, and its whisker is their range.")
    if any(row.lower_bounds for row in rows):
        parts.append("≥ marks a lower bound.")
    if report.notes:
        parts.append('Read the <a href="#notes">notes</a> on these figures.')
    yield f"<p>{' '.join(parts)}</p>"
    if report.saved is not None:
        yield _paragraph(changes.summary(report), "bad" if changes.misses(report) else "")


def _changes(report: Report) -> Iterator[str]:
    if report.saved is None:
        return
    yield "<h2>Compared with the saved run</h2>"
    if lines := changes.lines(changes.changes(report)):
        yield f'<div class="changes">{_table(changes.HEADINGS, lines, 2)}</div>'
    differing = "".join(f"<li>{escape(text)}</li>" for text in changes.differences(report))
    same = "<p>The machine, the build and the settings are the same.</p>"
    yield f"<p>What else differs:</p><ul>{differing}</ul>" if differing else same


def _results(report: Report) -> Iterator[str]:
    """A section for each workload."""
    for workload, headings, lines in summary_rows(report):
        rows = [row for row in report.rows if row.workload == workload]
        yield f"<h2>{escape(_TITLES.get(workload, workload.capitalize()))}</h2>"
        with_bars = has_more_cases(report, workload)
        # In a run with several sections, each has its own scale.
        for section in dict.fromkeys(row.case.get("row") for row in rows):
            of_section = [row for row in rows if row.case.get("row") == section]
            if drawn := charts(report, of_section, with_bars=with_bars):
                yield "" if section is None else _paragraph(str(section), "dim")
                yield f'<div class="charts" data-workload="{workload}">{"".join(drawn)}</div>'
        figures = {figure.heading for figure in COLUMNS[workload]}
        yield _table(headings, lines, next((i for i, h in enumerate(headings) if h in figures), 0))


def _comparisons(report: Report) -> Iterator[str]:
    for title, headings, lines in costs.tables(report):
        yield f"<h2>{escape(title[:1].upper() + title[1:])}</h2>" + _table(headings, lines, 2)
    if ratios := ratio_rows(report):
        headings = ["workload", "case", "figure", "targets", "median", "range", "rounds", ""]
        yield "<h2>Ratios, round by round</h2>" + _table(headings, ratios, 4)
    if verdicts := judge(report):
        yield "<h2>Goals</h2>" + _table(goals.HEADINGS, goals.lines(verdicts), 2)


def _table(headings: Sequence[str], lines: Sequence[Sequence[str]], text_columns: int) -> str:
    def row(tag: str, cells: Sequence[str]) -> str:
        out = []
        for i, text in enumerate(cells):
            css = "text" if i < text_columns else _VERDICTS.get(text, "")
            out.append(f"""<{tag}{f' class="{css}"' * bool(css)}>{escape(text)}</{tag}>""")
        return f"<tr>{''.join(out)}</tr>"

    body = "".join(row("td", line) for line in lines)
    return f'<div class="scroll"><table><thead>{row("th", headings)}</thead>{body}</table></div>'


def _setup(report: Report) -> str:
    e = report.environment
    entries: dict[str, object] = {
        "measured at": e["at"],
        "load generator": f"{e['cpu']}, {e['cores']} cores, {e['memory_gib']} GiB (copied at "
        f"{e['copy_gb_per_s']} GB/s), {e['system']}, Python {e['python']}",
        "packages": {name: version for name, version in e["packages"].items() if version},
    }
    for name, target in report.targets.items():
        entries |= {f"{name}: {key}": value for key, value in target.items()}
    entries |= report.setup
    lines = "".join(
        f"<dt>{escape(key.replace('_', ' '))}</dt><dd>{escape(text)}</dd>"
        for key, value in entries.items()
        if (text := setting_text(value))
    )
    return f"<h2>Set-up</h2><pre>{escape(report.command)}</pre><dl>{lines}</dl>"
