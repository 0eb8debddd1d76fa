"""The routes of ``pegel mirror``: whether they copy, how far they are behind, what was lost."""

from __future__ import annotations

from grafana.panels import NODES as N
from grafana.panels import RATE, Dashboard, Panel, Row, q

ROUTE = "{{source}} → {{destination}}"
TOPIC = ROUTE + " {{topic}}"

MIRROR = Dashboard(
    uid="pegel-mirror",
    title="Pegel / Mirror",
    about="Needs `pegel mirror run --listen`.",
    job="pegel-mirror",
    probe="pegel_mirror_connected",
    panels=(
        Row("Lag"),
        Panel(
            "Lag in seconds",
            (q(f"pegel_mirror_lag_seconds{{{N}}}", TOPIC),),
            "s",
            "0: nothing has waited for more than a few seconds.",
            "runbook: PegelMirrorBehind.",
        ),
        Panel(
            "Lag in records",
            (q(f"pegel_mirror_lag_records{{{N}}}", TOPIC),),
            "short",
            "what is written in less than a second.",
            "only rises: the link or the rate limit is too slow for the producers.",
        ),
        Panel(
            "Time until retention deletes what is not copied",
            (q(f"pegel_mirror_retention_left_seconds{{{N}}}", TOPIC, "no topic is behind"),),
            "s",
            "empty, or longer than any outage that you expect.",
            "runbook: PegelMirrorRetention.",
        ),
        Row("Routes"),
        Panel(
            "Connected",
            (q(f"pegel_mirror_connected{{{N}}}", ROUTE),),
            "short",
            "1.",
            "runbook: PegelMirrorDown.",
            width=6,
        ),
        Panel(
            "Records copied",
            (q(f"rate(pegel_mirror_records_total{{{N}}}{RATE})", ROUTE),),
            "cps",
            "as many as are committed in the source.",
            "0 with lag: runbook PegelMirrorBehind.",
            width=6,
        ),
        Panel(
            "Bytes copied",
            (q(f"rate(pegel_mirror_bytes_total{{{N}}}{RATE})", ROUTE),),
            "Bps",
            "below the speed of the link, and below the rate limit.",
            "flat at either: let the producers compress.",
            width=6,
        ),
        Panel(
            "Stopped partitions",
            (q(f"pegel_mirror_stopped_partitions{{{N}}}", TOPIC),),
            "short",
            "0.",
            "`pegel mirror status` says why.",
            width=6,
        ),
        Panel(
            "Alarms",
            (q(f"pegel_mirror_alarms{{{N}}}", ROUTE),),
            "short",
            "0.",
            "runbook: PegelMirrorNeedsAttention.",
            width=24,
        ),
    ),
)
