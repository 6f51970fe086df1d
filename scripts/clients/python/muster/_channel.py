"""Message streams: frames on a socket, and lines on standard input and output."""

from __future__ import annotations

import math
import os
import selectors
import socket
import ssl
import sys
import threading
import weakref
from collections import deque
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Callable, Protocol

from ._codec import MESSAGE_BYTES
from ._deadline import steady_time
from ._pool import spawn

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

SHARED_WRITE_BYTES = 16_384  # A larger message gains little from sharing a system call.
WRITE_STALL_S = 10  # As long as a node waits for a peer that does not read.
READ_BYTES = 65_536
PING_S = 2  # Of silence, before each ping.
PINGS = 2  # Unanswered ones that end a connection, so that work goes on elsewhere within 10 s.
UPLOAD_BYTES_PER_PING = 250_000  # A ping may wait behind an upload on a link of 1 Mbit/s.
UPLOAD_PINGS = 5  # The most that an upload adds: enough for the largest message.
PAUSED_S = 0.5  # A ping is this late only if the process was paused.
PONG = b'{"type":"pong"}'

# select() fails on descriptors above 1023. Windows has neither that limit nor poll().
_Selector = getattr(selectors, "PollSelector", selectors.SelectSelector)


class Channel(Protocol):
    """One thread may read while another writes."""

    def read(self) -> bytes: ...

    def has_message(self) -> bool:
        """Whether `read` is known not to block."""

    def write(self, data: bytes, loop: AbstractEventLoop | None = None) -> None:
        """Sends a message after the earlier ones. A socket does not wait for its peer to read.

        Given the running loop, it may send the messages of that loop's turn together.
        """

    def was_paused(self) -> bool:
        """Whether this process was paused, so that the channel may have ended unnoticed."""

    def shutdown(self, when_written: bool = False) -> None:
        """Makes reads and writes fail. Any thread may call it."""

    def close(self) -> None:
        """Frees the descriptor. Only the reader calls it, since the number is reused at once."""


class StdioChannel:
    def __init__(self) -> None:
        self._input, self._output = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb")
        # Handlers and their child processes must not touch the protocol stream.
        with open(os.devnull, "rb") as nothing:
            os.dup2(nothing.fileno(), 0)
        os.dup2(2, 1)
        if hasattr(sys.stdout, "reconfigure"):
            sys.stdout.reconfigure(line_buffering=True)

    def read(self) -> bytes:
        return self._input.readline()

    def has_message(self) -> bool:
        return False

    def write(self, data: bytes, loop: AbstractEventLoop | None = None) -> None:
        self._output.write(data + b"\n")
        self._output.flush()

    def was_paused(self) -> bool:
        return False

    def shutdown(self, when_written: bool = False) -> None:
        """Does nothing: the node ends the stream."""

    def close(self) -> None:
        """Does nothing: handlers may still answer after the input has ended."""


