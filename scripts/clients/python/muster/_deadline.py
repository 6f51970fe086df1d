"""Timeouts and cancellation of blocking operations."""

from __future__ import annotations

import math
import queue
import threading
import time
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import partial
from typing import Any, Callable, Iterator

from ._errors import ClusterError

LOCK_POLL_S = 0.05  # A thread that waits for a mutex notices cancellation this late at most.

# freezegun replaces `time.monotonic` and its aliases in modules, but only for some callers.
steady_time = partial(time.monotonic)


class Cancellation(threading.Event):
    """An event that, once set, interrupts the operations that received it as `cancelled`."""

    def __init__(self) -> None:
        super().__init__()
        self.told: list[queue.SimpleQueue[Any]] = []

    def set(self) -> None:
        super().set()
        for inbox in self.told[:]:
            inbox.put(None)

    def wait_beside(self, other: Cancellation) -> None:
        """Waits until either event is set."""
        Deadline(None, self, other).sleep(math.inf)


class Expiry(Cancellation):
    """Sets itself when it is read too late: the thread that sets it may have been paused."""

    is_due: Callable[[], bool] | None = None

    def is_set(self) -> bool:
        if self.is_due and not super().is_set() and self.is_due():
            self.set()
        return super().is_set()

    def wait(self, timeout: float | None = None) -> bool:
        return self.is_set() or super().wait(timeout)


# Set in a thread that works for an asyncio task, so that cancelling the task reaches any operation.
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
        return any(event.is_set() for event in self._events)

    def narrow(self, timeout: float = math.inf, *events: Cancellation) -> Deadline:
        """Returns a deadline that ends with this one, or sooner."""
        return Deadline(min(timeout, self.remaining), *self._events, *events)

    def check(self) -> None:
        if self.cancelled:
            raise ClusterError("CANCELLED", "The operation was cancelled", started=False)
        if not self.remaining:
            raise ClusterError("TIMEOUT", "The operation timed out", True, started=False)

    def receive(self, inbox: queue.SimpleQueue[Any]) -> Any:
        """Returns the next item, or None if the deadline ends first."""
        for event in self._events:
            event.told.append(inbox)
        try:
            timeout = 0 if self.cancelled else self.remaining
            with suppress(queue.Empty):
                return inbox.get(timeout=None if timeout > threading.TIMEOUT_MAX else timeout)
            return None
        finally:
            for event in self._events:
                event.told.remove(inbox)

    def sleep(self, seconds: float) -> None:
        self.narrow(seconds).receive(queue.SimpleQueue())

    @contextmanager
    def holding(self, mutex: threading.Lock) -> Iterator[None]:
        while not mutex.acquire(timeout=min(LOCK_POLL_S, self.remaining)):
            self.check()
        try:
            yield
        finally:
            mutex.release()
