"""Takes topics through their life on one kind of file system. Needs root and private mounts.

The arguments are "overlayfs", "tmpfs" or "bindfs", and an empty folder.
"""

import glob
import subprocess
import sys
from pathlib import Path

import pegel
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster

SETTINGS = {
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "log.retention.check.interval.ms": "200",
    "log.cleaner.backoff.ms": "200",
}
SMALL = {"segment.bytes": 20_000}
TOPICS = {
    "expiring": SMALL | {"retention.bytes": 40_000},
    "table": SMALL | {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01},
    "moved": SMALL,
    "recreated": SMALL,
}


def run(*command):
    subprocess.run(command, check=True)


def write(client, topic, numbers):
    for number in numbers:
        client.send(topic, (b"%d" % number).ljust(2_000), key=b"%d" % (number % 3))


def read(client, topic):
    end = client.send(topic, b"-1", key=b"end").offset
    found = []
    with client.consumer(topic, offset_reset="earliest") as consumer:
        for record in consumer:
            if record.offset == end:
                break
            found.append(int(record.value))
    return [number for number in found if number >= 0]


def fill(data):
    cluster = LocalCluster(2, data, settings=SETTINGS)
    with cluster, pegel.Client(cluster.bootstrap) as client:
        for topic, config in TOPICS.items():
            client.admin.create_topic(topic, assignment={0: [1]}, config=config)
            write(client, topic, range(15))


def live(data):
    logs = data / "node-1" / "log"
    cluster = LocalCluster(2, data, settings=SETTINGS)
    with cluster, pegel.Client(cluster.bootstrap) as client:
        # An open file stands for a slow consumer.
        held = [min((logs / f"{topic}-0").glob("*.log")).open("rb") for topic in TOPICS]
        for topic in TOPICS:
            write(client, topic, range(15, 60))
        wait_until(lambda: read(client, "expiring")[0] > 15)
        wait_until(lambda: len(read(client, "table")) < 20)
        client.admin.alter_reassignments({pegel.TopicPartition("moved", 0): [2]})
        wait_until(lambda: not glob.glob("moved-0/*.log", root_dir=logs))
        client.delete_topic("recreated")
        client.admin.create_topic("recreated", assignment={0: [1]})
        write(client, "recreated", [100])
        for file in held:
            file.close()
        wait_until(lambda: not list(logs.glob("*-delete")))
        client.delete_topic("expiring")
        logged = cluster.log_of(1)
        cluster.kill(1)
        cluster.restart(1)
        assert read(client, "moved") == list(range(60))
        assert read(client, "recreated") == [100]
        assert read(client, "table")[-3:] == [57, 58, 59]
        wait_until(lambda: not list(logs.glob("expiring-0*/*.log")))
        logged += cluster.log_of(1)
        for word in ("log_directory_", "replica_damaged", "records_missing", "disk_full", "stray"):
            assert word not in logged, logged


def main(kind, folder):
    lower, upper, work, root = (folder / name for name in ("lower", "upper", "work", "root"))
    for path in (lower, upper, work, root):
        path.mkdir()
    if kind == "overlayfs":
        run("mount", "-t", "tmpfs", "tmpfs", upper)  # An overlayfs cannot be an upper layer.
        upper, work = upper / "files", upper / "work"
        upper.mkdir()
        work.mkdir()
        run("mount", "--bind", lower, root)
        fill(root / "data")
        run("umount", root)
        layers = f"lowerdir={lower},upperdir={upper},workdir={work},redirect_dir=off"
        run("mount", "-t", "overlay", "-o", layers, "overlay", root)
    elif kind == "tmpfs":
        run("mount", "-t", "tmpfs", "-o", "size=0", "tmpfs", root)
    else:
        run("bindfs", lower, root)
    try:
        if kind != "overlayfs":
            fill(root / "data")
        live(root / "data")
    finally:
        run("umount", "--lazy", root)


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]))
