"""The modules of earlier releases that have other names today; see ``pegel._aliases``."""

MOVED = {
    "pegel_tools.addons.locks.process_family": "pegel.runtime.process_family",
    "pegel_tools.addons.page.stalls": "pegel_tools.health.stalls",
    "pegel_tools.cli.rates": "pegel_tools.sizes",
    "pegel_tools.exporter.lag": "pegel.monitoring.lag",
    "pegel_tools.exporter.leaders": "pegel.monitoring.leaders",
    "pegel_tools.health.accepted": "pegel.monitoring.accepted",
    "pegel_tools.health.cut_links": "pegel.monitoring.cut_links",
    "pegel_tools.health.stalled_commits": "pegel_tools.health.reading",
}
