"""The bytes of a journal file: each crash leaves an end, and each damage is recognized."""

from random import Random

import pytest

from dev.support.tiers import quick_first
from pegel_broker.log.checkpoint_files import JOURNAL_MARK, encode_properties, without_journal_mark
from pegel_broker.log.journal import format as journal_format
from pegel_broker.log.journal.format import BLOCK, SECTOR, Damage, Lap

SEEDS = quick_first(range(200), 20)
FILE_BYTES = 32 * BLOCK


def draw_round(random):
    sizes = [0, 1, 100, SECTOR - 73, SECTOR - 72, 3000, BLOCK, 9000]
    contents = [random.choice((bytes, random.randbytes))(random.choice(sizes)) for _ in range(3)]
    return [
        (random.randbytes(20), number, number + 1, content)
        for number, content in enumerate(contents[: random.randint(1, 3)])
    ]


def encoded(lap, position, entries):
    parts = []
    for *fields, content in entries:
        parts += [journal_format.entry_header(*fields, len(content)), content]
    return journal_format.encode_round(lap, position, parts)


class File:
    """A file in its second lap, so that old rounds follow the current ones."""

    def __init__(self, random):
        self.data = bytearray(FILE_BYTES)
        salt, first = random.getrandbits(64), random.randrange(1000)
        for self.lap, count in (Lap(first, salt), random.choice((0, 4))), (Lap(first + 2, salt), 3):
            self.data[:BLOCK] = journal_format.encode_head(self.lap)
            self.end, self.rounds, self.positions = BLOCK, [], []
            for _ in range(count):
                self.write(draw_round(random))

    def write(self, entries):
        blocks = encoded(self.lap, self.end, entries)
        self.data[self.end : self.end + len(blocks)] = blocks
        self.rounds.append(entries)
        self.positions.append(self.end)
        self.end += len(blocks)

    def read(self):
        """Return the entries, and whether there is damage."""
        if (lap := journal_format.decode_head(self.data)) is None:
            return [], True
        found = list(journal_format.read_entries(bytes(self.data), lap))
        entries = [(*each[:3], bytes(each[3])) for each in found if not isinstance(each, Damage)]
        return entries, len(entries) < len(found)


def joined(rounds):
    return [entry for entries in rounds for entry in entries]


@pytest.mark.parametrize("seed", SEEDS)
def test_a_file_has_the_entries_of_its_current_lap(seed):
    file = File(Random(seed))
    assert file.read() == (joined(file.rounds), False)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_torn_round_is_the_end_and_no_damage(seed):
    random = Random(seed)
    file = File(random)
    before = bytes(file.data)
    file.write(draw_round(random))
    for at in range(file.positions[-1], file.end, SECTOR):
        if random.random() < 0.3:
            file.data[at : at + SECTOR] = before[at : at + SECTOR]
    assert file.read() in [(joined(file.rounds[:-1]), False), (joined(file.rounds), False)]


@pytest.mark.parametrize("seed", SEEDS)
def test_a_wrong_bit_costs_no_entry_without_being_reported(seed):
    random = Random(seed)
    file = File(random)
    starts = [0, *file.positions]
    for _ in range(100):
        at = random.choice(starts) + random.randrange(random.choice((40, SECTOR + 1, BLOCK)))
        bit = 1 << random.randrange(8)
        file.data[at] ^= bit
        entries, is_damaged = file.read()
        assert is_damaged or entries == joined(file.rounds), at
        assert all(entry in joined(file.rounds) for entry in entries)
        file.data[at] ^= bit


@pytest.mark.parametrize("seed", SEEDS)
def test_the_rounds_after_a_lost_one_are_still_read(seed):
    file = File(Random(seed))
    file.data[file.positions[1] : file.positions[2]] = bytes(file.positions[2] - file.positions[1])
    assert file.read() == (joined(file.rounds[::2]), True)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_file_that_was_cut_is_damaged(seed):
    random = Random(seed)
    file = File(random)
    for size in sorted({0, *file.positions, file.end, random.randrange(file.end)}, reverse=True):
        del file.data[size:]
        assert file.read()[1], size


def test_a_round_of_an_earlier_lap_with_the_same_stamp_is_the_end():
    old, lap = Lap(0, 7), Lap(510, 7)
    data = journal_format.encode_head(lap) + journal_format.encode_round(old, BLOCK, [b"x" * 50])
    assert not list(journal_format.read_entries(data + bytes(BLOCK), lap))


def test_a_round_of_the_largest_size_fits():
    for size in BLOCK, 5 * BLOCK + 1:
        room = journal_format.room_for_entries(size)
        sizes = [
            len(journal_format.encode_round(Lap(0, 0), 0, [bytes(n)])) for n in (room, room + 1)
        ]
        assert sizes[0] <= size < sizes[1]


@pytest.mark.parametrize("ending", [b"", b"\n"])
def test_a_mark_that_a_crash_has_torn_is_ignored(ending):
    data = encode_properties({"version": "1", "node.id": "7"}).rstrip() + ending
    for size in range(len(JOURNAL_MARK) + 1):
        for zeros in b"", bytes(len(JOURNAL_MARK) - size):
            assert (
                without_journal_mark(data + JOURNAL_MARK[:size] + zeros).rstrip() == data.rstrip()
            )
