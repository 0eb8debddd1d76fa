"""``python -m pegel_bench.load.disk_pressure FOLDER``: writes and syncs continuously.

Simulates a database or a build on the same disk. It exits, and removes its file, when its standard
input is closed.
"""

from __future__ import annotations

import os
import random
import select
import sys
import tempfile

CHUNK = 1 << 20
# Chunks written between two syncs. After ``FILE_CHUNKS``, the file is overwritten from the start,
# so that it stays small.
SYNC_EVERY = 8
FILE_CHUNKS = 64


def main() -> None:
    data = random.Random(0).randbytes(CHUNK)
    with tempfile.TemporaryFile(dir=sys.argv[1]) as file:
        number = 0
        print("writing", flush=True)
        while not select.select([sys.stdin], [], [], 0)[0]:
            os.pwrite(file.fileno(), data, number % FILE_CHUNKS * CHUNK)
            number += 1
            if number % SYNC_EVERY == 0:
                os.fsync(file.fileno())


if __name__ == "__main__":
    main()
