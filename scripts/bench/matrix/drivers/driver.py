"""driver.py threads|asyncio: the matrix's driver in Python. driver.mjs describes the protocol."""

import asyncio
import contextlib
import itertools
import json
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import muster

STEPS = ("reserve", "charge", "ship")
CALL_TIMEOUT_S = 60
# The library of an older revision can only wait for each event.
HAS_FLUSH = hasattr(muster.Client, "flush")


def say(reply):
    print(json.dumps(reply), flush=True)


def now_ms():
    return time.time() * 1_000


class Batch:
    """A request, which counts and checks the values that it receives. Threads may share it."""

    def __init__(self, line):
        request = json.loads(line)
        self.op = request["op"]
        self.name = request["name"]
        self.count = request["count"]
        self.in_flight = request["inFlight"]
        self.value = request["value"]
        self._tickets = itertools.count()
        self._received = itertools.count(1)
        self._last = None
        self._is_wrong = False
        self._tokens = {}
        self._started_at = now_ms()
        self._ended_at = None

    def has_work(self):
        return next(self._tickets) < self.count

    def add(self, value):
        """Returns whether that was the last value."""
        if value["id"] != self.value["id"]:
            self._is_wrong = True
        self._last = value
        is_last = next(self._received) == self.count
        if is_last:
            self._ended_at = now_ms()
        return is_last

    def add_token(self, slot, token):
        assert token > self._tokens.get(slot, 0), "The fencing token did not grow"
        self._tokens[slot] = token

    def check(self):
        ended_at = self._ended_at or now_ms()
        if self.op not in ("write", "put", "events", "locks", "serve"):
            received = next(self._received) - 1
            assert received == self.count, f"Received {received} values"
            assert not self._is_wrong and self._last == self.value, "Received a wrong value"
        return {"startedAt": self._started_at, "endedAt": ended_at}


def chunks(request):
    yield from itertools.repeat(request["value"], request["count"])


class Threads:
    """The loads, through the blocking client."""

    def __init__(self, client):
        self.client = client

    def repeat(self, batch, action):
        def loop(slot):
            while batch.has_work():
                action(slot)

        with ThreadPoolExecutor(batch.in_flight) as pool:
            list(pool.map(loop, range(batch.in_flight)))

    def write(self, batch):
        self.repeat(batch, lambda slot: self.client.kv.put(f"{batch.name}/{slot}", batch.value))

    def read(self, batch):
        self.repeat(batch, lambda slot: batch.add(self.client.kv.get(f"{batch.name}/{slot}").value))

    def call(self, batch):
        def action(_):
            batch.add(self.client.call(f"{batch.name}.echo", batch.value, timeout=CALL_TIMEOUT_S))

        self.repeat(batch, action)

    def put(self, batch):
        queue = self.client.queue(batch.name)
        self.repeat(batch, lambda _: queue.put(batch.value))

    def jobs(self, batch, steps=()):
        cancelled = muster.Cancellation()

        def handle(job):
            for step in steps:
                assert job.step(step, lambda: job.body["id"]) == job.body["id"]
            if batch.add(job.body):
                cancelled.set()

        self.client.queue(batch.name).work(handle, batch.in_flight, cancelled)

    def workflows(self, batch):
        self.jobs(batch, STEPS)

    def events(self, batch):
        publish = self.client.publish_nowait if HAS_FLUSH else self.client.publish
        for _ in range(batch.count):
            publish(batch.name, batch.value)
        if HAS_FLUSH:
            self.client.flush()

    def locks(self, batch):
        def action(slot):
            with self.client.lock(f"{batch.name}/{slot}") as lock:
                batch.add_token(slot, lock.token)

        self.repeat(batch, action)

    def watch(self, batch):
        with self.client.kv.watch(prefix=batch.name) as changes:
            say({})
            for change in changes:
                if batch.add(change.value):
                    break

    def streams(self, batch):
        request = {"count": batch.count, "value": batch.value}
        with self.client.stream(f"{batch.name}.chunks", request) as stream:
            for chunk in stream:
                batch.add(chunk)

    def serve(self, batch):
        app = muster.Services()
        app.service(f"{batch.name}.echo")(lambda body: body)
        app.service(f"{batch.name}.chunks")(chunks)
        threading.Thread(target=self.client.serve, args=(app, batch.in_flight), daemon=True).start()


