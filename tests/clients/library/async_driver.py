"""Lets the drivers, which block, use an `AsyncClient`."""

import asyncio
import inspect
import threading
from contextlib import contextmanager
from types import SimpleNamespace

import muster

loop = asyncio.new_event_loop()
threading.Thread(target=loop.run_forever, daemon=True).start()


def run(awaitable):
    async def wait():
        return await awaitable

    return asyncio.run_coroutine_threadsafe(wait(), loop).result()


class Awaited:
    """Runs an object's coroutine methods on the event loop."""

    def __init__(self, target):
        self._target = target

    def __getattr__(self, name):
        member = getattr(self._target, name)
        if not inspect.iscoroutinefunction(member):
            return member
        return lambda *arguments, **options: run(member(*arguments, **options))


class AwaitedKV(Awaited):
    @contextmanager
    def watch(self, **options):
        block = self._target.watch(**options)
        changes = run(block.__aenter__())
        try:
            yield iter(lambda: run(changes.__anext__()), None)
        finally:
            run(block.__aexit__(None, None, None))


class Held(Awaited):
    """A lock or lease, inside its `async with` block."""

    def __init__(self, block):
        super().__init__(run(block.__aenter__()))
        self._block = block
        self.lost = SimpleNamespace(wait=self.wait_lost, is_set=lambda: not self.held)

    def release(self):
        try:
            run(self._block.__aexit__(None, None, None))
        except muster.ClusterError:
            return False
        return True

    revoke = release


class AwaitedQueue(Awaited):
    def work(self, *arguments, **options):
        """Only the blocking client's `work` takes handlers of both kinds."""
        self._target._queue.work(*arguments, **options)


class AwaitedClient(Awaited):
    def __init__(self, *addresses):
        super().__init__(muster.AsyncClient(*addresses))
        self.kv = AwaitedKV(self._target.kv)

    def queue(self, name):
        return AwaitedQueue(self._target.queue(name))

    def schedule(self, name):
        return Awaited(self._target.schedule(name))

    def lease(self, ttl):
        return Held(self._target.lease(ttl))

    def lock(self, name, **options):
        return Held(self._target.lock(name, **options))
