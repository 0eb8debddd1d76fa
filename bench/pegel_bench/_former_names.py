"""The modules of earlier releases that have other names today; see ``pegel._aliases``."""

MOVED = {
    "pegel_bench.aged.waiting": "pegel_bench.waiting",
    "pegel_bench.chaos.copying": "pegel_bench.chaos.transactional_copy",
    "pegel_bench.chaos.promise": "pegel_bench.chaos.health_promise",
    "pegel_bench.chaos.sharing": "pegel_bench.chaos.share_group",
    "pegel_bench.cli.application": "pegel_bench.cli.records",
    "pegel_bench.cli.comparing": "pegel_bench.cli.load_options",
    "pegel_bench.load.asking": "pegel_bench.load.blocking_client",
    "pegel_bench.load.called": "pegel_bench.load.libraries",
    "pegel_bench.load.called.standstill": "pegel_bench.load.libraries.loop_lag",
    "pegel_bench.load.changing": "pegel_bench.load.topic_churn",
    "pegel_bench.load.checking": "pegel_bench.load.verification",
    "pegel_bench.load.grouping": "pegel_bench.load.many_groups",
    "pegel_bench.load.pressing": "pegel_bench.load.disk_pressure",
    "pegel_bench.load.refused": "pegel_bench.load.rejected_requests",
    "pegel_bench.load.selecting": "pegel_bench.load.selector",
    "pegel_bench.load.sharing": "pegel_bench.load.share_group",
    "pegel_bench.workloads.acks": "pegel_bench.cli.load_runs",
}
