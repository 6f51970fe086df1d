"""Handlers that yield."""

from __future__ import annotations

import json
from contextlib import closing
from typing import Any, AsyncGenerator, Generator

from ._codec import MESSAGE_BYTES
from ._deadline import Deadline
from ._errors import ClusterError
from ._peer import Call, Forward
from ._stream import StreamEnd, encode_chunk


class Collector:
    """Gathers the chunks for a caller that made a plain call."""

    def __init__(self, call: Call) -> None:
        self._deadline = Deadline(None, call.cancelled)
        self._chunks: list[Any] = []
        self._bytes = 0

    def send(self, value: Any) -> None:
        self._deadline.check()
        data = encode_chunk(value)
        self._bytes += len(data) + 1
        if self._bytes > MESSAGE_BYTES:
            reason = f"The service yields over {MESSAGE_BYTES} bytes: call it as a stream"
            raise ClusterError("TOO_LARGE", reason)
        self._chunks.append(json.loads(data))

    async def asend(self, value: Any) -> None:
        self.send(value)

    def reply(self, result: Any) -> Any:
        self._deadline.check()
        if not isinstance(result, Forward):
            return self._chunks
        if self._chunks:
            raise ClusterError("HANDLER_FAILED", "A call cannot be forwarded after a chunk")
        return result


def run_generator(generator: Generator[Any, None, Any], call: Call) -> Any:
    output: StreamEnd | Collector = call.incoming if call.is_stream else Collector(call)
    with closing(generator):
        try:
            while True:
                output.send(next(generator))
        except StopIteration as stop:
            return output.reply(stop.value) if isinstance(output, Collector) else stop.value


async def run_async_generator(generator: AsyncGenerator[Any, None], call: Call) -> Any:
    output: StreamEnd | Collector = call.incoming if call.is_stream else Collector(call)
    try:
        async for value in generator:
            await output.asend(value)
    finally:
        await generator.aclose()
    return output.reply(None) if isinstance(output, Collector) else None
