"""Subscriptions to topics."""

from __future__ import annotations

import threading
from collections import deque
from contextlib import suppress
from typing import Any, Iterator, NamedTuple

from ._codec import Message
from ._deadline import Cancellation, Deadline
from ._errors import ClusterError
from ._session import MAX_BACKOFF_S, Session
from ._stream import Stream
from ._threads import in_thread


class Event(NamedTuple):
    """What was published on a topic."""

    topic: str
    body: Any
    traceparent: str | None = None


class Lost(NamedTuple):
    """Stands in for missed events. After a reconnect, their number is unknown: None."""

    events: int | None


class Subscription:
    """An iterator of `Event` and `Lost`. It moves to another member when its own is gone."""

    def __init__(self, session: Session, request: Message) -> None:
        self.pattern = ""  # As the member confirmed it.
        self._session, self._request = session, request
        self._closed = Cancellation()
        self._lifetime = Deadline(None, self._closed, session.closed)
        self._items: deque[Event | Lost] = deque()
        self._reading = threading.Lock()
        self._stream: Stream | None = self._open()

    def __enter__(self) -> Subscription:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Iterator[Event | Lost]:
        with self:
            while self.wait():
                yield self._items.popleft()

    def __next__(self) -> Event | Lost:
        if not self.wait():
            raise StopIteration
        return self._items.popleft()

    @property
    def dropped(self) -> int:
        """The events that had arrived and were unread when it was closed; 0 until then."""
        if not self._lifetime.cancelled:
            return 0
        with self._reading, suppress(ClusterError, StopIteration):
            while self._stream:  # It is closed, so this does not block.
                self._read()
        return sum(1 if isinstance(item, Event) else item.events or 0 for item in self._items)

    def close(self) -> None:
        """Ends the iteration, from any thread."""
        self._closed.set()
        if stream := self._stream:
            stream.close()

    def wait(self) -> bool:
        """Waits until `next` would not block. Returns False once closed."""
        with self._reading:
            while not self._items and not self._lifetime.cancelled:
                try:
                    self._read()
                except ClusterError as error:
                    if not error.retryable and not self._lifetime.cancelled:
                        raise
                    if self._stream is None:
                        self._lifetime.sleep(MAX_BACKOFF_S)
                    self._stream = None
        return not self._lifetime.cancelled

    def _read(self) -> None:
        if self._stream is None:
            self._stream = self._open()
            self._items.append(Lost(None))
            return
        for item in next(self._stream):
            if "topic" in item:
                topic, traceparent = item["topic"], item.get("traceparent")
                self._items.extend(Event(topic, body, traceparent) for body in item["bodies"])
            else:
                self._items.append(Lost(item["lost"]))

    def _open(self) -> Stream:
        self._session.deadline(None).check()
        call = {"type": "call", "service": "muster.subscribe", "body": self._request, "idle": 0}
        stream = self._session.connector.stream(call, self._lifetime)
        try:
            self.pattern = next(stream)["subscribed"]
        except BaseException:
            stream.close()
            raise
        return stream


class AsyncSubscription:
    """A `Subscription` for `async for`. Cancelling a wait loses no event."""

    def __init__(self, subscription: Subscription) -> None:
        self._subscription = subscription
        self.close = subscription.close

    @property
    def dropped(self) -> int:
        """See `Subscription.dropped`."""
        return self._subscription.dropped

    def __aiter__(self) -> AsyncSubscription:
        return self

    async def __anext__(self) -> Event | Lost:
        is_ready = bool(self._subscription._items) or await in_thread(self._subscription.wait)
        item = next(self._subscription, None) if is_ready else None
        if item is None:
            raise StopAsyncIteration
        return item
