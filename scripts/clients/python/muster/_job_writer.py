"""One delivery's writes, in order."""

from __future__ import annotations

import threading
from typing import Any, Protocol

from ._codec import Message
from ._deadline import Cancellation
from ._errors import ClusterError, error_from

WRITE_RETRY_S = 0.25  # After a write was refused for a reason that may pass.


class JobHolder(Protocol):
    """What a job needs of its consumer."""

    def send(self, request: Message, traceparent: str | None = None) -> Message: ...

    def check_lease(self) -> None: ...

    def report(self, error: ClusterError) -> None: ...


class JobWriter:
    """Orders the writes of a job and of its steps."""

    def __init__(self, token: str, holder: JobHolder, cancelled: Cancellation) -> None:
        self.mutex = threading.RLock()  # Writes and settlements go one at a time.
        self.is_settled = False
        self.unstorable: tuple[BaseException, str] | None = None  # The last error, and of what.
        self._token, self._holder, self._cancelled = token, holder, cancelled
        self._version = 0

    def next_write(self) -> Message:
        """Numbers a save, record or spawn. The caller holds the mutex until it is answered."""
        self._version += 1
        return {"token": self._token, "version": self._version}

    def record(self, **fields: Any) -> None:
        with self.mutex:
            self.send({"op": "record", "writes": [{**self.next_write(), **fields}]})

    def send(self, request: Message, traceparent: str | None = None) -> Message:
        """Repeats a request through an outage: giving up would make the next run repeat a step."""
        while True:
            reply = self._holder.send(request, traceparent)
            if not reply.get("refused"):
                return reply
            error = error_from(reply["refused"][self._token])
            if not error.retryable or self._cancelled.wait(WRITE_RETRY_S):
                raise error
