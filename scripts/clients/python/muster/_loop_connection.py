"""Lets the threads that prepare and finish a branch use a connection on an event loop."""

from __future__ import annotations

import inspect
from concurrent.futures import wait
from functools import partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Callable

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop


def on_loop(loop: AbstractEventLoop, function: Callable[..., Any], *arguments: Any) -> Any:
    """Calls a function on the loop, from another thread, and awaits its result if it can."""
    import asyncio

    async def run() -> Any:
        result = function(*arguments)
        return await result if inspect.isawaitable(result) else result

    future = asyncio.run_coroutine_threadsafe(run(), loop)
    while not wait([future], 1).done:
        if not loop.is_running():
            future.cancel()
            raise RuntimeError("The connection's event loop has stopped")
    return future.result()


class LoopConnection:
    """What a branch uses of a blocking connection, on psycopg's `AsyncConnection`."""

    def __init__(self, loop: AbstractEventLoop, connection: Any) -> None:
        self._loop, self._connection = loop, connection
        self.info = connection.info

    @property
    def autocommit(self) -> Any:
        return self._connection.autocommit

    @autocommit.setter
    def autocommit(self, value: Any) -> None:
        on_loop(self._loop, self._connection.set_autocommit, value)

    @property
    def read_only(self) -> Any:
        return self._connection.read_only

    @read_only.setter
    def read_only(self, value: Any) -> None:
        on_loop(self._loop, self._connection.set_read_only, value)

    def cursor(self) -> SimpleNamespace:
        def execute(statement: str) -> None:
            on_loop(self._loop, partial(self._connection.execute, statement, prepare=False))

        return SimpleNamespace(execute=execute, close=lambda: None)

    def rollback(self) -> None:
        on_loop(self._loop, self._connection.rollback)

    def close(self) -> None:
        on_loop(self._loop, self._connection.close)
