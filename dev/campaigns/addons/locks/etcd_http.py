"""One connection to etcd's JSON interface, which etcd and Pegel both serve."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncGenerator
from typing import Any

import h11

from pegel.errors import PegelError

_READ_BYTES = 64 * 1024


class HttpError(PegelError):
    """The server refused a request, or broke the connection; ``status`` 0: there is none."""

    def __init__(self, message: str, status: int = 0) -> None:
        super().__init__(message)
        self.status = status


class JsonConnection:
    """One request at a time; it connects again if the last one broke the connection."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None
        self._http = h11.Connection(h11.CLIENT)

    async def ask(self, path: str, **body: object) -> Any:
        """The response of one request. Raises HttpError."""
        try:
            reader = await self._send(path, body)
            return json.loads(b"".join([data async for data in self._data(reader)]))
        except (OSError, h11.RemoteProtocolError) as error:
            self.close()
            raise HttpError(f"{self._address} broke the connection: {error}") from None
        except BaseException:
            self.close()  # the response would be taken for that of the next request
            raise

    def close(self) -> None:
        if self._streams is not None:
            self._streams[1].close()
            self._streams = None

    async def _send(self, path: str, body: dict[str, object]) -> asyncio.StreamReader:
        """Where to read the content of the response."""
        is_reusable = self._http.our_state is self._http.their_state is h11.DONE
        if self._streams is None or self._streams[0].at_eof() or not is_reusable:
            self.close()
            host, _, port = self._address.rpartition(":")
            self._streams = await asyncio.open_connection(host, int(port))
            self._http = h11.Connection(h11.CLIENT)
        else:
            self._http.start_next_cycle()
        reader, writer = self._streams
        data = json.dumps(body).encode()
        headers = {
            "host": self._address,
            "content-type": "application/json",
            "content-length": str(len(data)),
        }
        request = h11.Request(method="POST", target=f"/v3/{path}", headers=[*headers.items()])
        events = (request, h11.Data(data), h11.EndOfMessage())
        writer.write(b"".join(self._http.send(event) or b"" for event in events))  # one packet
        response = await self._event(reader)
        assert isinstance(response, h11.Response)
        if response.status_code != 200:
            said = b"".join([data async for data in self._data(reader)])
            self.close()
            raise HttpError(f"{path}: {said.decode(errors='replace')}", response.status_code)
        return reader

    async def _data(self, reader: asyncio.StreamReader) -> AsyncGenerator[bytes, None]:
        while isinstance(event := await self._event(reader), h11.Data):
            yield bytes(event.data)

    async def _event(self, reader: asyncio.StreamReader) -> object:
        while (event := self._http.next_event()) is h11.NEED_DATA:
            self._http.receive_data(await reader.read(_READ_BYTES))
        return event
