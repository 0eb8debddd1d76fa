"""A broker that starts with a copy of its running self does not lead before its peers."""

from dev.simulation.cluster.story import story
from pegel_broker.log.directory.checkpointing import CHECKPOINT_INTERVAL


def test_a_copy_from_the_same_run_and_host_waits_for_the_other_replicas() -> None:
    """Its checkpoints match its logs, and it knows the registration: only its files are new."""
    with story() as told:
        told.write(b"old")
        told.pass_time(CHECKPOINT_INTERVAL + 1.0)
        nodes = told.cluster.nodes
        copied = nodes[told.leader]
        files = copied.copy_disk()
        told.write(b"new")
        for machine in nodes.values():
            machine.down = 1
            machine.kill()
        copied.restore_disk(files)
        first, last = (machine for machine in nodes.values() if machine is not copied)
        for machine in (copied, first, last):
            machine.release()
            told.pass_time(0.2)
        told.until_healthy()
        told.write(b"last")
        told.pass_time(1.0)
        ends = [m.node.replicas.replica("t", 0).log.log_end_offset for m in nodes.values()]
        assert ends == [3, 3, 3]
