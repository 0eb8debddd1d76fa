"""No deadline can pass between `Clock.monotonic` and the event loop's clock.

The two have different origins on a machine that has slept. The simulation and `steady_time` set
them hours apart, which catches a deadline that one module of the client hands to another.
"""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
LOOP_CLOCK = re.compile(r"loop(\(\))?\.time\b|\.(call_at|timeout_at|reschedule)\(")
OTHER_CLOCK = re.compile(r"\.(monotonic|perf_counter)\b|\bAlarm\b")
BOTH_CLOCKS = {
    # Measures one turn of the loop, during which uvloop's clock stands still. It is no deadline.
    "client/pegel/producer/sender.py",
    # Its loop's clock is `real_time.monotonic`.
    "addons/pegel_addons/fixture/suite/proxy/connection.py",
}
OF_SERVERS = [
    str(path.relative_to(ROOT))
    for part in ("broker", "controller", "local", "deploy", "bench")
    for path in ROOT.glob(f"addons/pegel_addons/*/{part}")
]


def modules_with(pattern, *folders):
    paths = [path for folder in folders for path in (ROOT / folder).rglob("*.py")]
    assert paths
    code = {path: re.sub(r"``.*?``", "", path.read_text()) for path in paths}
    return {str(path.relative_to(ROOT)) for path in paths if pattern.search(code[path])}


def test_servers_and_the_bench_tell_the_loop_only_how_long_to_wait():
    assert modules_with(LOOP_CLOCK, "broker", "controller", "bench", "deploy", *OF_SERVERS) == set()


@pytest.mark.ci
def test_no_module_of_the_client_or_the_tools_uses_both_clocks():
    folders = "client", "tools", "addons"
    assert modules_with(LOOP_CLOCK, *folders) & modules_with(OTHER_CLOCK, *folders) == BOTH_CLOCKS
