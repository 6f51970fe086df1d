"""The bridge to asyncio, which is imported on first use because it is slow to load."""

from __future__ import annotations

import inspect
import queue
import threading
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Awaitable, Callable, Coroutine, TypeVar

from ._deadline import Cancellation, Deadline, task_cancellation
from ._errors import ClusterError

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

T = TypeVar("T")


def spawn(target: Callable[[], object]) -> threading.Thread:
    thread = threading.Thread(target=target, name="muster", daemon=True)
    thread.start()
    return thread


async def in_thread(operation: Callable[[], T], undo: Callable[[T], object] | None = None) -> T:
    """Runs a blocking operation. Cancelling the task cancels it and waits for its cleanup.

    `undo` receives a result that came too late. Each operation has its own thread: in a pool, the
    waiters for a lock could starve its holder.
    """
    import asyncio

    cancelled = Cancellation()
    outcome: Future[T] = Future()
    outcome.set_running_or_notify_cancel()

    def run() -> None:
        task_cancellation.set(cancelled)
        try:
            outcome.set_result(operation())
        except StopIteration as error:  # An asyncio future would refuse it, and never complete.
            failure = RuntimeError("The operation raised StopIteration")
            failure.__cause__ = error
            outcome.set_exception(failure)
        except BaseException as error:
            outcome.set_exception(error)

    def discard(_: object) -> None:
        if undo is not None and outcome.exception() is None:
            release = undo
            spawn(lambda: release(outcome.result()))

    spawn(run)
    try:
        return await asyncio.wrap_future(outcome)
    except asyncio.CancelledError:
        cancelled.set()
        outcome.add_done_callback(discard)
        with suppress(Exception):
            await asyncio.wrap_future(outcome)
        raise


async def captured(coroutine: Awaitable[T]) -> Future[T]:
    """Returns a coroutine's outcome. SystemExit must not leave a task: it would stop the loop."""
    import asyncio

    outcome: Future[T] = Future()
    try:
        outcome.set_result(await coroutine)
    except asyncio.CancelledError:
        raise
    except BaseException as error:
        if isinstance(error, KeyboardInterrupt) and is_main_thread():
            raise  # It may be the user's Ctrl-C.
        outcome.set_exception(error)
    return outcome


def is_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


def _run_forever(loop: AbstractEventLoop) -> None:
    """Goes on after a handler stops the loop, or one of its own tasks raises SystemExit."""
    while not loop.is_closed():
        with suppress(SystemExit, KeyboardInterrupt):
            loop.run_forever()


class CoroutineRunner:
    """Runs async handlers on one event loop: the given one, or its own from the first use on."""

    def __init__(self, loop: AbstractEventLoop | None = None) -> None:
        self._loop = loop
        self._mutex = threading.Lock()

    def run(self, coroutine: Coroutine[Any, Any, T], cancelled: Cancellation) -> T:
        import asyncio

        with self._mutex:
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                spawn(partial(_run_forever, self._loop))
        future = asyncio.run_coroutine_threadsafe(captured(coroutine), self._loop)
        done: queue.SimpleQueue[Any] = queue.SimpleQueue()
        future.add_done_callback(done.put)
        Deadline(None, cancelled).receive(done)
        if future.cancel():
            raise ClusterError("CANCELLED", "The call was cancelled")
        return future.result().result()

    def blocking(self, callback: Callable[..., Any]) -> Callable[..., Any]:
        """Returns a function that calls `callback`, and waits for it if it is async."""

        def call(*arguments: Any) -> Any:
            result = callback(*arguments)
            return self.run(result, Cancellation()) if inspect.iscoroutine(result) else result

        return call
