"""The mirror gives batches new checksums, so it must not pass on a damaged one."""

import pytest

import pegel
from dev.support.damaged_responses import FLIPS, REFUSED, damaged
from dev.support.tiers import marked
from pegel.batches import BatchFetcher, BatchProducer
from pegel.protocol.record_batch import CorruptBatchError, encode_batch
from pegel_tools.copying.proof import Mark, Proof, prove
from tests.addons.mirror.sites import Sites, values, with_sites, write

TP, COPY = pegel.TopicPartition("t", 0), pegel.TopicPartition("a.t", 0)
NUMBERS, VICTIM = [1, 987654321, 3], b"987654321"


async def _fill(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    for number in NUMBERS:
        await write(sites.a, "t", [number])


@pytest.mark.parametrize(
    "how", marked(["value", "negative offset", REFUSED], pytest.mark.ci, except_for=["value"])
)
def test_a_partition_stops_at_damage_and_goes_on_after_the_repair(how: str) -> None:
    @with_sites
    async def scenario(sites: Sites) -> None:
        await _fill(sites)
        with damaged(VICTIM, how):
            async with sites.mirror() as mirror:
                await sites.until(lambda: any(p.problem for p in mirror.ledger.positions.values()))
        assert await values(sites.b, "a.t") == ([] if "offset" in how else [1])
        async with sites.mirror() as mirror:
            await sites.until(lambda: mirror.ledger.positions[COPY].offset == len(NUMBERS))
        assert await values(sites.b, "a.t") == NUMBERS

    scenario()


@with_sites
async def test_damage_is_no_proof_that_a_log_was_cut_back(sites: Sites) -> None:
    await _fill(sites)
    (batch,) = [batch async for batch in BatchFetcher(sites.a).read(TP, 1, 2)]
    for how in *FLIPS, REFUSED:
        with damaged(VICTIM, how):
            proofs = await prove(sites.a, {TP: Mark.of(batch.header)})
        assert proofs[TP] in {Proof.SAME, Proof.UNKNOWN}, how


@with_sites
async def test_a_batch_producer_gives_damaged_bytes_no_new_checksum(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    producer = BatchProducer(sites.a, "copier")
    await producer.start()
    batch = encode_batch([b"100 euros"], timestamps=1)
    with pytest.raises(CorruptBatchError):
        await producer.send({TP: [batch, batch.replace(b"100", b"900")]})
    assert not producer.in_transaction
