"""Names that are not UTF-8 are read as Kafka reads them."""

import pytest

from pegel.protocol.codec import decode_request, encode_request, read_request_header
from pegel.protocol.errors import ProtocolError
from pegel.protocol.messages.heartbeat import HeartbeatRequest


def _in_latin_1(client_id, group_id):
    """Decode a request in which each question mark of the names is a Latin-1 umlaut."""
    frame = b"".join(encode_request(HeartbeatRequest(group_id=group_id), 0, 1, client_id))
    frame = memoryview(frame[4:].replace(b"?", b"\xfc"))
    header = read_request_header(frame)
    return header.client_id, decode_request(header, frame).group_id


def test_a_byte_that_is_not_utf_8_is_replaced():
    assert _in_latin_1("B?ro", "Gr?n") == ("B\ufffdro", "Gr\ufffdn")


@pytest.mark.parametrize("names", [("?" * 11_000, "group"), ("client", "?" * 11_000)])
def test_a_name_that_would_not_fit_into_a_response_is_refused(names):
    with pytest.raises(ProtocolError, match="utf-8"):
        _in_latin_1(*names)
