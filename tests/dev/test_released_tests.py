"""Which of a release's tests count as tests of the public interface."""

from pathlib import Path

from dev.public_interface.released_tests import select

FILES = {
    "dev/support/node.py": "from pegel_broker.node import Node",
    "dev/support/replicas.py": "from pegel_broker.replication import ReplicaManager",
    "dev/support/wire.py": "from pegel.protocol import codec",
    "tests/helper.py": "from dev.support.replicas import Replicas",
    "tests/test_node.py": "from dev.support.node import running",
    "tests/test_replicas.py": "from tests.helper import three",
    "tests/test_wire.py": "from dev.support.wire import ask",
}


def test_a_test_that_reaches_into_a_broker_through_helpers_is_left_out(tmp_path: Path) -> None:
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert [path.name for path in select(tmp_path, ())] == ["test_node.py", "test_wire.py"]
