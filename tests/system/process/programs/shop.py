"""A web service that writes each order that it gets, and answers when it is safe."""

from __future__ import annotations

import asyncio
import signal
import sys

import pegel


async def take_order(client: pegel.AsyncClient, order: bytes) -> tuple[str, str]:
    """The status and the text of the response."""
    try:
        where = await client.send("orders", order)
    except pegel.PegelError as error:
        return ("503 Service Unavailable" if error.retriable else "500 Error"), str(error)
    return "201 Created", f"{where.partition} {where.offset}"


async def main(bootstrap: str) -> None:
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    requests: set[asyncio.Task[None]] = set()

    async with pegel.AsyncClient(bootstrap) as client:

        async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            head = await reader.readuntil(b"\r\n\r\n")
            size = int(head.lower().split(b"content-length:")[1].split()[0])
            status, text = await take_order(client, await reader.readexactly(size))
            writer.write(f"HTTP/1.0 {status}\r\n\r\n{text}".encode())
            await writer.drain()
            writer.close()

        def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            task = asyncio.create_task(answer(reader, writer))
            requests.add(task)
            task.add_done_callback(requests.discard)

        server = await asyncio.start_server(accept, "127.0.0.1", 0)
        print(server.sockets[0].getsockname()[1], flush=True)
        await stop.wait()
        server.close()
        await asyncio.gather(*requests)


asyncio.run(main(sys.argv[1]))
