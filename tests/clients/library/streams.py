"""The services of stream_cases.ts. The argument is a member's address."""

import os
import sys

import muster

app = muster.Services()
produced = {"chunks": 0, "running": False}


@app.service
def count(n):
    yield from range(n)
    return "done"


@app.service
def endless(_):
    produced.update(chunks=0, running=True)
    try:
        while True:
            produced["chunks"] += 1
            yield "é" * 511
    finally:
        produced["running"] = False


@app.service
def progress(_):
    return produced


@app.service
def broken(how):
    yield 1
    if how == "large":
        yield "x" * 65_536
    raise muster.ClusterError("SOLD_OUT", "No more")


@app.service
def handover(body, call):
    return call.forward(body["service"], body["body"])


@app.service
async def mirror(_, call):
    async for chunk in call.incoming:
        yield chunk


@app.service
def nested(body, call):
    stream = call.stream(body["service"], call.call("echo", body["body"]))
    yield from stream
    return stream.result()


async def nested_async(body, call):
    async with call.astream(body["service"], body["body"]) as stream:
        async for chunk in stream:
            # Unlike an async generator, a coroutine can also return a result.
            await call.incoming.asend(chunk)
        return await stream.result()


@app.service
async def converse(n):
    async with muster.AsyncClient(sys.argv[1]) as client, client.stream("mirror") as stream:
        total = 0
        for _ in range(n):
            await stream.send("x" * 30_000)
            total += len(await stream.__anext__())
        stream.end()
        assert [chunk async for chunk in stream] == []
        await stream.result()
        return total


@app.service
def announce(event, call):
    call.publish(call.client or "out", event, wait=True)


@app.service
async def overhear(address):
    async with muster.AsyncClient(address, sys.argv[1]) as client:
        heard = []
        async with client.subscribe("news.*", group="g") as events:
            await client.publish("listening")
            async for event in events:
                if isinstance(event, muster.Lost):
                    await client.publish("news.back", "reconnected", wait=True)
                    continue
                heard.append(event.body)
                if event.topic == "news.back":
                    break
        async with client.notifications() as inbox:
            await client.call("announce", "private")
            return [*heard, (await inbox.__anext__()).body]


if "OFFER" in os.environ:
    muster.Client(sys.argv[1]).serve({**app, "nested": nested_async}, concurrency=4)
else:
    muster.serve(app)
