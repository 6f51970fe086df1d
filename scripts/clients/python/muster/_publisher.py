"""Events whose publisher does not wait for them."""

from __future__ import annotations

import math
import sys
import threading
from collections import deque
from contextlib import suppress
from itertools import groupby
from operator import itemgetter
from typing import Any, Callable, Tuple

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

QueuedEvent = Tuple[str, bytes, int, float]  # Topic, encoded body, size, and time of queueing.


class Publisher:
    """Sends one request at a time, which keeps the order. Meanwhile the next events queue."""

    def __init__(self, connector: Connector, timeout: float) -> None:
        self._connector, self._timeout = connector, timeout
        self._events: deque[QueuedEvent] = deque()
        self._queued = self._answered = 0  # The bytes so far.
        self._is_sending = self._has_seen_exit = False
        # The sender never waits for it: its holder may be in a signal handler that flushes.
        self._queueing = threading.RLock()
        self._sender = threading.Lock()  # A signal handler that publishes can start a second one.
        self._failure: ClusterError | None = None  # Since the last flush, with `_lost` events.
        self._lost = 0
        self._warned_at = -math.inf
        self._mutex = threading.RLock()  # Guards the three fields above.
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
        event = (topic, data, size, steady_time())
        with self._queueing:
            if (self._is_sending and not self._has_seen_exit) or self._start_sender():
                self._events += (event,)  # After a call of `append`, Ctrl-C could skip the count.
                self._queued += size
                if len(self._events) == 1:
                    self._more.put(True)
                return
        complete(self.wait_for_answers(Deadline(None)))
        if outage := self._send([event]):
            raise outage

    def _start_sender(self) -> bool:
        """Returns False during the exit: the sender must end, even if a daemon thread goes on."""
        if _is_exiting():
            return False
        if not self._is_sending:
            # Not a daemon, so that the process waits for it, also one of `multiprocessing`.
            threading.Thread(target=self._send_alone, name=_SENDER, daemon=False).start()
            self._is_sending = True
        return True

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

    def _send_alone(self) -> None:
        with self._sender:
            self._send_all()

    def _send_all(self) -> None:
        outage: ClusterError | None = None
        while self._wait_for_events():
            self._has_seen_exit = _is_exiting()
            batch, size = self._next_batch()
            # Otherwise each batch of a backlog would wait out a timeout of its own.
            if outage and steady_time() - batch[0][3] >= self._timeout:
                self._lose(len(batch), ClusterError(outage.code, outage.message, True))
            else:
                outage = self._send(batch)
            self._answered += size
            for waiter in self._waiters[:]:
                waiter.put(None)

    def _wait_for_events(self) -> bool:
        # It takes every wakeup, so that they do not pile up.
        while not self._events or not self._more.items.empty():
            is_idle = Deadline(SENDER_IDLE_S).receive(self._more) is None
            if is_idle and self._queueing.acquire(blocking=False):
                self._is_sending = has_events = bool(self._events)
                self._queueing.release()
                return has_events
        return True

    def _next_batch(self) -> tuple[list[QueuedEvent], int]:
        batch: list[QueuedEvent] = []
        size = 0
        for _ in range(min(len(self._events), REQUEST_EVENTS)):
            grown = size + self._events[0][2]
            if grown > EVENT_BATCH_BYTES and batch:
                break
            batch.append(self._events.popleft())
            size = grown
        return batch, size

    def _send(self, events: list[QueuedEvent]) -> ClusterError | None:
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
        is_topic_forbidden = error.code == "FORBIDDEN" and len({each[0] for each in events}) == 1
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


def _is_exiting() -> bool:
    """Whether only daemon threads and exit handlers of the program still run."""
    main = threading.main_thread()
    return not main.is_alive() and all(
        thread.daemon or thread is main or thread.name == _SENDER
        for thread in threading.enumerate()
    )
