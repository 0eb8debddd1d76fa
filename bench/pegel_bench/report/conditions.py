"""Says what shaped the figures of a run, in the same words for the terminal and for each file."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from pegel_bench.results.result import Report, Row, figure_summary, grouped


def listed(values: Any) -> str:
    """One number of the set-up, or a list of them."""
    *others, last = (f"{v:,.10g}" for v in (values if isinstance(values, list) else [values]))
    return f"{', '.join(others)} and {last}" if others else last


def conditions(report: Report) -> str:
    """Sentences on the records, the cluster, the connections, the settings and missing brokers."""
    sentences = [
        ", ".join(_records(report)),
        ", ".join(_cluster(report)),
        _security(report),
        *_settings(report),
        *_outages(report),
    ]
    return " ".join(f"{text[0].upper()}{text[1:]}." for text in sentences if text)


def _records(report: Report) -> Iterator[str]:
    setup = report.setup
    if "record_bytes" in setup:
        varies = setup.get("payload_file") or setup.get("payload") == "json"
        sizes = _swept(report, "record-bytes") or setup["record_bytes"]
        yield f"records of {listed(sizes)} bytes{' on average' * bool(varies)}"
    if backlog := setup.get("backlog"):
        yield f"a backlog of {backlog / 1e6:,.10g} MB"
    sampled = [row for row in report.rows if row.compression]
    # The default run also measures latency, with single records.
    rows = [row for row in sampled if row.workload == "throughput"] or sampled
    if not rows:
        return
    records = _span(rows, "records_per_batch", lambda count: f"{count:,.0f}")
    if records == "1":
        yield "one record in each batch"
    else:
        size = _span(rows, "bytes_per_batch", lambda size: f"{float(f'{size / 1024:.3g}'):,g}")
        yield f"batches of {records} records ({size} KiB)"
    if compressed := [row for row in rows if row.compression != "none"]:
        codecs = sorted({row.compression for row in compressed})
        ratio = _span(compressed, "compression_ratio", lambda ratio: f"{ratio:,.1f}")
        yield f"compressed {ratio} times with {' and '.join(codecs)}; sizes are before compression"
    else:
        yield "not compressed"


def _swept(report: Report, over: str) -> list[int]:
    """The values with which ``sweep --over`` has replaced an option."""
    return sorted({row.case[over] for row in report.rows if over == report.setup.get("over")})


def _span(rows: Sequence[Row], figure: str, shown: Callable[[float], str]) -> str:
    """The lowest and the highest median among the cases; one number if they look the same."""
    medians = [
        summary.median
        for by_target in grouped(rows).values()
        for rounds in by_target.values()
        if (summary := figure_summary(rounds, figure))
    ]
    return " to ".join(dict.fromkeys((shown(min(medians)), shown(max(medians)))))


def _cluster(report: Report) -> Iterator[str]:
    setup = report.setup
    factors = _swept(report, "replicas")
    if any("brokers" in row.case for row in report.rows):
        factors = sorted({row.replication for row in report.rows})
    if "replication" in setup:
        yield f"replication factor {listed(factors or setup['replication'])}"
    if min_insync := setup.get("min.insync.replicas"):
        is_lowered = any(factor < min_insync for factor in factors)
        yield f"min.insync.replicas={min_insync}{' at most' * is_lowered}"
    if setup.get("replication", 1) > 1 and any(row.workload == "clients" for row in report.rows):
        yield "one replica where clients are compared"
    if setup.get("delay_ms") is not None:
        delayed = [name for name, t in report.targets.items() if t.get("delay_ms") is not None]
        whose = f" of {' and '.join(delayed)} only" * (0 < len(delayed) < len(report.targets))
        distant = setup.get("distant_broker")
        where = "the brokers" if distant is None else f"broker {distant} and the other brokers"
        yield f"proxies add {setup['delay_ms']:g} ms each way between {where}{whose}"
    syncs = {name: target["syncs"] for name, target in report.targets.items() if "syncs" in target}
    if len(set(syncs.values())) > 1:
        yield from (f"on {name} {text}" for name, text in syncs.items())
    else:
        yield from set(syncs.values())
    if "data_folder" in setup:
        yield f"the data is in {setup['data_folder']}"
    if "flush_ms" in setup:
        yield f"a flush of this disk takes {setup['flush_ms']:,.2f} ms"


def _security(report: Report) -> str:
    first = next(iter(report.targets.values()), {})  # all targets are reached in the same way
    if "tls" not in first:
        return ""
    sasl = f"SASL {first['sasl']}" if first["sasl"] else "no SASL"
    return f"clients use {'TLS' if first['tls'] else 'no TLS'} and {sasl}"


def _settings(report: Report) -> Iterator[str]:
    for kind, key in (("broker", "settings"), ("topic", "topic_config")):
        texts = {name: settings_text(target.get(key)) for name, target in report.targets.items()}
        is_same = len(set(texts.values())) == 1
        yield from dict.fromkeys(
            f"{kind} settings{'' if is_same else f' of {name}'}: {text}"
            for name, text in texts.items()
            if text
        )
    if text := settings_text(report.setup.get("client_settings")):
        yield f"settings of librdkafka: {text}"


def settings_text(settings: Mapping[str, str] | None) -> str:
    return ", ".join(f"{key}={value}" for key, value in (settings or {}).items())


def setting_text(value: object) -> str:
    """Return a value of the set-up as text, which is empty if the value was not set."""
    if value is None or isinstance(value, bool):
        return "yes" if value else ""
    if isinstance(value, dict):
        return ", ".join(f"{key}={each}" for key, each in value.items())
    if isinstance(value, list | tuple):
        return ", ".join(map(setting_text, value))
    return f"{value:.6g}" if isinstance(value, float) else str(value)


def _outages(report: Report) -> Iterator[str]:
    for name, target in report.targets.items():
        if down := target.get("brokers_down"):
            ids = " and ".join(map(str, down))
            whose = f" of {name}" if len(report.targets) > 1 else ""
            yield f"brokers {ids}{whose} were down" if down[1:] else f"broker {ids}{whose} was down"
