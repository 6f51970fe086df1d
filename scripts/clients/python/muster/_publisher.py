"""Events whose publisher does not wait for them."""

from __future__ import annotations

import atexit
import math
import sys
import threading
from collections import deque
from contextlib import suppress
from itertools import groupby
from operator import itemgetter
from typing import Any, Callable

from ._codec import EncodedBody, encode_part
from ._connector import Connector
from ._deadline import Deadline, Inbox, steady_time
from ._errors import UNKNOWN, ClusterError, error_text
from ._operations import complete

# The cluster's limits.
EVENT_BYTES = 61_440
REQUEST_EVENTS = 1_000

EVENT_BATCH_BYTES = 60_000  # Of a request with several events: it fits a subscriber's chunk.
BACKLOG_BYTES = 16_777_216  # Of unanswered events: a burst of 100,000 small ones fits.
SENDER_IDLE_S = 0.02  # Then the sending thread ends. It delays the exit of the process that long.
LOSS_WARNING_S = 10  # Between two messages about lost events.
BODIES_DEPTH = 5  # The level of the array of bodies in a message.

_SENDER = "muster-events"
_WHOLE_REFUSALS = ("BAD_REQUEST", "TOO_LARGE", "FORBIDDEN")


class EventBatch:
    def __init__(self) -> None:
        self.events: list[tuple[str, bytes]] = []  # Topics and encoded bodies.
        self.bytes = 0
        self.queued_at = steady_time()


class Publisher:
    """Sends one request at a time, which keeps the order. Meanwhile the next ones fill."""

    def __init__(self, connector: Connector, timeout: float) -> None:
        self._connector, self._timeout = connector, timeout
        self._batches: deque[EventBatch] = deque()
        self._queued = self._answered = 0  # The bytes so far.
        self._is_sending = False
        self._failure: ClusterError | None = None  # Since the last flush, with `_lost` events.
        self._lost = 0
        self._warned_at = -math.inf
        self._mutex = threading.RLock()  # Guards the fields above.
        self._more = Inbox()
        self._waiters: list[Inbox] = []

    @property
    def has_room(self) -> bool:
        return self._queued - self._answered < BACKLOG_BYTES

    def add(self, topic: str, body: Any) -> None:
        if not isinstance(topic, str):
            raise ClusterError("BAD_REQUEST", "Invalid topic: expected a string")
        data = encode_part({"body": body}, BODIES_DEPTH)[len('{"body":') : -1]
        if len(data) > EVENT_BYTES:
            reason = f'An event on "{topic}" has {len(data)} bytes; the limit is {EVENT_BYTES}'
            raise ClusterError("TOO_LARGE", reason)
        size = len(topic) + len(data)
        with self._mutex:
            if not self._is_sending:
                # Not a daemon, so that the process waits for it, also one of `multiprocessing`.
                threading.Thread(target=self._send_all, name=_SENDER, daemon=False).start()
                self._is_sending = True
            batch = self._batches[-1] if self._batches else None
            if (
                batch is None
                or batch.bytes + size > EVENT_BATCH_BYTES
                or len(batch.events) == REQUEST_EVENTS
            ):
                batch = EventBatch()
                self._batches.append(batch)
                self._more.put(True)
            batch.events.append((topic, data))
            batch.bytes += size
            self._queued += size

    async def wait_for_room(self, deadline: Deadline) -> None:
        await self._wait_until(lambda: self.has_room, deadline)

    async def wait_for_answers(self, deadline: Deadline) -> None:
        queued = self._queued
        if self._answered < queued:
            await self._wait_until(lambda: self._answered >= queued, deadline)

    async def flush(self, deadline: Deadline) -> None:
        await self.wait_for_answers(deadline)
        with self._mutex:
            error, lost = self._failure, self._lost
            self._failure, self._lost, self._warned_at = None, 0, -math.inf
        if error:
            details = {**(error.details or {}), "lost": lost}
            raise ClusterError(error.code, error.message, error.retryable, details)

    async def _wait_until(self, condition: Callable[[], bool], deadline: Deadline) -> None:
        waiter = Inbox()
        self._waiters.append(waiter)
        try:
            while not condition():
                deadline.check()
                await deadline.wait(waiter)
        finally:
            self._waiters.remove(waiter)

    def _send_all(self) -> None:
        outage: ClusterError | None = None
        while batch := self._next_batch():
            # Otherwise each batch of a backlog would wait out a timeout of its own.
            if outage and steady_time() - batch.queued_at >= self._timeout:
                self._lose(len(batch.events), ClusterError(outage.code, outage.message, True))
            else:
                outage = self._send(batch.events)
            self._answered += batch.bytes
            for waiter in self._waiters[:]:
                waiter.put(None)

    def _next_batch(self) -> EventBatch | None:
        while True:
            is_idle = Deadline(SENDER_IDLE_S).receive(self._more) is None
            with self._mutex:
                if self._batches:
                    return self._batches.popleft()
                if is_idle:
                    self._is_sending = False
                    return None

    def _send(self, events: list[tuple[str, bytes]]) -> ClusterError | None:
        """Returns the error if no member has answered."""
        try:
            runs = [
                EncodedBody({"topic": topic}, "bodies", map(itemgetter(1), run)).data
                for topic, run in groupby(events, itemgetter(0))
            ]
            body = EncodedBody({"wait": False}, "events", runs)
            call = {"type": "call", "service": "muster.publish", "body": body}
            complete(self._connector.ask(call, Deadline(self._timeout)))
            return None
        except ClusterError as failure:
            error = failure
        except Exception as failure:
            error = ClusterError("UNREACHABLE", error_text(failure).strip(), True, dict(UNKNOWN))
        if error.details and "unstored" in error.details:
            # Positions in the request mean nothing to the caller.
            if not error.details.pop("doubtful", True):
                error.details.pop("outcome", None)
            self._lose(len(error.details.pop("unstored")), error)
            return None
        is_topic_forbidden = error.code == "FORBIDDEN" and len({topic for topic, _ in events}) == 1
        is_refused = error.code in _WHOLE_REFUSALS and not error.in_doubt
        if is_refused and len(events) > 1 and not is_topic_forbidden:
            # One bad event refuses the whole request, so the others are sent without it.
            self._send(events[: len(events) // 2])
            return self._send(events[len(events) // 2 :])
        self._lose(len(events), error)
        return error if error.retryable else None

    def _lose(self, count: int, error: ClusterError) -> None:
        with self._mutex:
            self._lost += count
            # The one error of a flush must not call a repeat safe if it is not for every event.
            if self._failure is None or (error.in_doubt and not self._failure.in_doubt):
                self._failure = error
            if steady_time() - self._warned_at < LOSS_WARNING_S:
                return
            self._warned_at = steady_time()
        with suppress(Exception):
            print(f"muster: Cannot publish events: {error}", file=sys.stderr)


@atexit.register
def _wait_for_senders() -> None:
    """For the events of the program's own exit handlers, which run after threads were joined."""
    for thread in threading.enumerate():
        if thread.name == _SENDER:
            thread.join()
