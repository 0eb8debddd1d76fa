"""Oversized or endless input is rejected quickly and with little memory."""

from __future__ import annotations

import subprocess
import sys

import pytest

pytestmark = pytest.mark.process

_CAPPED = """
import resource, sys
resource.setrlimit(resource.RLIMIT_AS, (1 << 30, 1 << 30))
resource.setrlimit(resource.RLIMIT_CPU, (20, 20))
from datetime import UTC, datetime
from pegel.producer.lines import JsonLines
from pegel.errors import PegelError
from pegel.text.parsing.addresses import parse_address
from pegel.text.parsing.sizes import parse_size
from pegel.text.parsing.tables import read_table
from pegel.text.parsing.times import parse_duration, parse_time

try:
    {call}
except (PegelError, ValueError) as error:
    assert len(str(error)) < 500, "what is refused is not shown whole"
    print(error)
"""


@pytest.mark.linux("other systems do not hold to the limits")
@pytest.mark.parametrize(
    ("call", "why"),
    [
        ('JsonLines(())([b"[" * 1_000_000], 0)', "is not a record in JSON"),
        pytest.param(
            """JsonLines(())([b'{"value":' + b"[" * 1_000_000], 0)""",
            "too deeply",
            marks=pytest.mark.ci,
        ),
        pytest.param(
            """read_table('a,b\\n1,"' + "x,\\n" * 1_000_000)""",
            "line 2 is not a row",
            marks=pytest.mark.ci,
        ),
        pytest.param(
            """read_table('"' + "x,\\n" * 1_000_000)""", "line 1 is not a row", marks=pytest.mark.ci
        ),
        pytest.param(
            'parse_time("9" * 1_000_000, datetime.now(UTC))',
            "may be seconds or milliseconds",
            marks=pytest.mark.ci,
        ),
        pytest.param(
            'parse_time("9m" * 1_000_000, datetime.now(UTC))', "is not a time", marks=pytest.mark.ci
        ),
        pytest.param(
            'parse_duration("9" * 1_000_000 + "x")', "not a duration", marks=pytest.mark.ci
        ),
        pytest.param('parse_size("9" * 1_000_000)', "is not a size", marks=pytest.mark.ci),
        pytest.param('parse_address("a:" * 1_000_000)', "is not an address", marks=pytest.mark.ci),
    ],
)
def test_it_is_refused_within_a_gigabyte_and_twenty_seconds(call: str, why: str) -> None:
    program = _CAPPED.replace("{call}", call)
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=False
    )
    assert (done.returncode, why in done.stdout) == (0, True), done.stdout + done.stderr[-500:]
