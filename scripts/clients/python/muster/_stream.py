"""Streams: chunks in both directions, no faster than the other end consumes them."""

from __future__ import annotations

import math
import threading
from collections import deque
from typing import Any, AsyncIterator, Callable, Iterator

from ._codec import Message, encode
from ._deadline import Deadline, Inbox, steady_time, task_cancellation
from ._errors import UNKNOWN, ClusterError, unwrap
from ._operations import blocking, complete, operation_of
from ._threads import in_task

# Fixed by the protocol.
CHUNK_BYTES = 65_536
MIN_CHUNK_BYTES = 64
WINDOW_BYTES = 262_144
CREDIT_STEP_BYTES = 65_536

SEND_TURN_S = 0.001  # Then a task that always has credit lets the others run.


def encode_chunk(value: Any) -> bytes:
    data = encode({"": value})[4:-1]
    if len(data) > CHUNK_BYTES:
        reason = f"The chunk has {len(data)} bytes; the limit is {CHUNK_BYTES}"
        raise ClusterError("TOO_LARGE", reason)
    return data


class StreamEnd:
    """The caller's or the handler's end of a stream. Threads may send and receive at once."""

    def __init__(
        self, write: Callable[[bytes], bool], number: int, deadline: Deadline, is_caller: bool
    ) -> None:
        self.answer: Message | None = None  # The reply or error that ended the stream.
        self.on_answer: Callable[[], None] = lambda: None
        self._write, self._number, self._deadline = write, number, deadline
        self._is_caller = is_caller
        self._chunks: deque[Message] = deque()
        self._waiters: list[Inbox] = []
        self._sending, self._receiving = threading.Lock(), threading.Lock()
        self._sent = self._consumed = 0
        self._yield_at = 0.0
        self._has_input_ended = False
        # Input flows only after the handler's first credit.
        self._send_limit = 0 if is_caller else WINDOW_BYTES
        self._report_at = CREDIT_STEP_BYTES if is_caller else 0

    def put(self, message: Message) -> None:
        """Takes a message from the node."""
        kind = message["type"]
        if self.answer:
            return
        if kind in ("chunk", "input"):
            self._chunks.append(message)
        elif kind in ("credit", "input-credit"):
            self._send_limit = message["bytes"] + WINDOW_BYTES
        elif kind == "end":
            self._has_input_ended = True
        else:
            self.answer = message
            self.on_answer()
        for waiter in self._waiters[:]:
            waiter.put(None)

    def notify(self, kind: str, **fields: Any) -> None:
        self._write(encode({"type": kind, "id": self._number, **fields}))

    def cancel(self, code: str = "CANCELLED", reason: str = "The stream was cancelled") -> None:
        if self._is_caller and not self.answer:
            self.notify("cancel")
        self.put({"type": "error", "code": code, "message": reason, "details": dict(UNKNOWN)})

    def send(self, value: Any) -> None:
        data = encode_chunk(value)
        while not self._try_send(data):
            complete(self.wait(self._has_credit))

    async def asend(self, value: Any) -> None:
        import asyncio

        data = encode_chunk(value)
        if steady_time() > self._yield_at:
            await asyncio.sleep(0)
            self._yield_at = steady_time() + SEND_TURN_S
        while not self._try_send(data):
            await in_task(self.wait(self._has_credit))

    def __iter__(self) -> StreamEnd:
        return self

    def __next__(self) -> Any:
        while not (chunk := self.try_receive(StopIteration)):
            complete(self.wait(self.is_readable))
        return chunk.get("body")

    def __aiter__(self) -> StreamEnd:
        return self

    async def __anext__(self) -> Any:
        while not (chunk := self.try_receive(StopAsyncIteration)):
            await in_task(self.wait(self.is_readable))
        return chunk.get("body")

    async def wait(self, is_ready: Callable[[], bool]) -> None:
        """Waits for that or for the end. A cancelled asyncio task leaves the stream intact."""
        task = task_cancellation.get()
        deadline = self._deadline.narrow(math.inf, task) if task else self._deadline
        waiter = Inbox()
        self._waiters.append(waiter)
        try:
            while not (is_ready() or self._is_over()):
                Deadline(None, task).check()
                await deadline.wait(waiter)
        finally:
            self._waiters.remove(waiter)

    def _is_over(self) -> bool:
        if self._deadline.cancelled:
            self.cancel()
        elif not self._deadline.remaining:
            self.cancel("TIMEOUT", "The stream timed out")
        return self.answer is not None

    def _has_credit(self) -> bool:
        return self._sent < self._send_limit

    def is_readable(self) -> bool:
        return bool(self._chunks) or self._has_input_ended

    def _try_send(self, data: bytes) -> bool:
        kind = b"input" if self._is_caller else b"chunk"
        cost = max(MIN_CHUNK_BYTES, len(data))
        with self._sending:
            if self._is_over() and self.answer:
                unwrap(self.answer)
                raise ClusterError("CANCELLED", "The stream has already ended")
            if not self._has_credit():
                return False
            self._sent += cost
            fields = (kind, self._number, cost, data)
            self._write(b'{"type":"%b","id":%d,"bytes":%d,"body":%b}' % fields)
        return True

    def try_receive(self, stop: Callable[[], Exception]) -> Message | None:
        # Read before the queue: a last chunk and the end may arrive at any moment.
        is_over, has_ended = self._is_over(), self._has_input_ended
        with self._receiving:
            chunk = self._chunks.popleft() if self._chunks else None
            if chunk:
                self._consumed += chunk["bytes"]
            elif is_over or has_ended:
                if self.answer:
                    unwrap(self.answer)
                raise stop()
            if self._consumed >= self._report_at and not is_over:
                self._report_at = self._consumed + CREDIT_STEP_BYTES
                self.notify("credit" if self._is_caller else "input-credit", bytes=self._consumed)
        return chunk


class Stream:
    """A call in progress. Iterate its chunks; leaving the loop or a `with` block cancels it."""

    def __init__(self, end: StreamEnd) -> None:
        self._end = end

    def __enter__(self) -> Stream:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Iterator[Any]:
        with self:
            yield from self._end

    def __next__(self) -> Any:
        return next(self._end)

    def send(self, chunk: Any) -> None:
        """Sends a chunk to the handler, and waits while that is behind."""
        self._end.send(chunk)

    def end(self) -> None:
        """Ends the handler's input. Its chunks keep coming."""
        self._end.notify("end")

    @blocking
    async def result(self) -> Any:
        """Waits for what the handler returns. Read its chunks first."""
        while not self._end.answer:
            await self._end.wait(lambda: False)
        return unwrap(self._end.answer)

    def close(self) -> None:
        """Cancels the handler, unless it has finished."""
        self._end.cancel()


class AsyncStream:
    """A `Stream` for `async for`. Cancelling a wait loses no chunk."""

    def __init__(self, stream: Stream) -> None:
        self._stream = stream
        self.send = stream._end.asend
        self.end = stream.end
        self.close = stream.close

    async def __aenter__(self) -> AsyncStream:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def __aiter__(self) -> AsyncIterator[Any]:
        return self

    async def __anext__(self) -> Any:
        return await self._stream._end.__anext__()

    async def result(self) -> Any:
        """See `Stream.result`."""
        return await in_task(operation_of(self._stream.result)())
