"""What examples/python/convert.py does, with asyncio, for tests/tests/processes/programs.rs: `convert_async.py QUEUE`."""

import asyncio
import sys

import ticketrail


async def convert(message: ticketrail.ReceivedMessage) -> None:
    milliseconds, name = message.text().split(" ", 1)
    print("began", name, flush=True)
    await asyncio.sleep(int(milliseconds) / 1_000)
    print("converted", name, flush=True)


async def main(queue: str) -> None:
    async with ticketrail.AsyncCluster() as cluster:
        await cluster.work(queue, convert).run()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
