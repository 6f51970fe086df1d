"""Async job handlers."""

from __future__ import annotations

import inspect
from contextlib import suppress
from typing import Any, Awaitable, Callable

from ._deadline import Cancellation
from ._job import Job
from ._threads import CoroutineRunner, captured, in_thread


class AsyncJob:
    """A `Job` whose methods are coroutines. To stop the handler, its task is cancelled."""

    def __init__(self, job: Job) -> None:
        self._job = job
        self.queue, self.id, self.token, self.key = job.queue, job.id, job.token, job.key
        self.body, self.attempt, self.message = job.body, job.attempt, job.message
        self.traceparent, self.deadline = job.traceparent, job.deadline
        self.save, self.progress, self.done, self.fail, self.dead, self.release = (
            _awaitable(job.save),
            _awaitable(job.progress),
            _awaitable(job.done),
            _awaitable(job.fail),
            _awaitable(job.dead),
            _awaitable(job.release),
        )

    @property
    def checkpoint(self) -> Any:
        return self._job.checkpoint

    async def step(self, name: str, action: Callable[[], Any]) -> Any:
        """See `Job.step`. The action may be async."""
        with self._job._stepping(name) as key:
            if self._job._needs_step(key):
                value = action()
                if inspect.isawaitable(value):
                    value = await value
                await in_thread(lambda: self._job._save_step(key, value))
            return self._job._step_value(key)


def _awaitable(method: Callable[..., None]) -> Callable[..., Awaitable[None]]:
    return lambda *args, **kwargs: in_thread(lambda: method(*args, **kwargs))


def blocking_job_handler(
    handler: Callable[[AsyncJob], Awaitable[Any]], runner: CoroutineRunner
) -> Callable[[Job], Any]:
    """Returns a handler that waits for the task to end, so that the job stays held until then."""
    import asyncio

    async def handle(job: Job) -> Any:
        result = handler(AsyncJob(job))
        return await result if inspect.isawaitable(result) else result

    async def run(job: Job) -> Any:
        task = asyncio.create_task(captured(handle(job)))

        def cancel() -> None:
            with suppress(RuntimeError):  # The loop is closed.
                task.get_loop().call_soon_threadsafe(task.cancel)

        job._on_abort = cancel
        if job.cancelled.is_set():
            task.cancel()
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:  # The event loop is shutting down: that is no failure.
            job._on_abort = lambda: None
            job._abort()
        return (await task).result()

    return lambda job: runner.run(run(job), Cancellation())