class SocketChannel:
    def __init__(self, connection: socket.socket, read_timeout: float) -> None:
        self._read_timeout = read_timeout
        self._ping: Callable[[], object] | None = None
        self._unanswered_bytes = 0
        self._late_at = math.inf  # For the reader to wake up.
        self._socket = connection
        self._buffer = bytearray()
        self._held: list[bytes] = []
        self._held_for: AbstractEventLoop | None = None  # The loop that will send those.
        self._unsent: deque[memoryview] = deque()  # While it has any, a thread sends them.
        self._is_ending = False
        self._queueing = threading.Lock()  # Guards the four fields above.
        self._mutex = threading.Lock()  # OpenSSL allows one thread per connection at a time.
        connection.setblocking(False)
        _open_sockets.add(connection)

    def watch(self, ping: Callable[[], object]) -> None:
        """From now on, reading pings a silent node, and fails if it stays silent."""
        self._ping, self._read_timeout = ping, PING_S

    def read(self) -> bytes:
        while True:
            length = int.from_bytes(self._take(4), "big")
            if length > MESSAGE_BYTES:
                raise ValueError("the answer is not a Muster message")
            if (data := self._take(length)) != PONG:
                return data

    def has_message(self) -> bool:
        buffer = self._buffer
        is_whole = len(buffer) > 4 and len(buffer) >= 4 + int.from_bytes(buffer[:4], "big")
        return is_whole and not buffer.startswith(PONG, 4)

    def write(self, data: bytes, loop: AbstractEventLoop | None = None) -> None:
        self._unanswered_bytes += len(data)
        with self._queueing:
            self._held += (len(data).to_bytes(4, "big"), data)
            if loop is None or len(data) > SHARED_WRITE_BYTES:
                self._send_held()
            elif loop is not self._held_for:
                self._held_for = loop
                loop.call_soon(self._flush)

    def _flush(self) -> None:
        try:
            with self._queueing:
                self._held_for = None
                self._send_held()
        except BaseException as error:
            self.shutdown()  # Nothing may follow half a frame.
            if not isinstance(error, OSError):
                raise

    def _send_held(self) -> None:
        rest = memoryview(b"".join(self._held))
        self._held.clear()
        if rest and not self._unsent:
            try:
                with self._mutex:
                    rest = rest[self._socket.send(rest) :]
            except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
                pass
            if rest:
                spawn(self._send_unsent)
        if rest:
            self._unsent.append(rest)

    def _send_unsent(self) -> None:
        with self._queueing:
            rest = self._unsent[0]
        with suppress(OSError, ValueError):
            while True:
                while rest:
                    send = self._socket.send
                    rest = rest[
                        self._when_ready(send, rest, selectors.EVENT_WRITE, WRITE_STALL_S) :
                    ]
                with self._queueing:
                    self._unsent.popleft()
                    if self._unsent:
                        rest = self._unsent[0]
                    elif self._is_ending:
                        break
                    else:
                        return
        self.shutdown()  # The reader then fails the requests.
        with self._queueing:
            self._unsent.clear()

    def was_paused(self) -> bool:
        return steady_time() > self._late_at

    def shutdown(self, when_written: bool = False) -> None:
        if when_written:
            self._flush()
            with self._queueing:
                self._is_ending = True
                if self._unsent:
                    return
        with self._mutex, suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.shutdown()
        with self._mutex:
            self._socket.close()

    def _take(self, count: int) -> bytes:
        while len(self._buffer) < count:
            chunk = self._receive()
            if not chunk:
                raise ConnectionResetError("the connection was closed")
            self._buffer += chunk
        data = bytes(self._buffer[:count])
        del self._buffer[:count]
        return data

    def _receive(self) -> Any:
        # Pings are counted, not seconds: this process may be the one that was paused.
        pings, most = 0, PINGS
        while True:
            # It stays late: what arrived during a pause does not show that the node is still there.
            if self._ping and (now := steady_time()) <= self._late_at:
                self._late_at = now + PING_S + PAUSED_S
            try:
                chunk = self._when_ready(
                    self._socket.recv, READ_BYTES, selectors.EVENT_READ, self._read_timeout
                )
            except TimeoutError:
                if self._ping is None or pings == most:
                    raise
                if pings == 0:
                    most += min(self._unanswered_bytes // UPLOAD_BYTES_PER_PING, UPLOAD_PINGS)
                pings += 1
                self._ping()
            else:
                self._unanswered_bytes = 0
                return chunk

    def _when_ready(
        self, act: Callable[[Any], Any], argument: Any, event: int, timeout: float
    ) -> Any:
        while True:
            with self._mutex:
                descriptor = self._socket.fileno()
                try:
                    return act(argument)
                except BlockingIOError:
                    awaited = event
                except ssl.SSLWantReadError:
                    awaited = selectors.EVENT_READ
                except ssl.SSLWantWriteError:
                    awaited = selectors.EVENT_WRITE
            with _Selector() as selector:
                selector.register(descriptor, awaited)
                if not selector.select(timeout):
                    raise TimeoutError("timed out")


_open_sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()


def _close_inherited_sockets() -> None:
    """Otherwise a forked child would keep its parent's connections open after the parent died."""
    for connection in list(_open_sockets):
        connection.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_inherited_sockets)
