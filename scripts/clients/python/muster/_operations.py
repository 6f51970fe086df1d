"""Operations: protocol logic that is written once, for threads and for asyncio.

An operation is a coroutine that never blocks, and awaits only other operations and `Deadline.wait`.
`complete` runs one in the calling thread, and `in_task` in the calling asyncio task.
"""

from __future__ import annotations

import functools
import threading
from typing import TYPE_CHECKING, Any, Callable, Coroutine, TypeVar

from ._deadline import Deadline, Inbox

if TYPE_CHECKING:
    from typing_extensions import ParamSpec

    P = ParamSpec("P")

T = TypeVar("T")


def complete(operation: Coroutine[Any, Any, T], wait: tuple[Deadline, Inbox] | None = None) -> T:
    """Blocks until an operation ends. One that has begun goes on from its `wait`."""
    try:
        deadline, inbox = wait or operation.send(None)
        while True:
            try:
                item = deadline.receive(inbox)
            except BaseException as interruption:  # Such as KeyboardInterrupt.
                deadline, inbox = operation.throw(interruption)
            else:
                deadline, inbox = operation.send(item)
    except StopIteration as returned:
        result: T = returned.value
        return result


def blocking(operation: Callable[P, Coroutine[Any, Any, T]]) -> Callable[P, T]:
    """Turns an operation into a method that blocks. `operation_of` gets it back."""

    @functools.wraps(operation)
    def method(*args: P.args, **kwargs: P.kwargs) -> T:
        return complete(operation(*args, **kwargs))

    return method


def operation_of(method: Callable[P, T]) -> Callable[P, Coroutine[Any, Any, T]]:
    """Returns the operation of a bound `blocking` method."""
    bound: Any = method
    operation: Callable[P, Coroutine[Any, Any, T]] = bound.__wrapped__.__get__(bound.__self__)
    return operation


class OperationMutex:
    """A mutex that an operation may hold while it waits."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._waiters: list[Inbox] = []

    async def acquire(self, deadline: Deadline) -> None:
        while not self._lock.acquire(blocking=False):
            deadline.check()
            waiter = Inbox()
            self._waiters.append(waiter)
            try:
                if self._lock.locked():
                    await deadline.wait(waiter)
            finally:
                self._waiters.remove(waiter)

    def release(self) -> None:
        self._lock.release()
        for waiter in self._waiters[:]:
            waiter.put(None)
