"""Alerts about ``pegel mirror``."""

from grafana.alerts import unknown
from grafana.alerts.rule import Alert

MIRROR = (
    Alert(
        name="PegelMirrorDown",
        severity="warning",
        expr='pegel_mirror_connected == 0 or up{job="pegel-mirror"} == 0',
        wait="5m",
        held=unknown.ROUTE,
        summary="The mirror on {{ $labels.instance }} does not copy",
        description="It is not running, or cannot reach one of its clusters. Records wait in the source.",
    ),
    Alert(
        name="PegelMirrorBehind",
        severity="warning",
        expr="pegel_mirror_stopped_partitions > 0 or pegel_mirror_lag_seconds > 900",
        wait="5m",
        held=unknown.ROUTE,
        summary="The copy of {{ $labels.topic }} from {{ $labels.source }} to {{ $labels.destination }} is behind",
        description="A partition is stopped, or records have waited for more than 15 minutes.",
    ),
    Alert(
        name="PegelMirrorRetention",
        severity="critical",
        expr="pegel_mirror_retention_left_seconds < 86400 and pegel_mirror_lag_seconds > pegel_mirror_retention_left_seconds / 4",
        wait="1m",
        held=unknown.ROUTE,
        summary="In {{ $value | humanizeDuration }}, {{ $labels.source }} may delete records of {{ $labels.topic }} that are not copied",
        description="They would never reach {{ $labels.destination }}.",
    ),
    Alert(
        name="PegelMirrorLoss",
        severity="critical",
        expr="(pegel_mirror_last_incident_timestamp_seconds unless pegel_mirror_last_incident_timestamp_seconds == pegel_mirror_last_incident_timestamp_seconds offset 1h) > time() - 86400",
        wait="15s",
        held=(),
        summary="The copy of {{ $labels.topic }} from {{ $labels.source }} to {{ $labels.destination }} may be incomplete",
        description="Records were deleted before they were copied, or a topic was deleted, created again or truncated.",
    ),
    Alert(
        name="PegelMirrorNeedsAttention",
        severity="warning",
        expr="pegel_mirror_alarms > 0",
        wait="10m",
        held=unknown.ROUTE,
        summary="The route from {{ $labels.source }} to {{ $labels.destination }} needs attention",
        description="A copy differs from its source, or a group could not continue exactly in the destination.",
    ),
)
