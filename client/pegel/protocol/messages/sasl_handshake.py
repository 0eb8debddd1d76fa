"""SaslHandshake (API 17), versions 0 to 1.

After version 0, the tokens follow as bare frames; after version 1, in SaslAuthenticate requests.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, array, int16, string


class SaslHandshakeRequest(Message):
    mechanism: str = string("0+")


class SaslHandshakeResponse(Message):
    error_code: int = int16("0+")
    mechanisms: list[str] = array("string", "0+")
