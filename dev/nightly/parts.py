"""The parts of the third tier, in groups."""

from __future__ import annotations

from dev.nightly.runner import Part

_JAVA = ("java", "javac", "mvn")
_HOSTS = ("root", "ip", "nsenter")

GROUPS = {
    "tests": (
        Part("slow-tests", "test-slow", 120),
        Part("slow-real-tests", "test-slow-real", 120, (*_JAVA, "chromium")),
        Part("new-seeds", "test-new-seeds", 90),
        Part("image", "make image", 45, (*_HOSTS, "podman")),
    ),
    "monitoring": (
        Part("alerts", "test-alerts", 240, ("chromium", "npm")),
        Part("dashboards", "dashboards --phase steady", 30, ("chromium", "npm")),
    ),
    "campaigns": (
        Part("chaos", "ROUNDS=3 chaos", 15),
        Part("soak", "MINUTES=3 soak", 15),
        Part("registry", "registry --seconds 20", 15),
        Part("schema-changes", "schema-changes --changes 50", 15, _JAVA),
        Part("mirror-backlog", "WITH=backlog mirror --megabytes 300 900", 20),
        Part("mirror-move", "WITH=move mirror --seconds 10", 20, _JAVA),
        Part("mirror-outage", "WITH=outage mirror --kills 3 --down 30", 20, _HOSTS),
        Part("mirror-slow", "WITH=slow mirror --rate 128", 30, _HOSTS),
        Part("small-site", "small-site --times 2", 30, ("root",)),
        Part("churn", "churn --minutes 1 --partitions 1000", 20, ("root",)),
        Part("full-site", "full-site", 30, ("root",)),
        Part("ordinary-life", "ordinary-life --minutes 3", 20),
        Part("rolling-update", "rolling-update", 30, _HOSTS),
        Part("corrected", "corrected --times 1 --workers 0 -k test_each_order_once", 30),
        Part("chores", "chores", 20),
        Part("overload", "overload --seconds 90", 20),
        Part("rehearsal", "rehearsal", 90, (*_HOSTS, "debootstrap", "systemd-nspawn")),
    ),
    "other-software": (
        Part("mirrormaker", "mirrormaker", 120, _JAVA),
        Part("sequences", "make conformance SEQUENCES=20", 30, _JAVA),
        Part(
            "compatibility",
            "compatibility 3.9",
            45,
            _JAVA,
            restores=("dev/compatibility/found.json",),
        ),
        Part(
            "clients",
            "clients sarama 'Java 4'",
            30,
            (*_JAVA, "go"),
            restores=("dev/compatibility/client_results.json",),
        ),
        Part("debezium", "debezium", 30, (*_JAVA, "postgres")),
        Part("flink", "engines --only flink", 45, _JAVA),
        Part("spark", "engines --only spark", 45, _JAVA),
        Part("patroni", "patroni", 20, ("patroni", "postgres")),
        Part("etcd-answers", "etcd-answers", 15, ("etcd",)),
    ),
    "tools": (
        Part("sensitivity", "sensitivity 'whose controller responds'", 20),
        Part(
            "mutants",
            # An earlier run's results would leave nothing to try.
            "mutants --only backups/upkeep/prune --draw 3 --budget 1 --results .nightly/mutants",
            60,
            ("root",),
            restores=(".nightly/mutants",),
        ),
        Part("compare-clients", "compare-clients --rounds 1 --records 20000", 30),
        Part("disk-writes", "disk-writes --minutes 1", 15, ("root", "losetup", "mkfs.ext4")),
        Part("turns", "turns --scale 1", 20),
        Part("site", "site", 10),
        Part("page-picture", "page-picture", 10, ("chromium",), ("docs/images/live-page.webp",)),
        Part(
            "page-libraries",
            "page-libraries",
            10,
            ("npm",),
            restores=("addons/pegel_addons/page/site/assets/vendor",),
        ),
    ),
    "arm": (Part("arm", "arm", 60, ("aarch64-linux-gnu-gcc", "apt-get")),),
}
PARTS = [part for parts in GROUPS.values() for part in parts]
