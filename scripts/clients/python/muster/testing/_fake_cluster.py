"""Runs handlers and workflows without a cluster.

The client code is the real one; only the member and the queue engine behind it are replaced.
"""

from __future__ import annotations

import asyncio
import inspect
from contextlib import contextmanager
from typing import Any, Awaitable, Callable, Iterator, Mapping, NamedTuple, Sequence

from .._async_client import AsyncClient
from .._async_job import AsyncJob, AsyncJobHandler
from .._client import Client
from .._codec import Message, milliseconds, without_none
from .._deadline import Cancellation, Deadline, Inbox, task_cancellation
from .._errors import ClusterError, unwrap
from .._peer import Peer
from .._pool import spawn
from .._threads import CoroutineRunner, in_thread
from .._worker import Services, blocking_handlers
from ._fake_job import FakeJob, FakeSignal, JobResult
from ._fake_member import (
    FAKE_ADDRESS,
    Answer,
    FakeMember,
    MemoryChannel,
    Supplied,
    copied,
    redirect,
)

RUN_TIMEOUT_S = 10  # Of real time for a handler or a whole job: a hang must fail its test.


class HandlerResult(NamedTuple):
    """What the caller of a handler gets."""

    result: Any = None
    error: ClusterError | None = None


class FakeCluster:
    """Stands in for a cluster, in memory.

    `replies` has what calls get, by service: a value, an exception, or a function of the body.
    A run raises AssertionError if it needs something that was not supplied, or does not end.
    """

    _runner = CoroutineRunner()  # Shared, because its thread and event loop never end.

    def __init__(self, replies: Mapping[str, Any] | None = None) -> None:
        self._member = FakeMember(Supplied(replies, self._runner))
        self.client = _client_of(self._member.answer)  # It can call, publish and enqueue.
        self.calls = self._member.calls  # Pairs of service and body, including forwards.
        self.events = self._member.events  # Pairs of topic and body.
        self.jobs = self._member.jobs  # Those enqueued, apart from children. They do not run.

    def __enter__(self) -> FakeCluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the client."""
        self.client.close()

    def run_handler(
        self, handler: Callable[..., Any], body: Any = None, *, timeout: float = RUN_TIMEOUT_S
    ) -> HandlerResult:
        """Calls a service's handler, `f(body)` or `f(body, call)`, once."""
        services = Services()
        if any(p.kind is p.VAR_POSITIONAL for p in inspect.signature(handler).parameters.values()):
            services["test"] = handler  # Such as one taken from `Services`.
        else:
            services.service("test")(handler)
        call = {"type": "call", "id": 1, "service": "test", "body": copied(body)}
        answers = Inbox()

        def answer(message: Message) -> Message | None:
            if message["type"] not in ("reply", "error"):
                return self._member.answer(message)
            answers.put(message)
            return None

        channel = MemoryChannel(answer)
        peer = Peer(channel)
        with self._checked():
            peer.start(blocking_handlers(services, self._runner), 1)
            # The handler's own deadline is later, so that a hang is always reported as one.
            channel.put({**call, "timeoutMs": milliseconds(timeout + 1)})
            try:
                reply = Deadline(timeout, task_cancellation.get()).receive(answers)
                if reply is None:
                    raise _late("handler", timeout)
                if "forward" in reply:
                    return HandlerResult(self.client.call(reply["forward"], reply["body"], timeout))
                return HandlerResult(unwrap(reply))
            except ClusterError as error:
                return HandlerResult(error=error)
            finally:
                peer.close()

    def run_job(
        self,
        handler: Callable[[Any], Any] | AsyncJobHandler,
        body: Any = None,
        *,
        signals: Sequence[FakeSignal] = (),
        children: Mapping[str, Any] | None = None,
        cancel_at: str | None = None,
        attempts: int = 5,
        queue: str = "test",
        key: str | None = None,
        group: str | None = None,
        timeout: float = RUN_TIMEOUT_S,
    ) -> JobResult:
        """Runs a job to its end. Its handler runs again after each wait and failure.

        `children` has their results by queue, in the form of `replies`. The job is cancelled when
        it parks on the sleep, wait, children or retrying step named `cancel_at`.
        """
        if not all(isinstance(signal, FakeSignal) for signal in signals):
            raise TypeError('Invalid signals: expected a list like [FakeSignal("approval", value)]')
        if inspect.iscoroutinefunction(handler):  # `work` would start an event loop for each job.
            handler = AsyncJobHandler(handler, self._runner)
        payload = {"body": copied(body), **without_none(key=key, group=group)}
        supplied = Supplied(children, self._runner)
        job = FakeJob(payload, signals, supplied, cancel_at, attempts, self.jobs)
        consumer = _client_of(job.answer)
        errors: list[Exception] = []
        stopped = Cancellation()

        def work() -> None:
            try:
                consumer.queue(queue).work(
                    handler, 1, job.ended, drain=timeout, on_failure=lambda *_: None
                )
            except Exception as error:
                errors.append(error)
                job.ended.set()
            finally:
                stopped.set()

        with self._checked(), consumer:
            spawn(work)
            Deadline(None, job.ended, task_cancellation.get()).sleep(timeout)
            if not job.ended.is_set():
                job.ended.set()
                raise _late("job", timeout)
            stopped.wait(timeout)  # A handler may go on after it has settled its job.
            if errors:
                raise errors[0]
            if job.stuck:  # It may be the child of another job, which must fail too.
                self._member.missing.append(job.stuck)
        return job.run

    @contextmanager
    def _checked(self) -> Iterator[None]:
        """What the test has not supplied is the cause of whatever else went wrong."""
        before = len(self._member.missing)
        try:
            yield
        finally:
            if missing := self._member.missing[before:]:
                raise AssertionError(missing[0])


class _OnTestLoop(FakeCluster):
    def __init__(self, replies: Mapping[str, Any] | None) -> None:
        self._runner = CoroutineRunner()
        super().__init__(replies)


class AsyncFakeCluster:
    """`FakeCluster` for asyncio. Handlers and supplied coroutines run on the test's event loop."""

    def __init__(self, replies: Mapping[str, Any] | None = None) -> None:
        fake = self._fake = _OnTestLoop(replies)
        self.client = AsyncClient(str(FAKE_ADDRESS), token="")
        redirect(self.client._client, fake._member.answer)
        self.calls, self.events, self.jobs = fake.calls, fake.events, fake.jobs

    async def __aenter__(self) -> AsyncFakeCluster:
        self._runner()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the client."""
        await self.client.close()
        self._fake.close()

    async def run_handler(
        self, handler: Callable[..., Any], body: Any = None, *, timeout: float = RUN_TIMEOUT_S
    ) -> HandlerResult:
        """See `FakeCluster.run_handler`."""
        self._runner()
        return await in_thread(lambda: self._fake.run_handler(handler, body, timeout=timeout))

    async def run_job(
        self, handler: Callable[[AsyncJob], Awaitable[Any]], body: Any = None, **scenario: Any
    ) -> JobResult:
        """See `FakeCluster.run_job`."""
        bound = AsyncJobHandler(handler, self._runner())
        return await in_thread(lambda: self._fake.run_job(bound, body, **scenario))

    def _runner(self) -> CoroutineRunner:
        self._fake._runner._loop = asyncio.get_running_loop()
        return self._fake._runner


def _client_of(answer: Answer) -> Client:
    return redirect(Client(str(FAKE_ADDRESS), token=""), answer)


def _late(what: str, timeout: float) -> AssertionError:
    return AssertionError(
        f"The {what} has not ended after {timeout} s; if it is only slow, raise timeout"
    )
