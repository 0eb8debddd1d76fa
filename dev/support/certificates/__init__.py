"""Certificates for tests, valid until 2120: ``node.pem`` is for this host, others have flaws.

Files with a key also contain the certificate; all except ``stranger.pem`` are signed by
``authority.pem``.
"""

from pathlib import Path

_FOLDER = Path(__file__).parent
AUTHORITY = str(_FOLDER / "authority.pem")
OTHER_AUTHORITY = str(_FOLDER / "other-authority.pem")
NODE = str(_FOLDER / "node.pem")
RENEWED = str(_FOLDER / "renewed.pem")  # equally valid, but a different one
ALICE = str(_FOLDER / "alice.pem")  # a client certificate
ELSEWHERE = str(_FOLDER / "elsewhere.pem")  # for broker.example
EXPIRED = str(_FOLDER / "expired.pem")
LOCKED = str(_FOLDER / "locked.pem")  # the password of its key is "secret"
STRANGER = str(_FOLDER / "stranger.pem")  # signed by another CA


def prepare(directory: Path, brokers: int) -> Path:
    """Give a cluster that will be created there these certificates, so it need not make any."""
    directory.mkdir(exist_ok=True)
    (directory / "authority.pem").write_bytes(Path(AUTHORITY).read_bytes())
    for node_id in range(1, brokers + 1):
        home = directory / f"node-{node_id}"
        home.mkdir()
        (home / "certificate.pem").write_bytes(Path(NODE).read_bytes())
    return directory
