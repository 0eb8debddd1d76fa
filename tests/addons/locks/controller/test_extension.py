"""Stored shared state: its bytes, and what a controller without the add-on does with it."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from random import Random

import pytest

from dev.support.waiting import until
from dev.support.world import real_world
from pegel_addons.locks.controller.extension import LOCKS_EXTENSION
from pegel_addons.locks.controller.records import RECORD_TYPES
from pegel_addons.locks.controller.shared_state import state_of
from pegel_controller.control.controller import Controller
from pegel_controller.metadata import (
    MetadataImage,
    decode_records,
    decode_snapshot,
    decode_snapshot_and_history,
    encode_records,
    encode_snapshot,
)
from pegel_controller.metadata.extension import SHARED_STATE
from pegel_controller.metadata.features import NOT_OFFERED, level_of
from pegel_controller.metadata.records import FeatureRecord, MissingAddOnError
from pegel_controller.node.node import ControllerNode
from pegel_controller.raft.errors import RaftError
from pegel_controller.rpc.feature_messages import FeatureUpdate, UpdateFeaturesRequest
from tests.addons.locks.controller.shared_state import FEATURES, PUT, offered
from tests.controller.node.cluster import Cluster, running_cluster

# Written by the release 0.2.0.dev2: the feature, two sessions, three keys, the end of one session.
ENTRIES = [
    bytes.fromhex(entry)
    for entry in (
        "91940200ad73746174652e76657273696f6e01",
        "9295030005c4026964c406616e73776572973d0007cd03e8a26d65a6557365723a6105",
        "92973d0008cd03e8a0a006943c00039393a161c401310793a162c401320893a163c4013300",
        "91953e00049108a6636c6f736564",
    )
]
SNAPSHOT = bytes.fromhex(
    "dc001301a0049090909192ad73746174652e76657273696f6e01000090019090c4009093c40000c40090c469960492"
    "96a161c401310303010796a163c4013303030100919507cd03e8a26d65a6557365723a61059292039393a16196a161"
    "c4013103030107c093a16296a162c4013203030108c093a16396a163c4013303030100c092049193a162c096a162c4"
    "01320303010803c39193c402696402c406616e73776572"
)


def test_entries_and_snapshots_have_the_bytes_of_the_first_release_with_shared_state() -> None:
    controller = Controller(Random(0))
    for index, entry in enumerate(ENTRIES, 1):
        records = decode_records(entry, RECORD_TYPES)
        assert encode_records(records) == entry
        controller.replay(records, index)
    assert [*state_of(controller.committed).entries.keys()] == ["a", "c"]
    assert encode_snapshot(controller.committed, controller.history) == SNAPSHOT
    image, history = decode_snapshot_and_history(SNAPSHOT, LOCKS_EXTENSION.metadata)
    assert image == controller.committed
    assert history.extension_answers.get(b"id").body == b"answer"


def test_without_the_add_on_its_entries_and_snapshots_are_refused() -> None:
    for entry in ENTRIES[1:]:
        with pytest.raises(MissingAddOnError, match=r"record type 6\d needs the add-on for locks"):
            decode_records(entry)
    with pytest.raises(MissingAddOnError, match="snapshot needs the add-on for locks"):
        decode_snapshot(SNAPSHOT)


def test_the_last_revision_outlasts_nodes_without_the_add_on() -> None:
    """So fencing tokens still grow if the feature is enabled again."""
    used = decode_snapshot(SNAPSHOT, LOCKS_EXTENSION.metadata)
    disabled = used.apply([FeatureRecord(SHARED_STATE, 0)], 5)
    without: MetadataImage = decode_snapshot(encode_snapshot(disabled))
    without = without.apply([FeatureRecord(SHARED_STATE, NOT_OFFERED)], 6)
    again = decode_snapshot(encode_snapshot(without), LOCKS_EXTENSION.metadata)
    assert state_of(again) == state_of(disabled)
    assert state_of(again).revision > state_of(used).revision


def without_add_on(cluster: Cluster, node_id: int, **more) -> ControllerNode:
    directory = str(cluster.path / str(node_id))
    node = cluster.nodes[node_id] = ControllerNode(
        real_world(node_id),
        node_id,
        directory,
        cluster.voters,
        raft_options=cluster.options,
        **more,
    )
    return node


async def test_a_controller_without_the_add_on_stops_at_its_first_record(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        active, _ = await offered(cluster)
        assert not (await active.requests.dispatch(PUT)).error
        put_at = active.image.index
        await active._leadership.record(FeatureRecord("later", 1))
        other, failures = next(n for n in cluster.nodes if n != active.node_id), []
        await cluster.kill(other)
        node = without_add_on(cluster, other, on_fatal=failures.append)
        await node.start()
        await until(lambda: bool(failures), "it has stopped")
        assert isinstance(failures[0], MissingAddOnError)
        assert not node.raft.running
        assert node.image.index < put_at


async def test_a_controller_without_the_add_on_does_not_start_from_its_snapshot(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        active, broker = await offered(cluster)
        assert not (await active.requests.dispatch(PUT)).error
        await broker.die()
        active.raft.snapshot_soon(active.image.index)
        await cluster.kill(active.node_id)
        with pytest.raises(RaftError, match="snapshot needs the add-on for locks"):
            await without_add_on(cluster, active.node_id).start()


async def test_an_active_controller_without_the_add_on_does_not_enable_it(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        first = await cluster.active()
        other = next(n for n in cluster.nodes if n != first.node_id)
        await cluster.kill(other)
        node = without_add_on(cluster, other)
        await node.start()
        await until(lambda: bool(node.image.cluster_id), "it follows")
        while (active := await cluster.active()) is not node:
            with suppress(RaftError):  # a transfer gives up after one election timeout
                await active.raft.transfer_leadership(other)
        known = node.controller.brokers
        await until(lambda: node.active and None not in known.controllers.values(), "it leads")
        await cluster.broker(7, features=FEATURES)
        assert level_of(node.image, SHARED_STATE) == NOT_OFFERED
        enable = UpdateFeaturesRequest((FeatureUpdate(SHARED_STATE, 1, 1),))
        refusal = await node.requests.dispatch(enable)
        assert f"Controller {other} does not support this feature" in refusal.message
