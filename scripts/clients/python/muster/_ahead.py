"""The calls that a node sends ahead: they run one at a time, and only while no other runs."""

from __future__ import annotations

import threading


class CallsAhead:
    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._running = 0
        self._waiting: list[int] = []

    def enter(self, number: int, is_ahead: bool) -> bool:
        """Returns whether a call may start now. Otherwise `leave` or `recall` returns it later."""
        with self._mutex:
            if is_ahead and self._running:
                self._waiting.append(number)
                return False
            self._running += 1
            return True

    def leave(self) -> int | None:
        """Ends a call, and returns the one that starts in its place."""
        with self._mutex:
            if self._running == 1 and self._waiting:
                return self._waiting.pop(0)
            self._running -= 1
            return None

    def recall(self) -> list[int]:
        with self._mutex:
            waiting, self._waiting = self._waiting, []
            return waiting
