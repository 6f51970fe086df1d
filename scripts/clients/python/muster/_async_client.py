"""The asyncio client: the blocking client's operations, run by tasks."""

from __future__ import annotations

import math
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, AsyncIterator, Awaitable, Callable, Coroutine

from ._async_job import AsyncJob, AsyncJobHandler
from ._client import Client
from ._deadline import Cancellation, Deadline, task_cancellation
from ._errors import ClusterError
from ._events import AsyncSubscription, Subscription
from ._kv import KV
from ._lease import LEASE_TTL_S, Lease
from ._lock import Lock
from ._operations import T, operation_of
from ._participant import ParticipantHooks
from ._peer import Handlers
from ._queue import Queue, Schedule
from ._sigterm import SIGTERM_DRAIN
from ._stream import AsyncStream, Stream
from ._threads import CoroutineRunner, in_task, in_thread
from ._transaction import AsyncTransaction, Committed, Transaction
from ._watch import Change, Watch
from ._worker import blocking_handlers

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Semaphore

    from typing_extensions import ParamSpec

    P = ParamSpec("P")

ASYNC_OPERATIONS = (
    256  # In flight per client, as a node limits them too. Further ones wait their turn.
)


class AsyncAdapter:
    """Turns blocking methods that have a timeout into coroutines with the same signature."""

    def __init__(self) -> None:
        self._slots: dict[AbstractEventLoop, Semaphore] = {}

    def __call__(self, method: Callable[P, T]) -> Callable[P, Coroutine[Any, Any, T]]:
        import asyncio

        async def run(*args: P.args, **kwargs: P.kwargs) -> T:
            loop = asyncio.get_running_loop()
            slots = self._slots.get(loop) or asyncio.Semaphore(ASYNC_OPERATIONS)
            self._slots = {loop: slots}  # A semaphore works on one loop only.
            async with slots:
                return await in_task(operation_of(method)(*args, **kwargs))

        run.__doc__ = method.__doc__
        return run


class AsyncWatch:
    """A `Watch` for `async for`. Cancelling a wait loses no change."""

    def __init__(self, watch: Watch) -> None:
        self._watch = watch
        self.close = watch.close

    def __aiter__(self) -> AsyncWatch:
        return self

    async def __anext__(self) -> Change:
        watch = self._watch
        if not watch._changes and not await in_task(operation_of(watch.wait)()):
            raise StopAsyncIteration
        if watch._session.deadline(None, watch._closed).cancelled:
            raise StopAsyncIteration
        return watch._changes.popleft()


class AsyncKV:
    """The methods of `KV` as coroutines."""

    def __init__(self, kv: KV, adapt: AsyncAdapter) -> None:
        self.get = adapt(kv.get)
        self.list = adapt(kv.list)
        self.put = adapt(kv.put)
        self.delete = adapt(kv.delete)
        self.compare_and_set = adapt(kv.compare_and_set)
        self.transaction = adapt(kv.transaction)
        self._watch = adapt(kv.watch)

    @asynccontextmanager
    async def watch(
        self, key: str | None = None, *, prefix: str | None = None, from_revision: int | None = None
    ) -> AsyncIterator[AsyncWatch]:
        """Watches from the start of the block, or from a revision."""
        with await self._watch(key, prefix=prefix, from_revision=from_revision) as watch:
            yield AsyncWatch(watch)


class AsyncLease:
    """A `Lease` inside `async with`."""

    def __init__(self, lease: Lease) -> None:
        self.id = lease.id
        self._lease = lease

    @property
    def held(self) -> bool:
        return self._lease.held

    async def wait_lost(self) -> bool:
        """Waits for the end: returns True on loss, False if the block was left first."""
        ended = self._lease.ended

        async def wait() -> None:
            await Deadline(None, ended, task_cancellation.get()).pause(math.inf)

        await in_task(wait())
        return self._lease.lost.is_set()


class AsyncLock:
    """A `Lock` inside `async with`."""

    def __init__(self, lock: Lock) -> None:
        self.name = lock.name
        self.token = lock.token
        self.lease = AsyncLease(lock.lease)
        self.wait_lost = self.lease.wait_lost

    @property
    def held(self) -> bool:
        return self.lease.held


class AsyncQueue:
    """The methods of `Queue` as coroutines."""

    def __init__(self, queue: Queue, adapt: AsyncAdapter) -> None:
        self.name = queue.name
        self._queue = queue
        self.create = adapt(queue.create)
        self.alter = adapt(queue.alter)
        self.show = adapt(queue.show)
        self.pause = adapt(queue.pause)
        self.resume = adapt(queue.resume)
        self.delete = adapt(queue.delete)
        self.put = adapt(queue.put)
        self.put_many = adapt(queue.put_many)
        self.job = adapt(queue.job)
        self.steps = adapt(queue.steps)
        self.timeline = adapt(queue.timeline)
        self.signal = adapt(queue.signal)
        self.rerun = adapt(queue.rerun)
        self.peek = adapt(queue.peek)
        self.cancel = adapt(queue.cancel)
        self.retry = adapt(queue.retry)
        self.move = adapt(queue.move)
        self.purge = adapt(queue.purge)

    async def result(self, id: str, *, timeout: float | None = None) -> Any:
        """See `Queue.result`."""
        return await in_task(operation_of(self._queue.result)(id, timeout=timeout))

    async def work(
        self, handler: Callable[[AsyncJob], Awaitable[Any]], concurrency: int = 1, **options: Any
    ) -> None:
        """Runs the handler on this event loop until the task is cancelled; see `Queue.work`."""
        import asyncio

        runner = CoroutineRunner(asyncio.get_running_loop())
        bound = AsyncJobHandler(handler, runner)
        for name in options.keys() & {"on_error", "on_failure"}:
            options[name] = runner.blocking(options[name])
        with SIGTERM_DRAIN.handling():
            await in_thread(lambda: self._queue.work(bound, concurrency, **options))


