"""The bridge to asyncio, which is imported on first use because it is slow to load."""

from __future__ import annotations

import inspect
import math
import threading
from collections import deque
from contextlib import suppress
from contextvars import Context, ContextVar, copy_context
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Any, Awaitable, Callable, Coroutine, NamedTuple

from ._deadline import Cancellation, Deadline, Inbox, task_cancellation
from ._errors import ClusterError
from ._operations import T, complete
from ._pool import spawn

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Future, Task


# Set while the library's own code runs on an event loop, and so will soon return to it.
current_loop: ContextVar[AbstractEventLoop | None] = ContextVar("muster_loop", default=None)


class Outcome(NamedTuple):
    """What a function returned or raised."""

    value: Any = None
    error: BaseException | None = None

    def result(self) -> Any:
        if self.error is not None:
            raise self.error
        return self.value


def outcome_of(function: Callable[..., Any], *arguments: Any) -> Outcome:
    try:
        return Outcome(function(*arguments))
    except BaseException as error:
        return Outcome(error=error)


class Burst(threading.local):
    """Inside `with`, a thread puts off waking event loops: each would take the GIL from it."""

    due: list[LoopCalls] | None = None

    def __enter__(self) -> None:
        self.due = []

    def __exit__(self, *_: object) -> None:
        due, self.due = self.due, None
        for calls in due or ():
            calls.wake()


BURST = Burst()


class LoopCalls:
    """Calls functions on an event loop, from any thread. A burst of them wakes the loop once."""

    def __init__(self, loop: AbstractEventLoop) -> None:
        self.loop = loop
        self._due: deque[Callable[[], object]] = deque()
        self._is_scheduled = False

    def soon(self, function: Callable[[], object]) -> bool:
        """Returns False if the loop is closed."""
        self._due.append(function)
        if BURST.due is None:
            self.wake()
        else:
            BURST.due.append(self)
        return not self.loop.is_closed()

    def wake(self) -> None:
        if self._due and not self._is_scheduled:
            self._is_scheduled = True
            with suppress(RuntimeError):
                self.loop.call_soon_threadsafe(self._call_all)

    def _call_all(self) -> None:
        self._is_scheduled = False
        try:
            for _ in range(len(self._due)):
                self._due.popleft()()
        except BaseException:  # Such as KeyboardInterrupt.
            self.loop.call_soon(self._call_all)
            raise


_calls_of = lru_cache(maxsize=8)(LoopCalls)


async def in_task(
    operation: Coroutine[Any, Any, T], undo: Callable[[T], object] | None = None
) -> T:
    """Runs an operation. Cancelling the task cancels it and waits for its cleanup.

    `undo` receives a result that came too late.
    """
    import asyncio

    calls, context, cancelled = (
        _calls_of(asyncio.get_running_loop()),
        copy_context(),
        Cancellation(),
    )
    context.run(task_cancellation.set, cancelled)
    context.run(current_loop.set, calls.loop)
    item = None
    while True:
        try:
            wait = context.run(operation.send, item)
        except StopIteration as returned:
            result: T = returned.value
            return result
        try:
            item = await _receive(calls, *wait)
        except asyncio.CancelledError:
            # In a thread, the cleanup outlives a second cancellation and the end of the loop.
            cancelled.set()
            ended = Inbox()
            spawn(partial(context.run, _abandon, operation, wait, undo, ended))
            await _receive(calls, Deadline(None), ended)
            raise


def _abandon(
    operation: Coroutine[Any, Any, T],
    wait: tuple[Deadline, Inbox],
    undo: Callable[[T], object] | None,
    ended: Inbox,
) -> None:
    current_loop.set(None)
    outcome = outcome_of(complete, operation, wait)
    ended.put(None)
    if undo is not None and outcome.error is None:
        Context().run(undo, outcome.value)


async def _receive(calls: LoopCalls, deadline: Deadline, inbox: Inbox) -> Any:
    """`Deadline.receive` for a task. It always yields, so that other tasks get their turn."""
    woken = calls.loop.create_future()
    wake = partial(_wake, woken)
    inbox.on_put = partial(calls.soon, wake)
    deadline.listen(inbox)
    timeout = 0 if deadline.cancelled or not inbox.items.empty() else deadline.remaining
    timer = None if timeout == math.inf else calls.loop.call_later(timeout, wake)
    try:
        await woken
    finally:
        inbox.on_put = None
        deadline.ignore(inbox)
        if timer:
            timer.cancel()
    return None if inbox.items.empty() else inbox.items.get()


