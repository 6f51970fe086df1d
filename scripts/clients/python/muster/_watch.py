"""Key watches that resume after a failover."""

from __future__ import annotations

from collections import deque
from typing import Any, Literal, NamedTuple

from ._codec import Message
from ._deadline import Cancellation, Deadline
from ._errors import ClusterError
from ._operations import blocking
from ._session import Session

POLL_MS = 5_000  # Bounds how long a hung member can delay a watch.


class Change(NamedTuple):
    """A change to a key. The value of a delete is None."""

    type: Literal["put", "delete"]
    key: str
    value: Any
    revision: int


class Watch:
    """Yields every change once, in order, until it or its client is closed."""

    def __init__(self, session: Session, query: Message) -> None:
        self._session = session
        self._query: Message = {"op": "watch", **query}
        self._changes: deque[Change] = deque()
        self._closed = Cancellation()

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> Change:
        if not self.wait():
            raise StopIteration
        return self._changes.popleft()

    @blocking
    async def wait(self) -> bool:
        """Waits until `next` would not block. Returns False once the watch is closed."""
        deadline = self._session.deadline(None, self._closed)
        while not self._changes and not deadline.cancelled:
            try:
                await self._poll(POLL_MS, deadline)
            except ClusterError:
                if not deadline.cancelled:
                    raise
        return bool(self._changes) and not deadline.cancelled

    def close(self) -> None:
        """Ends the iteration. Any thread may call it."""
        self._closed.set()

    async def _poll(self, wait_ms: int, deadline: Deadline) -> None:
        query = {**self._query, "waitMs": wait_ms}
        answer = await self._session.request(query, deadline)
        self._query.update(fromRevision=answer["nextRevision"], skip=answer.get("skip", 0))
        for event in answer["events"]:
            self._changes.append(
                Change(event["type"], event["key"], event.get("value"), event["revision"])
            )
