"""The comparison of values notices each way in which a copy can differ."""

import pytest

from dev.support.losses import losses


@pytest.mark.parametrize(
    ("found", "told"),
    [
        ({0: b"a b a"}, ""),
        ({}, "0: 3 lost, 0 duplicated or unexpected, 0 out of order; from position 0 on []"),
        ({0: b"a a"}, "1 lost, 0 duplicated or unexpected, 0 out of order; from position 1 on"),
        ({0: b"a b a a"}, "0 lost, 1 duplicated or unexpected, 0 out of order; from position 3"),
        ({0: b"b a a"}, "0 lost, 0 duplicated or unexpected, 1 out of order; from position 0"),
        ({0: b"a b a", 1: b"a"}, "1: 0 lost, 1 duplicated or unexpected"),
    ],
)
def test_each_kind_of_loss_is_reported(found, told):
    values = {partition: text.split() for partition, text in found.items()}
    findings = losses("words", {0: [b"a", b"b", b"a"]}, values)
    assert len(findings) == bool(told)
    assert told in "".join(findings)
