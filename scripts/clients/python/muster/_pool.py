"""Threads that are used again, since starting one costs more than a short job."""

from __future__ import annotations

import os
import queue
import threading
from contextvars import Context
from typing import Callable

IDLE_THREAD_S = 2  # Then a thread without work ends.


class ThreadPool:
    """It has no limit: the waiters for a lock could otherwise starve its holder."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._work: queue.SimpleQueue[Callable[[], object]] = queue.SimpleQueue()
        # An item for each waiting thread that no work is on its way to. Unlike a counter with a
        # mutex, this is safe in a signal handler.
        self._idle: list[None] = []

    def spawn(self, target: Callable[[], object]) -> None:
        """Calls `target` at once in a daemon thread, without context variables."""
        if not self._claim_idle():
            threading.Thread(target=self._run, name="muster", daemon=True).start()
        self._work.put(target)

    def _claim_idle(self) -> bool:
        try:
            self._idle.pop()
        except IndexError:
            return False
        return True

    def _run(self) -> None:
        work = self._work
        while work is self._work:  # A target may fork, and return in the child.
            try:
                target = work.get(timeout=IDLE_THREAD_S)
            except queue.Empty:
                if self._claim_idle():
                    return
            else:
                Context().run(target)
                del target
                if work is self._work:
                    self._idle.append(None)


_POOL = ThreadPool()
spawn = _POOL.spawn

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_POOL.reset)
