"""Power cuts that aim at the journal, and the histories in which its replay could go wrong."""

from __future__ import annotations

from collections.abc import Callable
from random import Random

from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.faults import Arguments, FaultKind, fault, put_down, seconds
from dev.simulation.cluster.machine import LOGS, NodeMachine
from dev.simulation.cluster.site_clients import expect, read, start_with
from pegel import TopicPartition
from pegel.admin.types import ConfigResourceType
from pegel_broker.log.checkpoint_files import JOURNAL_FILES, JOURNAL_MARK, META_PROPERTIES_FILE
from pegel_broker.log.journal.format import SECTOR

_SEGMENT = f"{LOGS}/{TOPIC}-0/{0:020}.log"
# By moment: the disk call that shows it, the ending of its path, and how many calls may follow.
_MOMENTS: dict[str, tuple[str, str | tuple[str, ...], int]] = {
    "any": ("sync", "", 60),
    "round": ("write_at", JOURNAL_FILES, 3),
    "checkpoint": ("sync", ".log", 12),
    "truncation": ("truncate", ".log", 6),
    "replay": ("read_file", JOURNAL_FILES, 120),
}


def _cut_at(machine: NodeMachine, moment: str, share: float, cut: Callable[[], None]) -> None:
    """Call ``cut`` within a disk call of ``machine``, soon after the next such ``moment``."""
    wanted, ending, calls = _MOMENTS[moment]

    def watch(call: str, path: str) -> None:
        if call == wanted and path.endswith(ending):
            disk.fault, disk.crash_in, disk.on_crash = None, 1 + int(share * calls), cut

    disk = machine.disk
    disk.fault = watch


@fault
class AimedPowerLoss(FaultKind):
    """Some or all nodes lose power while one of them is in the middle of a chosen piece of work."""

    name, is_of_journal = "aimed-power", True

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        nodes = sorted(cluster.nodes)
        return {
            "nodes": r.sample(nodes, r.choice((1, 2, len(nodes), len(nodes)))),
            "moment": r.choice(sorted(_MOMENTS)),
            "share": round(r.random(), 2),
            "down": seconds(r, 0.2, 3.0),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machines = [cluster.nodes[n] for n in arguments["nodes"]]

        def cut() -> None:
            cluster.note(f"the power of {arguments['nodes']} fails")
            for machine in machines:
                machine.disk.torn, machine.disk.crash_in = True, None
                put_down(cluster, machine, arguments["down"])
                machine.power_off()

        if arguments["moment"] == "replay":
            cut()
        _cut_at(machines[0], arguments["moment"], arguments["share"], cut)


def _cut_power(site: DisasterSite) -> None:
    """No byte reaches a disk that was not synced."""
    for machine in site.nodes.values():
        for file in machine.disk.files.values():
            file.data = bytearray(file.durable)
        machine.down = 1
        machine.power_off()


def _log_end(site: DisasterSite, n: int) -> int:
    """Start node ``n`` alone, and return its log end offset once the log is loaded."""
    site.switch_on(n)
    site.wait(1.0)
    node = site.nodes[n].node
    assert node is not None
    assert node.replicas is not None
    log = node.replicas.logs.get(TOPIC, 0)
    return 0 if log is None else log.log_end_offset


def replica_is_made_again(site: DisasterSite) -> None:
    """A replica moves away and back. The power fails before the new one has a record."""
    start_with(site, {})
    *others, moved = replicas = site.partition.replicas
    place, disk = TopicPartition(TOPIC, 0), site.nodes[moved].disk
    site.do(site.client.admin.alter_reassignments({place: others}))
    site.until("the removal", lambda: not disk.exists(_SEGMENT))

    def watch(call: str, path: str) -> None:
        if (call, path) == ("append", _SEGMENT):
            disk.crash_in, disk.on_crash = 1, lambda: _cut_power(site)

    disk.fault = watch
    loop, client, _ = site.cluster.client("mover")
    loop.start(client.admin.alter_reassignments({place: list(replicas)}))
    site.until("the power cut", lambda: site.nodes[moved].loop is None)
    expect(site, "a new replica has its predecessor's records", _log_end(site, moved), 0)
    site.switch_on(*others)
    site.until_healthy()


def journals_are_damaged(site: DisasterSite) -> None:
    """After a power cut, only the host that returns late has an intact journal."""
    start_with(site, {})
    site.do(
        site.client.admin.alter_config(ConfigResourceType.TOPIC, TOPIC, {"min.insync.replicas": 2})
    )
    site.wait(6.0)  # The next checkpoint of the high watermarks would reveal the loss too.
    site.write()
    lost = site.acknowledged[-1]
    if site.random.random() < 0.5:  # Otherwise the damaged round is the last one.
        site.write()
    _cut_power(site)
    *early, late = site.random.sample(sorted(site.nodes), len(site.nodes))
    for n in early:
        for name in JOURNAL_FILES:
            file = site.nodes[n].disk.files[f"{LOGS}/{name}"]
            if (found := file.data.find(lost)) >= 0:
                file.data[found - found % SECTOR + 1 + site.random.randrange(60)] ^= 1
                file.durable = bytes(file.data)
    site.switch_on(*early)
    site.wait(20.0)
    site.switch_on(late)
    site.until_healthy()
    expect(site, "a damaged journal has passed for a whole one", read(site), site.acknowledged)


def another_release_runs(site: DisasterSite) -> None:
    """An operator makes a release without a journal start after a crash, and it empties the log."""
    start_with(site, {})
    site.switch_off(1)
    files = site.nodes[1].disk.files
    meta = files[f"{LOGS}/{META_PROPERTIES_FILE}"].data
    if not meta.endswith(JOURNAL_MARK):
        site.cluster.fail("an earlier release would start on a journal that was not replayed")
    del meta[-len(JOURNAL_MARK) :]
    files[_SEGMENT].data.clear()
    expect(site, "a stale journal was replayed", _log_end(site, 1), 0)
