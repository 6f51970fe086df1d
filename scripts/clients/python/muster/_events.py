"""Subscriptions to topics."""

from __future__ import annotations

import threading
from collections import deque
from contextlib import suppress
from typing import Any, Iterator, NamedTuple

from ._codec import Message
from ._deadline import Cancellation, Deadline, task_cancellation
from ._errors import ClusterError
from ._operations import OperationMutex, blocking, operation_of
from ._session import MAX_BACKOFF_S, Session
from ._stream import Stream
from ._threads import in_task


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
        self._waiting = OperationMutex()
        self._reading = threading.Lock()  # Makes taking a chunk and adding its items one step.
        self._stream: Stream | None = None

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
        with suppress(ClusterError):
            while (stream := self._stream) and self._take_chunk(stream):
                pass
        return sum(1 if isinstance(item, Event) else item.events or 0 for item in self._items)

    def close(self) -> None:
        """Ends the iteration, from any thread."""
        self._closed.set()
        if stream := self._stream:
            stream.close()

    @blocking
    async def wait(self) -> bool:
        """Waits until `next` would not block. Returns False once closed."""
        if not self._items:
            await self._waiting.acquire(Deadline(None, task_cancellation.get()))
            try:
                while not self._items and not self._lifetime.cancelled:
                    await self._read()
            finally:
                self._waiting.release()
        return not self._lifetime.cancelled

    async def _read(self) -> None:
        try:
            if self._stream is None:
                await self._open()
                self._items.append(Lost(None))
            elif not self._take_chunk(self._stream):
                await self._stream._end.wait(self._stream._end.is_readable)
        except ClusterError as error:
            if not error.retryable and not self._lifetime.cancelled:
                raise
            if self._stream is None:
                await self._lifetime.pause(MAX_BACKOFF_S)
            self._stream = None

    def _take_chunk(self, stream: Stream) -> bool:
        with self._reading:
            chunk = stream._end.try_receive(_subscription_ended)
            for item in chunk["body"] if chunk else ():
                if "topic" in item:
                    topic, traceparent = item["topic"], item.get("traceparent")
                    self._items.extend([Event(topic, body, traceparent) for body in item["bodies"]])
                else:
                    self._items.append(Lost(item["lost"]))
        return chunk is not None

    async def _open(self) -> Subscription:
        self._session.deadline(None).check()
        call = {"type": "call", "service": "muster.subscribe", "body": self._request, "idle": 0}
        stream = await self._session.connector.stream(call, self._lifetime)
        try:
            while not (chunk := stream._end.try_receive(_subscription_ended)):
                await stream._end.wait(stream._end.is_readable)
        except BaseException:
            stream.close()
            raise
        self.pattern, self._stream = chunk["body"]["subscribed"], stream
        return self


def _subscription_ended() -> ClusterError:
    return ClusterError("UNREACHABLE", "The member ended the subscription", True)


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
        subscription = self._subscription
        while not subscription._lifetime.cancelled:
            if subscription._items:
                return subscription._items.popleft()
            await in_task(operation_of(subscription.wait)())
        raise StopAsyncIteration
