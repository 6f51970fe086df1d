"""Async job handlers."""

from __future__ import annotations

import inspect
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Awaitable, Callable, Coroutine, Iterable, NoReturn

from ._job import Job, NewJob
from ._job_run import DRAIN_S, Suspended
from ._operations import T, operation_of
from ._steps import STEP_BACKOFF_S, ChildOutcome, Signal, StepDriver
from ._threads import CoroutineRunner, Outcome, captured, in_task, outcome_of_task

if TYPE_CHECKING:
    from asyncio import Task

QUIET_TURNS = 16  # Of the event loop, in which other tasks may begin their next steps.


class AsyncStepDriver(StepDriver):
    """How steps call and wait in a task."""

    async def call(self, action: Callable[[], Any]) -> Any:
        value = action()
        return await value if inspect.isawaitable(value) else value

    async def send(self, request: Coroutine[Any, Any, T]) -> T:
        return await in_task(request)

    async def meet_branches(self, have_arrived: Callable[[], bool]) -> None:
        await _let_tasks_run()


class AsyncJob:
    """A `Job` whose methods are coroutines. To stop or park the handler, its task is cancelled."""

    def __init__(self, job: Job) -> None:
        self._job = job
        self.queue, self.id, self.token, self.key = job.queue, job.id, job.token, job.key
        self.body, self.attempt, self.message = job.body, job.attempt, job.message
        self.traceparent, self.deadline = job.traceparent, job.deadline
        self.group = job.group
        self._driver = AsyncStepDriver(job._state)
        self._is_unwinding = False

    @property
    def checkpoint(self) -> Any:
        return self._job.checkpoint

    async def save(self, checkpoint: Any) -> None:
        """See `Job.save`."""
        await self._write(self._job.save, checkpoint)

    async def progress(self, progress: Any) -> None:
        """See `Job.progress`."""
        await self._write(self._job.progress, progress)

    async def done(self, *args: Any, **kwargs: Any) -> None:
        """See `Job.done`."""
        await self._write(self._job.done, *args, **kwargs)

    async def fail(self, *args: Any, **kwargs: Any) -> None:
        """See `Job.fail`."""
        await self._write(self._job.fail, *args, **kwargs)

    async def dead(self, *args: Any, **kwargs: Any) -> None:
        """See `Job.dead`."""
        await self._write(self._job.dead, *args, **kwargs)

    async def release(self, delay: float = 0) -> None:
        """See `Job.release`."""
        await self._write(self._job.release, delay)

    async def step(
        self,
        name: str,
        action: Callable[[], Any],
        *,
        attempts: int | None = None,
        backoff: float = STEP_BACKOFF_S,
    ) -> Any:
        """See `Job.step`. The action may be async."""
        step = self._job._steps.step(self._driver, name, action, attempts, backoff)
        return await self._complete(step)

    async def sleep(self, name: str, seconds: float) -> None:
        """See `Job.sleep`."""
        await self._complete(self._job._steps.sleep(self._driver, name, seconds))

    async def wait_for(
        self, name: str, *, signal: str | None = None, timeout: float | None = None
    ) -> Signal | None:
        """See `Job.wait_for`."""
        return await self._complete(self._job._steps.wait_for(self._driver, name, signal, timeout))

    async def children(self, name: str, jobs: Iterable[NewJob]) -> list[ChildOutcome]:
        """See `Job.children`."""
        fields = self._job._job_fields(jobs)
        return await self._complete(self._job._steps.children(self._driver, name, fields))

    async def log(self, message: object) -> None:
        """See `Job.log`."""
        with self._job._state.busy():
            await in_task(self._job._steps.log(message))

    async def _write(self, method: Callable[..., None], *args: Any, **kwargs: Any) -> None:
        import asyncio

        try:
            with self._job._state.busy():  # The job must not park: the task will go on after this.
                await in_task(operation_of(method)(*args, **kwargs))
        except Suspended:
            raise asyncio.CancelledError from None

    async def _complete(self, operation: Awaitable[T]) -> T:
        try:
            return await operation
        except Suspended as suspended:
            waits = suspended.args
        await self._suspend(waits)

    async def _suspend(self, waits: tuple[object, ...]) -> NoReturn:
        """Ends the run once no step runs or begins, and then cancels the handler."""
        import asyncio

        run = self._job._state
        try:
            while True:
                await self._until_idle()
                begun = run.begun
                await _let_tasks_run()
                if run.is_over or (run.begun == begun and not run.running):
                    break
        except asyncio.CancelledError:  # As by a TaskGroup: the job no longer waits for this.
            with run.changed:
                run.waits = [wait for wait in run.waits if wait not in waits]
            raise
        run.park()
        if not self._is_unwinding and not self._job.cancelled.is_set():
            self._is_unwinding = True
            self._job._on_abort()
        await _let_tasks_run()
        raise asyncio.CancelledError

    async def _until_idle(self) -> None:
        import asyncio

        run, loop, idle = self._job._state, asyncio.get_running_loop(), asyncio.Event()

        def wake() -> None:
            with suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(idle.set)

        with run.changed:
            if not run.running:
                return
            run.on_idle.add(wake)
        if run.is_over:  # This may be inside the step that still runs.
            loop.call_later(DRAIN_S, idle.set)
        await idle.wait()


async def _let_tasks_run() -> None:
    import asyncio

    for _ in range(QUIET_TURNS):
        await asyncio.sleep(0)


class AsyncJobHandler:
    """Runs each job in a task. The job stays held until that task has ended."""

    def __init__(
        self, handler: Callable[[AsyncJob], Awaitable[Any]], runner: CoroutineRunner
    ) -> None:
        self._handler, self._runner = handler, runner

    def start(self, jobs: list[Job], on_end: Callable[[Job, Outcome], object]) -> None:
        """Any thread may call it. `on_end` must not block."""
        unstarted = jobs[:]
        running: set[Job] = set()

        def release_unstarted(outcome: Outcome) -> None:
            for job in unstarted:  # The event loop has ended.
                job._abort()
                on_end(job, outcome)

        def end(job: Job, task: Task[Outcome]) -> None:
            running.remove(job)
            job._on_abort = lambda: None
            if not task.cancelled() and task.exception():  # Ctrl-C is no failure of the job.
                job._abort()
            on_end(job, outcome_of_task(task))

        async def run() -> None:
            import asyncio

            tasks = [self._start_task(job, end) for job in unstarted]
            running.update(unstarted)
            unstarted.clear()
            try:
                await asyncio.wait(tasks)
            except asyncio.CancelledError:  # The event loop is shutting down: that is no failure.
                for job in running:
                    job._on_abort = lambda: None
                    job._abort()

        self._runner.start(run, release_unstarted)

    def _start_task(self, job: Job, end: Callable[[Job, Task[Outcome]], None]) -> Task[Outcome]:
        import asyncio

        task = asyncio.create_task(captured(partial(self._handle, job)))
        task.add_done_callback(partial(end, job))

        def cancel() -> None:
            with suppress(RuntimeError):  # The loop is closed.
                task.get_loop().call_soon_threadsafe(task.cancel)

        job._on_abort = cancel
        if job.cancelled.is_set():
            task.cancel()
        return task

    async def _handle(self, job: Job) -> Any:
        try:
            if "workflow" in job.message:
                await in_task(job._steps.load())
            result = self._handler(AsyncJob(job))
            return await result if inspect.isawaitable(result) else result
        finally:
            job._state.has_handler_ended = True
