"""Requests to the replicated state: retries, and writes that apply exactly once."""

from __future__ import annotations

import os
from contextlib import suppress
from functools import partial
from typing import Callable

from ._codec import Message
from ._config import DefaultTimeout
from ._connector import Connector
from ._deadline import Cancellation, Deadline, steady_time, task_cancellation
from ._errors import FOLLOWS_DOUBT, UNKNOWN, ClusterError, error_from
from ._operations import OperationMutex, complete
from ._peer import Peer
from ._publisher import Publisher
from ._put_batcher import PutBatcher
from ._stall_meter import StallMeter

QUEUE_SERVICE = "muster.queue"
CALL_TIMEOUT_S = DefaultTimeout(5)
STATE_TIMEOUT_S = DefaultTimeout(10)  # Outlasts a hung member and an election.
ATTEMPT_S = 2.5  # Then the next member is tried.
MIN_BACKOFF_S, MAX_BACKOFF_S = 0.02, 0.5
CLEANUP_S = 3.0  # To give back a lease or session, which otherwise expires.
SESSION_TTL_S = 60
SESSION_WINDOW = 512  # Writes in flight: half of the results that the cluster remembers.

_FORGOTTEN = ("SESSION_EXPIRED", "STALE_SEQUENCE")


class _Sequences:
    """The write numbers of one server-side session."""

    def __init__(self, session: int) -> None:
        self.session = session
        self.usable_until = steady_time() + SESSION_TTL_S / 2
        self.next = 1
        self.in_flight: set[int] = set()

    def oldest(self) -> int:
        return min(self.in_flight.copy(), default=self.next)


class Session:
    """What a client holds in one process, from its first use until it is closed."""

    def __init__(self, connector: Connector, default_timeout: float | None = None) -> None:
        self._default_timeout = default_timeout
        self.connector = connector
        self.closed = Cancellation()
        self.on_close: set[Callable[[Deadline], object]] = set()
        self.ended_transactions: list[str] = []  # Each later begin acknowledges one.
        self.call_fields: Message = {}  # Sent with every call of the user.
        self.publisher = Publisher(connector, default_timeout or CALL_TIMEOUT_S)
        self.puts = PutBatcher(partial(self.request, service=QUEUE_SERVICE), self.closed)
        self._process = os.getpid()
        self._sequences: _Sequences | None = None
        self._numbering = OperationMutex()
        self._stall = StallMeter()

    @property
    def is_inherited(self) -> bool:
        return self._process != os.getpid()

    def deadline(self, timeout: float | None, cancelled: Cancellation | None = None) -> Deadline:
        """Returns the deadline for a user's operation."""
        if self.is_inherited:
            raise RuntimeError(
                "This object belongs to the parent process: create it after the fork"
            )
        if isinstance(timeout, DefaultTimeout):
            timeout = self._default_timeout or timeout
        return Deadline(timeout, cancelled, self.closed, task_cancellation.get())

    async def request(
        self,
        body: Message,
        deadline: Deadline,
        service: str = "muster.kv",
        traceparent: str | None = None,
    ) -> Message:
        """Sends a request that is safe to repeat until a member answers it."""
        call = {"type": "call", "service": service, "body": body}
        if traceparent is not None:
            call["traceparent"] = traceparent
        attempt_s = ATTEMPT_S + body.get("waitMs", 0) / 1_000
        backoff, in_doubt = MIN_BACKOFF_S, False
        while True:
            try:
                answer = await self._attempt(call, deadline, attempt_s)
                break
            except ClusterError as error:
                in_doubt = in_doubt or error.in_doubt
                if error.retryable:
                    await deadline.pause(backoff)
                    backoff = min(backoff * 2, MAX_BACKOFF_S)
                if not error.retryable or not deadline.remaining:
                    if in_doubt:
                        error.details, error.started = {**UNKNOWN, **(error.details or {})}, None
                    raise
        if answer.get("ok", True):
            return {**answer, FOLLOWS_DOUBT: True} if in_doubt and body.get("each") else answer
        refusal = error_from(answer["error"])
        if in_doubt and refusal.code in _FORGOTTEN:
            raise ClusterError(
                "UNREACHABLE", "The session ended before the answer came", True, dict(UNKNOWN)
            )
        raise refusal

    async def _attempt(self, call: Message, deadline: Deadline, whole_s: float) -> Message:
        deadline = deadline.narrow(whole_s)
        used: list[tuple[Peer, float]] = []

        def note_peer(peer: Peer) -> None:
            used.append((peer, steady_time()))

        try:
            answer: Message = await self.connector.ask(call, deadline, note_peer)
        except ClusterError as error:
            if error.retryable and used and not used[-1][0].retired.is_set():
                peer, sent_at = used[-1]
                is_out_of_time = error.code == "TIMEOUT" and deadline.remaining < MIN_BACKOFF_S
                if not is_out_of_time or self._stall.is_stalled_after(sent_at, whole_s):
                    peer.retire()  # The member may be cut off from the majority.
                    self._stall.reset()
            raise
        if not call["body"].get("stale"):  # A member that is cut off answers those too.
            self._stall.reset()
        return answer

    async def apply_idempotent(self, command: Message, deadline: Deadline) -> Message:
        return await self.request({"op": "apply", "command": command}, deadline)

    async def apply(self, command: Message, deadline: Deadline) -> Message:
        """Numbers a command, so that the cluster applies it once however often it is sent."""
        while True:
            sequences, stamp = await self._reserve(deadline)
            try:
                answer = await self.apply_idempotent({**command, **stamp}, deadline)
                sequences.usable_until = steady_time() + SESSION_TTL_S / 2
                return answer
            except ClusterError as error:
                if error.code not in _FORGOTTEN or error.in_doubt:
                    raise
                sequences.usable_until = 0  # Certainly not applied: a new session may retry.
            finally:
                sequences.in_flight.discard(stamp["sequence"])

    def close(self) -> None:
        try:
            complete(self.publisher.wait_for_answers(Deadline(None)))
        finally:
            self._release()

    def _release(self) -> None:
        releases = self.on_close.copy()  # First, since cancelled operations remove theirs.
        self.closed.set()
        deadline = Deadline(CLEANUP_S)
        for release in releases:
            release(deadline)
        if self._sequences:
            with suppress(ClusterError):
                command = {"type": "session-close", "session": self._sequences.session}
                complete(self.apply_idempotent(command, deadline))
        self.connector.close()

    async def _reserve(self, deadline: Deadline) -> tuple[_Sequences, Message]:
        await self._numbering.acquire(deadline)
        try:
            # An idle session is replaced early: expiry during a retry would leave a write in doubt.
            if self._sequences is None or self._sequences.usable_until < steady_time():
                self._sequences = await self._open(deadline)
            sequences = self._sequences
            while sequences.next - (oldest := sequences.oldest()) >= SESSION_WINDOW:
                await deadline.pause(MIN_BACKOFF_S)
                deadline.check()
            stamp = {
                "session": sequences.session,
                "sequence": sequences.next,
                "acknowledged": oldest,
            }
            sequences.in_flight.add(sequences.next)
            sequences.next += 1
            return sequences, stamp
        finally:
            self._numbering.release()

    async def _open(self, deadline: Deadline) -> _Sequences:
        command = {"type": "session-open", "ttlMs": SESSION_TTL_S * 1_000}
        try:
            return _Sequences((await self.apply_idempotent(command, deadline))["result"]["session"])
        except ClusterError as error:
            if error.in_doubt:
                error.details = None  # The caller's write was never sent.
            raise
