"""Draining job workers on SIGTERM."""

from __future__ import annotations

import os
import signal
from contextlib import contextmanager
from typing import Iterator

from ._deadline import Cancellation
from ._threads import is_main_thread


class SigtermDrain:
    """Handles SIGTERM while the main thread runs workers, unless the application does."""

    def __init__(self) -> None:
        self.received = Cancellation()  # Stops the workers of all threads.
        self._pid = 0
        self._workers = 0

    @contextmanager
    def handling(self) -> Iterator[None]:
        """Surrounds a worker. After SIGTERM the last one ends the process, as the signal asked."""
        if not is_main_thread():  # Only that one can set a handler.
            yield
            return
        if signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
            self._pid = os.getpid()
            signal.signal(signal.SIGTERM, self._handle)
        self._workers += 1
        try:
            yield
        finally:
            self._workers -= 1
            if not self._workers and signal.getsignal(signal.SIGTERM) == self._handle:
                signal.signal(signal.SIGTERM, signal.SIG_DFL)
        if not self._workers and self.received.is_set():
            self.received = Cancellation()
            raise SystemExit(0)

    def _handle(self, *_: object) -> None:
        if os.getpid() == self._pid:
            self.received.set()
        else:  # A child that a handler forked, such as with multiprocessing.
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
            os.kill(os.getpid(), signal.SIGTERM)


SIGTERM_DRAIN = SigtermDrain()
