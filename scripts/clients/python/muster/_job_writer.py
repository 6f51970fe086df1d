"""One delivery's writes, in order."""

from __future__ import annotations

from contextvars import ContextVar, Token
from typing import Any, Protocol

from ._codec import Message
from ._deadline import Cancellation, Deadline
from ._errors import ClusterError, error_from
from ._operations import OperationMutex

WRITE_RETRY_S = 0.25  # After a write was refused for a reason that may pass.


class JobHolder(Protocol):
    """What a job needs of its consumer."""

    appends: bool  # Whether a write may have `append`.

    async def send(self, request: Message, traceparent: str | None = None) -> Message: ...

    async def settle_with_take(self, token: str, settlement: bytes) -> bool:
        """Frees the job's slot. Returns False unless the settlement was confirmed."""

    def check_lease(self) -> None: ...

    async def report(self, error: ClusterError) -> None: ...


class WriteTurn:
    """`async with` lets writes and settlements go one at a time. Its holder may enter again."""

    def __init__(self) -> None:
        self._mutex = OperationMutex()
        self._entries: list[Token[WriteTurn | None]] = []

    @property
    def is_free(self) -> bool:
        return not self._entries

    async def __aenter__(self) -> None:
        if _held_turn.get() is not self:
            await self._mutex.acquire(Deadline(None))
        self._entries.append(_held_turn.set(self))

    async def __aexit__(self, *_: object) -> None:
        _held_turn.reset(self._entries.pop())
        if not self._entries:
            self._mutex.release()


_held_turn: ContextVar[WriteTurn | None] = ContextVar("muster_turn", default=None)


class JobWriter:
    """Orders the writes of a job and of its steps."""

    def __init__(self, token: str, holder: JobHolder, cancelled: Cancellation) -> None:
        self.turn = WriteTurn()
        self.is_settled = False
        # Whether the engine has the job's checkpoint, and the handler cannot have changed it since.
        self.is_checkpoint_stored = False
        self.unstorable: tuple[BaseException, str] | None = None  # The last error, and of what.
        self._token, self._holder, self._cancelled = token, holder, cancelled
        self._version = 0

    def next_write(self) -> Message:
        """Numbers a save, record or spawn. The caller holds the turn until it is answered."""
        self._version += 1
        return {"token": self._token, "version": self._version}

    async def record(self, **fields: Any) -> None:
        async with self.turn:
            await self.send({"op": "record", "writes": [{**self.next_write(), **fields}]})

    async def send(self, request: Message, traceparent: str | None = None) -> Message:
        """Repeats a request through an outage: giving up would make the next run repeat a step."""
        while True:
            reply = await self._holder.send(request, traceparent)
            if not reply.get("refused"):
                return reply
            error = error_from(reply["refused"][self._token])
            if error.retryable:
                await Deadline(None, self._cancelled).pause(WRITE_RETRY_S)
            if not error.retryable or self._cancelled.is_set():
                raise error
