"""A web shop with its worker in the same process: python web.py PORT

POST /orders/7?cups=2 stores an order, and the worker brews it. GET /health says whether the worker still runs.
At Ctrl-C or SIGTERM the server answers the open requests, and then the worker finishes the orders that it has begun.
"""

import asyncio
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import ticketrail
import uvicorn
from fastapi import FastAPI, HTTPException

cluster = ticketrail.AsyncCluster(timeout=5)  # a person waits for each call


async def brew(message: ticketrail.ReceivedMessage) -> None:
    order = message.json()
    await asyncio.sleep(0.1 * order["cups"])  # the work
    print(f"order {order['number']} is brewed", flush=True)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    """Runs once in each process of the server, so each has a worker of its own."""
    async with cluster:
        await cluster.create_queue("web.orders", timeout=60)
        async with cluster.work("web.orders", brew, concurrency=20) as app.state.worker:
            yield


app = FastAPI(lifespan=lifespan)


@app.post("/orders/{number}", status_code=202)
async def order(number: int, cups: int = 1) -> dict[str, int]:
    try:
        # A browser that sends this again within five minutes gets the same answer, and no second coffee.
        confirm = await cluster.publish("web.orders", {"number": number, "cups": cups}, request_id=f"order-{number}")
    except (ticketrail.Unavailable, ticketrail.QueueFull) as error:
        raise HTTPException(503, "send the order again") from error
    except ticketrail.Error as error:
        if error.reason == "REQUEST_ID_REUSED":
            raise HTTPException(409, "another order has this number") from error
        raise
    return {"message": confirm.message_id}


@app.get("/health")
async def health() -> dict[str, bool]:
    """A worker outlasts any outage, and ends only if it is refused, for example because its queue was deleted."""
    if not app.state.worker.is_running:
        raise HTTPException(503, "the worker has ended")
    return {"connected": app.state.worker.is_connected}


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    uvicorn.run(app, port=int(sys.argv[1]), log_level="warning")