def _wake(future: Future[None]) -> None:
    if not future.done():
        future.set_result(None)


async def threaded(function: Callable[[], T]) -> T:
    """The operation of calling a function that may block, for which a task needs a thread."""
    cancelled = task_cancellation.get()
    if cancelled is None:
        return function()
    context, ended = Context(), Inbox()
    context.run(task_cancellation.set, cancelled)
    spawn(lambda: ended.put(context.run(outcome_of, function)))
    result: T = (await Deadline(None).wait(ended)).result()
    return result


async def in_thread(function: Callable[[], T]) -> T:
    """Runs a blocking function. Cancelling the task cancels its operations and waits for it."""
    return await in_task(threaded(function))


async def captured(function: Callable[[], Awaitable[Any]]) -> Outcome:
    """Returns an async function's outcome. SystemExit must not leave a task: it stops the loop."""
    import asyncio

    try:
        return Outcome(await function())
    except asyncio.CancelledError:
        raise
    except BaseException as error:
        if isinstance(error, KeyboardInterrupt) and is_main_thread():
            raise  # It may be the user's Ctrl-C.
        return Outcome(error=error)


def is_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


def _run_forever(loop: AbstractEventLoop) -> None:
    """Goes on after a handler stops the loop, or one of its own tasks raises SystemExit."""
    while not loop.is_closed():
        with suppress(SystemExit, KeyboardInterrupt):
            loop.run_forever()


def cancelled_outcome() -> Outcome:
    return Outcome(error=ClusterError("CANCELLED", "The call was cancelled"))


def outcome_of_task(task: Task[Outcome]) -> Outcome:
    if task.cancelled():
        return cancelled_outcome()
    error = task.exception()
    return task.result() if error is None else Outcome(error=error)


class LoopTask:
    """An async function that another thread has started. `on_end` runs on its loop."""

    def __init__(
        self,
        calls: LoopCalls,
        function: Callable[[], Awaitable[Any]],
        on_end: Callable[[Outcome], object],
    ) -> None:
        self._calls, self._on_end = calls, on_end
        if not calls.soon(partial(copy_context().run, self._begin, function)):
            on_end(Outcome(error=RuntimeError("Event loop is closed")))

    def cancel(self) -> None:
        self._calls.soon(lambda: self._task.cancel())

    def _begin(self, function: Callable[[], Awaitable[Any]]) -> None:
        current_loop.set(None)
        self._task = self._calls.loop.create_task(captured(function))
        current_loop.set(self._calls.loop)  # Only for `on_end`: the task has its own copy.
        self._task.add_done_callback(lambda task: self._on_end(outcome_of_task(task)))


class CoroutineRunner:
    """Runs async handlers on one event loop: the given one, or its own from the first use on."""

    def __init__(self, loop: AbstractEventLoop | None = None) -> None:
        self._loop = loop
        self._mutex = threading.Lock()

    def start(
        self, function: Callable[[], Awaitable[Any]], on_end: Callable[[Outcome], object]
    ) -> LoopTask:
        with self._mutex:
            if self._loop is None:
                import asyncio

                self._loop = asyncio.new_event_loop()
                spawn(partial(_run_forever, self._loop))
        return LoopTask(_calls_of(self._loop), function, on_end)

    def run(self, coroutine: Coroutine[Any, Any, T], cancelled: Cancellation) -> T:
        ended = Inbox()
        task = self.start(lambda: coroutine, ended.put)
        outcome = Deadline(None, cancelled).receive(ended)
        if outcome is None:
            task.cancel()
            outcome = cancelled_outcome()
        result: T = outcome.result()
        return result

    def blocking(self, callback: Callable[..., Any]) -> Callable[..., Any]:
        """Returns a function that calls `callback`, and waits for it if it is async."""

        def call(*arguments: Any) -> Any:
            result = callback(*arguments)
            return self.run(result, Cancellation()) if inspect.iscoroutine(result) else result

        return call
