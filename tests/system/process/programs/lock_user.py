"""Uses a lock and a watch on command, with the client of whichever release is on the path.

Each line of input is a command, and is answered with one line.
"""

import asyncio
import sys

import pegel


async def main(bootstrap: str) -> None:
    options = pegel.ClientOptions(request_timeout=120)
    async with pegel.AsyncClient(bootstrap, options=options) as client:
        changes = client.state.watch("value", from_revision=1)
        while line := await asyncio.to_thread(sys.stdin.readline):
            match line.split():
                case ["lock"]:
                    ownership = await client.lock("job", ttl=600).acquire()
                    print(ownership.token, flush=True)
                case ["unlock"]:
                    await ownership.release()
                    print(flush=True)
                case ["put", value]:
                    await client.state.put("value", value.encode())
                    print(flush=True)
                case ["next"]:
                    print((await anext(changes)).entry.value.decode(), flush=True)
        await changes.aclose()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
