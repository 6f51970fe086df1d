"""Whether timeouts are a member's fault, or only those of their callers' deadlines."""

from __future__ import annotations

import threading

from ._deadline import steady_time

WHOLE_ATTEMPT = 0.9  # The part of an attempt's timeout that counts as all of it.


class StallMeter:
    """Requests share a connection, so one with little time must not retire it.

    The time that they wait in vain adds up until the member answers. Overlapping waits count once.
    """

    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self.reset()

    def reset(self) -> None:
        with self._mutex:
            self._attempts, self._counted_until = 0.0, steady_time()

    def is_stalled_after(self, sent_at: float, whole_s: float) -> bool:
        """Records a timeout. `whole_s` is the time that an attempt has without a deadline."""
        with self._mutex:
            now = steady_time()
            self._attempts += (now - max(sent_at, self._counted_until)) / whole_s
            self._counted_until = now
            return max(self._attempts, (now - sent_at) / whole_s) >= WHOLE_ATTEMPT
