"""How `pegel explain` and `pegel cluster health` print their findings."""

from pegel.admin.types import PartitionDescription
from pegel_tools.cli.cluster.events import _can_lose
from pegel_tools.cli.monitoring.explain import _print_one
from pegel_tools.health.wording.partitions import explain_partition


def test_a_topic_keeps_its_spelling_and_an_empty_timeline_has_no_heading(capsys):
    partition = PartitionDescription(
        partition=0, leader=-1, leader_epoch=1, replicas=(1,), isr=(), offline_replicas=()
    )
    _print_one(explain_partition("orders", partition, 1, (), (), None), None, 20)
    printed = capsys.readouterr().out
    assert printed.startswith("orders-0 has no leader")
    assert "WHAT HAPPENED" not in printed


def test_a_single_node_that_may_fail_is_named_in_the_singular():
    assert _can_lose("node", [3]) == "can tolerate the loss of node 3, but of no other"
    assert _can_lose("node", [1, 3]) == "can lose any one of the nodes 1, 3"
