"""The routes of ``pegel mirror``: whether they copy, how far they are behind, what was lost."""

from __future__ import annotations

from grafana.boards.tiles import (
    LAG_LIMITS,
)
from grafana.panels import RECORDS, Dashboard, Panel, side_by_side, tile
from grafana.queries import NODES as N
from grafana.queries import (
    RATE,
    q,
)

ROUTE = "{{source}} → {{destination}}"
TOPIC = ROUTE + " {{topic}}"
_ALL_COPY = f"min(pegel_mirror_connected{{{N}}} or up{{{N}}}) == 1"

MIRROR = Dashboard(
    uid="pegel-mirror",
    title="Pegel / Mirror",
    about="How much would the destination lack if the source failed now? Needs `pegel mirror run --listen`.",
    job="pegel-mirror",
    probe="pegel_mirror_connected",
    panels=(
        *side_by_side(
            tile(
                "Routes down",
                f"sum(1 - pegel_mirror_connected{{{N}}})",
                "0.",
                "runbook: PegelMirrorDown.",
                ((0, "green"), (1, "red")),
                green_needs=_ALL_COPY,
            ),
            tile(
                "The copy is behind by",
                f"max(pegel_mirror_lag_seconds{{{N}}})",
                "0.",
                "runbook: PegelMirrorBehind.",
                LAG_LIMITS,
                unit="s",
                green_needs=f"{_ALL_COPY} unless on () (pegel_mirror_stopped_partitions{{{N}}} unless pegel_mirror_lag_seconds{{{N}}})",
            ),
            tile(
                "Alarms",
                f"sum(pegel_mirror_alarms{{{N}}})",
                "0.",
                "runbook: PegelMirrorNeedsAttention.",
                ((0, "green"), (1, "red")),
                green_needs=_ALL_COPY,
            ),
        ),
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
        Panel(
            "Connected",
            (q(f"pegel_mirror_connected{{{N}}}", ROUTE),),
            "short",
            "1.",
            "runbook: PegelMirrorDown.",
            width=12,
        ),
        Panel(
            "Records copied",
            (q(f"rate(pegel_mirror_records_total{{{N}}}{RATE})", ROUTE),),
            RECORDS,
            "as many as are committed in the source.",
            "0 with lag: runbook PegelMirrorBehind.",
            width=12,
        ),
        Panel(
            "Bytes copied",
            (q(f"rate(pegel_mirror_bytes_total{{{N}}}{RATE})", ROUTE),),
            "Bps",
            "below the speed of the link, and below the rate limit.",
            "flat at either: let the producers compress.",
            width=12,
        ),
        Panel(
            "Stopped partitions",
            (
                q(
                    f"pegel_mirror_stopped_partitions{{{N}}} and ignoring (topic) pegel_mirror_connected{{{N}}} == 1",
                    TOPIC,
                ),
            ),
            "short",
            "0.",
            "`pegel mirror status` says why.",
            width=12,
        ),
    ),
)