class Tasks:
    """The same loads, through the asyncio client."""

    def __init__(self, client):
        self.client = client
        self.serving = None

    async def repeat(self, batch, action):
        async def loop(slot):
            while batch.has_work():
                await action(slot)

        await asyncio.gather(*map(loop, range(batch.in_flight)))

    async def write(self, batch):
        kv = self.client.kv
        await self.repeat(batch, lambda slot: kv.put(f"{batch.name}/{slot}", batch.value))

    async def read(self, batch):
        async def action(slot):
            batch.add((await self.client.kv.get(f"{batch.name}/{slot}")).value)

        await self.repeat(batch, action)

    async def call(self, batch):
        async def action(_):
            service = f"{batch.name}.echo"
            batch.add(await self.client.call(service, batch.value, timeout=CALL_TIMEOUT_S))

        await self.repeat(batch, action)

    async def put(self, batch):
        queue = self.client.queue(batch.name)
        await self.repeat(batch, lambda _: queue.put(batch.value))

    async def jobs(self, batch, steps=()):
        async def handle(job):
            async def action():
                return job.body["id"]

            for step in steps:
                assert await job.step(step, action) == job.body["id"]
            if batch.add(job.body):
                worker.cancel()

        worker = asyncio.create_task(self.client.queue(batch.name).work(handle, batch.in_flight))
        with contextlib.suppress(asyncio.CancelledError):
            await worker

    async def workflows(self, batch):
        await self.jobs(batch, STEPS)

    async def events(self, batch):
        for _ in range(batch.count):
            if HAS_FLUSH:
                self.client.publish_nowait(batch.name, batch.value)
            else:
                await self.client.publish(batch.name, batch.value)
        if HAS_FLUSH:
            await self.client.flush()

    async def locks(self, batch):
        async def action(slot):
            async with self.client.lock(f"{batch.name}/{slot}") as lock:
                batch.add_token(slot, lock.token)

        await self.repeat(batch, action)

    async def watch(self, batch):
        async with self.client.kv.watch(prefix=batch.name) as changes:
            say({})
            async for change in changes:
                if batch.add(change.value):
                    break

    async def streams(self, batch):
        request = {"count": batch.count, "value": batch.value}
        async with self.client.stream(f"{batch.name}.chunks", request) as stream:
            async for chunk in stream:
                batch.add(chunk)

    async def serve(self, batch):
        app = muster.Services()

        @app.service(f"{batch.name}.echo")
        async def echo(body):
            return body

        @app.service(f"{batch.name}.chunks")
        async def stream(request):
            for chunk in chunks(request):
                yield chunk

        self.serving = asyncio.create_task(self.client.serve(app, batch.in_flight))


@contextlib.contextmanager
def answering(line):
    batch = Batch(line)
    try:
        yield batch
        say(batch.check())
    except Exception as error:
        say({"error": repr(error)})


def run_threads():
    with muster.Client() as client:
        loads = Threads(client)
        say({})
        for line in sys.stdin.buffer:
            with answering(line) as batch:
                getattr(loads, batch.op)(batch)


async def run_tasks():
    async with muster.AsyncClient() as client:
        loads = Tasks(client)
        say({})
        while line := await asyncio.get_running_loop().run_in_executor(
            None, sys.stdin.buffer.readline
        ):
            with answering(line) as batch:
                await getattr(loads, batch.op)(batch)


if sys.argv[1] == "asyncio":
    asyncio.run(run_tasks())
else:
    run_threads()
