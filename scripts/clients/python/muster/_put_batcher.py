"""Puts that share a request."""

from __future__ import annotations

import os
import threading
from copy import copy
from functools import partial
from typing import Any, Callable, Coroutine, Iterable

from ._codec import EncodedBody, Message, encode_part
from ._deadline import Cancellation, Deadline, Inbox
from ._errors import FOLLOWS_DOUBT, UNKNOWN, ClusterError, error_from, error_text
from ._operations import complete
from ._pool import spawn

SHARED_JOBS = 32  # In one request: enough to share its cost, and few enough to overlap the next.
SHARED_JOB_BYTES = 8_192  # A larger job gains little from sharing.
SHARE_WAIT_S = 0.02  # The longest that puts wait for an earlier request: longer than most commits.
JOB_DEPTH = 4  # The level of a job in a message.


class PutBatch:
    """The puts to one queue, with one timeout, that are made while an earlier one is in flight."""

    def __init__(self) -> None:
        self.puts: dict[Inbox, bytes] = {}
        self.is_due = Inbox()


class PutBatcher:
    """The engine enqueues or refuses each put of a shared request on its own."""

    def __init__(
        self,
        request: Callable[[Message, Deadline], Coroutine[Any, Any, Message]],
        closed: Cancellation,
    ) -> None:
        self._request, self._closed = request, closed
        self._in_flight: dict[tuple[str, float], int] = {}
        self._filling: dict[tuple[str, float], PutBatch] = {}
        self._mutex = threading.RLock()

    async def put(self, queue: str, job: Message, timeout: float, deadline: Deadline) -> Message:
        """Enqueues a job, and returns its `id` and `duplicate`."""
        data, key, answers = encode_part(job, JOB_DEPTH), (queue, timeout), Inbox()
        batch = self._join(key, answers, data) if len(data) <= SHARED_JOB_BYTES else None
        if batch and (enqueued := await self._wait(batch, answers, deadline)):
            return enqueued
        self._begin(key)
        try:
            reply = await self._request(_put_request(queue, [data]), deadline)
        finally:
            self._end(key)
        first: Message = reply["jobs"][0]
        return first

    def _join(self, key: tuple[str, float], answers: Inbox, data: bytes) -> PutBatch | None:
        with self._mutex:
            batch = self._filling.get(key)
            if batch is None and key not in self._in_flight:
                return None
            if batch is None:
                batch = PutBatch()
                spawn(partial(self._send, key, batch))
                self._filling[key] = batch
            batch.puts[answers] = data
            if len(batch.puts) == SHARED_JOBS:
                del self._filling[key]
                batch.is_due.put(None)
            return batch

    async def _wait(self, batch: PutBatch, answers: Inbox, deadline: Deadline) -> Message | None:
        """Returns nothing for a put that is certainly not stored: alone, it meets its own error."""
        try:
            answer: Message | ClusterError | None = await deadline.unlimited().wait(answers)
        finally:
            with self._mutex:
                is_unsent = batch.puts.pop(answers, None) is not None
        if isinstance(answer, ClusterError):
            raise answer
        if answer is None and not is_unsent:
            raise ClusterError("CANCELLED", "The put was cancelled", details=dict(UNKNOWN))
        return answer

    def _send(self, key: tuple[str, float], batch: PutBatch) -> None:
        queue, timeout = key
        deadline = Deadline(timeout, self._closed)
        deadline.narrow(SHARE_WAIT_S).receive(batch.is_due)
        with self._mutex:
            if self._filling.get(key) is batch:
                del self._filling[key]
            puts, batch.puts = batch.puts, {}
            if not puts:
                return
            self._begin(key)
        answers: list[Message | ClusterError]
        try:
            request = _put_request(queue, puts.values(), each=True)
            answers = _answers_of(complete(self._request(request, deadline)), len(puts))
        except ClusterError as error:
            # Each caller may change its copy.
            is_final = error.in_doubt or error.retryable
            answers = [copy(error) if is_final else {} for _ in puts]
        except Exception as error:
            reason = error_text(error).strip()
            answers = [ClusterError("UNREACHABLE", reason, True, dict(UNKNOWN)) for _ in puts]
        self._end(key)
        for inbox, answer in zip(puts, answers):
            inbox.put(answer)

    def _begin(self, key: tuple[str, float]) -> None:
        with self._mutex:
            self._in_flight[key] = self._in_flight.get(key, 0) + 1

    def _end(self, key: tuple[str, float]) -> None:
        with self._mutex:
            self._in_flight[key] -= 1
            if not self._in_flight[key]:
                del self._in_flight[key]
            if batch := self._filling.get(key):
                batch.is_due.put(None)


def _put_request(queue: str, jobs: Iterable[bytes], **fields: Any) -> Message:
    request = {"op": "put", "queue": queue, "requestId": os.urandom(16).hex(), **fields}
    return EncodedBody(request, "jobs", jobs)


def _answers_of(reply: Message, count: int) -> list[Message | ClusterError]:
    enqueued, refused = iter(reply["jobs"]), reply.get("refused", {})

    def answer(index: str) -> Message | ClusterError:
        if index not in refused:
            job: Message = next(enqueued)
            return job
        if not reply.get(FOLLOWS_DOUBT):
            return {}
        error = error_from(refused[index])
        error.details = {**UNKNOWN, **(error.details or {})}
        return error

    return [answer(str(index)) for index in range(count)]
