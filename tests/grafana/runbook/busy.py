"""``busy.py HOST:PORT``: sends requests as fast as they are answered, until it is killed."""

from __future__ import annotations

import socket
import struct
import sys

MANY = 200


def main() -> None:
    host, _, port = sys.argv[1].rpartition(":")
    # ApiVersions v0, without a client id; every response has the same length.
    request = struct.pack(">ihhih", 10, 18, 0, 1, -1)
    with socket.create_connection((host, int(port))) as connection:
        answers = connection.makefile("rb", buffering=1 << 20)
        connection.sendall(request)
        (size,) = struct.unpack(">i", answers.read(4))
        answers.read(size)
        connection.sendall(request * MANY)
        while True:
            # The next requests arrive before these are answered: the node never waits for us.
            connection.sendall(request * MANY)
            answers.read((4 + size) * MANY)


if __name__ == "__main__":
    main()
