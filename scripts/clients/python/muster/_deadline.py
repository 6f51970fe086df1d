"""Timeouts and cancellation of blocking operations."""

from __future__ import annotations

import math
import queue
import threading
import time
import types
from contextvars import ContextVar
from functools import partial
from typing import Any, Callable, Generator

from ._errors import ClusterError

# freezegun replaces `time.monotonic` and its aliases in modules, but only for some callers.
steady_time = partial(time.monotonic)


class Inbox:
    """What a thread or a task waits on. Any thread, and a signal handler, may put."""

    __slots__ = ("items", "on_put")

    def __init__(self) -> None:
        self.items: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self.on_put: Callable[[], object] | None = None

    def put(self, item: Any) -> None:
        self.items.put(item)
        if on_put := self.on_put:
            on_put()


class Cancellation(threading.Event):
    """An event that, once set, interrupts the operations that received it as `cancelled`."""

    def __init__(self) -> None:
        # Each call and job has one, so it does without the costly condition variable of its base.
        self._flag = False
        self.told: list[Inbox] = []

    def is_set(self) -> bool:
        return self._flag

    def set(self) -> None:
        self._flag = True
        for inbox in self.told[:]:
            inbox.put(None)

    def clear(self) -> None:
        self._flag = False

    def wait(self, timeout: float | None = None) -> bool:
        inbox = Inbox()
        self.told.append(inbox)
        try:
            if not self.is_set():
                inbox.items.get(timeout=timeout and max(timeout, 0))
            return True
        except queue.Empty:
            return False
        finally:
            self.told.remove(inbox)

    def wait_beside(self, other: Cancellation) -> None:
        """Waits until either event is set."""
        Deadline(None, self, other).sleep(math.inf)


class Expiry(Cancellation):
    """Sets itself when it is read too late: the thread that sets it may have been paused."""

    is_due: Callable[[], bool] | None = None

    def is_set(self) -> bool:
        if self.is_due and not self._flag and self.is_due():
            self.set()
        return self._flag


# Set in whatever works for an asyncio task, so that cancelling the task reaches any operation.
task_cancellation: ContextVar[Cancellation | None] = ContextVar("muster_task", default=None)


class Deadline:
    """Ends an operation after `timeout` seconds, or when one of the events is set."""

    def __init__(self, timeout: float | None, *events: Cancellation | None) -> None:
        self._at = math.inf if timeout is None else steady_time() + timeout
        self._events = [event for event in events if event is not None]

    @property
    def remaining(self) -> float:
        return max(0.0, self._at - steady_time())

    @property
    def cancelled(self) -> bool:
        for event in self._events:  # noqa: SIM110 - `any` takes three times as long.
            if event.is_set():
                return True
        return False

    def narrow(self, timeout: float = math.inf, *events: Cancellation) -> Deadline:
        """Returns a deadline that ends with this one, or sooner."""
        return Deadline(min(timeout, self.remaining), *self._events, *events)

    def unlimited(self) -> Deadline:
        """Returns a deadline that ends only with this one's events."""
        return Deadline(None, *self._events)

    def check(self) -> None:
        if self.cancelled:
            raise ClusterError("CANCELLED", "The operation was cancelled", started=False)
        if not self.remaining:
            raise ClusterError("TIMEOUT", "The operation timed out", True, started=False)

    def receive(self, inbox: Inbox) -> Any:
        """Blocks for the next item. Returns None if the deadline ends first."""
        self.listen(inbox)
        try:
            timeout = 0 if self.cancelled else self.remaining
            return inbox.items.get(timeout=None if timeout > threading.TIMEOUT_MAX else timeout)
        except queue.Empty:
            return None
        finally:
            self.ignore(inbox)

    def sleep(self, seconds: float) -> None:
        self.narrow(seconds).receive(Inbox())

    @types.coroutine
    def wait(self, inbox: Inbox) -> Generator[tuple[Deadline, Inbox], Any, Any]:
        """`receive` for an operation."""
        return (yield self, inbox)

    async def pause(self, seconds: float) -> None:
        """`sleep` for an operation."""
        await self.narrow(seconds).wait(Inbox())

    def listen(self, inbox: Inbox) -> None:
        """Has None put in the inbox on cancellation, until `ignore`."""
        for event in self._events:
            event.told.append(inbox)

    def ignore(self, inbox: Inbox) -> None:
        for event in self._events:
            event.told.remove(inbox)