class AsyncSchedule:
    """The methods of `Schedule` as coroutines."""

    def __init__(self, schedule: Schedule, adapt: AsyncAdapter) -> None:
        self.name = schedule.name
        self.set = adapt(schedule.set)
        self.show = adapt(schedule.show)
        self.run = adapt(schedule.run)
        self.pause = adapt(schedule.pause)
        self.resume = adapt(schedule.resume)
        self.remove = adapt(schedule.remove)


class AsyncClient:
    """`Client` for asyncio. Cancelling a task cancels its operation."""

    def __init__(self, *addresses: str, token: str | None = None, authority: str = "") -> None:
        self._client = Client(*addresses, token=token, authority=authority)
        adapt = self._adapt = AsyncAdapter()
        self.call = adapt(self._client.call)
        self.publish = adapt(self._client.publish)
        self.flush = adapt(self._client.flush)
        self.members = adapt(self._client.members)
        self.queues = adapt(self._client.queues)
        self.schedules = adapt(self._client.schedules)
        self.kv = AsyncKV(self._client.kv, adapt)

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """See `Client.close`."""
        await in_thread(self._client.close)

    def publish_nowait(self, topic: str, body: Any = None) -> None:
        """See `Client.publish_nowait`. Instead of waiting for room, it raises OVERLOADED."""
        publisher = self._client._session().publisher
        if not publisher.has_room:
            reason = f'Cannot publish on "{topic}": too many events are unsent; await flush()'
            raise ClusterError("OVERLOADED", reason, True, started=False)
        publisher.add(topic, body)

    @asynccontextmanager
    async def stream(
        self, service: str, body: Any = None, timeout: float | None = None, **options: Any
    ) -> AsyncIterator[AsyncStream]:
        """Keeps a stream open for the block; see `Client.stream`."""
        with await in_task(
            operation_of(self._client.stream)(service, body, timeout, **options), Stream.close
        ) as stream:
            yield AsyncStream(stream)

    @asynccontextmanager
    async def subscribe(
        self, pattern: str, *, group: str | None = None
    ) -> AsyncIterator[AsyncSubscription]:
        """Subscribes for the block; see `Client.subscribe`."""
        with await in_task(
            operation_of(self._client.subscribe)(pattern, group=group), Subscription.close
        ) as subscription:
            yield AsyncSubscription(subscription)

    @asynccontextmanager
    async def notifications(self) -> AsyncIterator[AsyncSubscription]:
        """Receives notifications for the block; see `Client.notifications`."""
        with await in_task(
            operation_of(self._client.notifications)(), Subscription.close
        ) as subscription:
            yield AsyncSubscription(subscription)

    @asynccontextmanager
    async def lease(self, ttl: float = LEASE_TTL_S) -> AsyncIterator[AsyncLease]:
        """Holds a lease for the block; see `Client.lease`."""
        lease = await in_task(operation_of(self._client.lease)(ttl), Lease.revoke)
        try:
            yield AsyncLease(lease)
            lease.check()
        finally:
            await in_task(operation_of(lease.revoke)())

    @asynccontextmanager
    async def lock(
        self,
        name: str,
        *,
        ttl: float = LEASE_TTL_S,
        wait: bool = True,
        timeout: float | None = None,
    ) -> AsyncIterator[AsyncLock]:
        """Holds a lock for the block; see `Client.lock`."""
        lock = await in_task(
            operation_of(self._client.lock)(name, ttl=ttl, wait=wait, timeout=timeout), Lock.release
        )
        try:
            yield AsyncLock(lock)
            lock.lease.check()
        finally:
            await in_task(operation_of(lock.lease.revoke)())

    def queue(self, name: str) -> AsyncQueue:
        """See `Client.queue`."""
        return AsyncQueue(self._client.queue(name), self._adapt)

    def schedule(self, name: str) -> AsyncSchedule:
        """See `Client.schedule`."""
        return AsyncSchedule(self._client.schedule(name), self._adapt)

    async def transact(
        self, work: Callable[[AsyncTransaction], Coroutine[Any, Any, Any]], **options: Any
    ) -> Committed:
        """See `Client.transact`. If the task is cancelled after `work`, it may have committed."""
        import asyncio

        runner = CoroutineRunner(asyncio.get_running_loop())

        def run(tx: Transaction) -> Any:
            return runner.run(work(AsyncTransaction(tx)), task_cancellation.get() or Cancellation())

        return await in_thread(lambda: self._client.transact(run, **options))

    async def serve(
        self,
        handlers: Handlers,
        concurrency: int = 1,
        *,
        transactional: bool | ParticipantHooks = False,
    ) -> None:
        """Offers services until the task is cancelled. Async handlers run on this event loop."""
        import asyncio

        bound = blocking_handlers(handlers, CoroutineRunner(asyncio.get_running_loop()))
        await in_thread(lambda: self._client.serve(bound, concurrency, transactional=transactional))
