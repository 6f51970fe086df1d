"""Requests and calls in both directions over one channel."""

from __future__ import annotations

import math
import sys
import threading
from functools import partial
from typing import Any, Awaitable, Callable, ContextManager, Mapping

from ._ahead import CallsAhead
from ._channel import Channel
from ._codec import Message, decode, encode
from ._deadline import Cancellation, Deadline, Inbox, steady_time, task_cancellation
from ._errors import (
    ERROR_CHARACTERS,
    UNKNOWN,
    ClusterError,
    NotSentError,
    error_text,
    log_error,
    unwrap,
)
from ._operations import T, blocking, operation_of
from ._options import check_call_options
from ._orms import AsyncEnlistment, DjangoEnlistment, blocking_enlistment, django_using
from ._participant import BRANCH_SERVICE, Branch, Participant
from ._pool import spawn
from ._stream import AsyncStream, Stream, StreamEnd
from ._threads import (
    BURST,
    CoroutineRunner,
    Outcome,
    cancelled_outcome,
    current_loop,
    in_task,
    in_thread,
)

MAX_CALL_S = 3_600  # The protocol's longest timeout.
MAX_STREAM_S = 315_360_000  # The same for a stream, where it stands for no timeout.
CAPABILITIES = ["streams", "forward"]  # The protocol extensions that this library supports.
STALL_S = 2  # A member that is silent this long after a request gets no further ones.

_TRACE = ("traceparent", "tracestate")


def publication(topic: str, body: Any, wait: bool) -> Message:
    return {"events": [{"topic": topic, "body": body}], "wait": wait}


class Forward:
    """What `Call.forward` returns."""

    def __init__(self, service: str, body: Any) -> None:
        self.service, self.body = service, body


class Call:
    """The call that a handler is serving."""

    def __init__(self, node: Peer, message: Message) -> None:
        self.message = message  # As received, including fields of later versions.
        self.deadline: float = steady_time() + message.get("timeoutMs", 5_000) / 1_000
        self.cancelled = Cancellation()  # Set when the caller stops waiting.
        self.is_stream: bool = message.get("stream", False)
        self.branch: str | None = message.get("branch")  # Its part in a transaction.
        self.client: str | None = message.get("inbox")  # Publish here to notify the caller.
        self._node = node
        self._handler = node.handlers.get(message["service"])  # It may be withdrawn meanwhile.
        self._branch: Branch | None = node.participant.enter(message) if node.participant else None
        self._end = self._new_end() if self.is_stream else None

    @property
    def incoming(self) -> StreamEnd:
        """The chunks that the caller sends, for `for` or `async for`. A plain call has none."""
        if self._end is None:
            self._end = self._new_end()
            self._end.put({"type": "end"})
        return self._end

    def _new_end(self) -> StreamEnd:
        deadline = Deadline(None, self.cancelled)
        return StreamEnd(self._node._write, self.message["id"], deadline, is_caller=False)

    def enlist(
        self,
        resource: str,
        connect: Callable[[], T],
        release: Callable[[T], object] | None = None,
        *,
        isolation: str | None = None,
    ) -> T:
        """Returns the database connection of this call's transaction. Do not commit or close it.

        `connect` runs once for each transaction. Afterwards the connection is closed, or passed to
        `release`, such as a pool's `putconn`. After a failure both happen. With SQLAlchemy's
        `engine.connect`, the connection's own transactions become savepoints. `isolation` is
        "read committed", "repeatable read" or "serializable".
        """
        connection: T = self._in_transaction().enlist(
            resource, lambda: blocking_enlistment(connect(), release), isolation
        )
        return connection

    async def aenlist(
        self,
        resource: str,
        connect: Callable[[], Awaitable[T]],
        release: Callable[[T], object] | None = None,
        *,
        isolation: str | None = None,
    ) -> T:
        """`enlist` for psycopg's `AsyncConnection`, or SQLAlchemy's around one."""
        import asyncio

        adapt = partial(AsyncEnlistment, asyncio.get_running_loop(), connect, release)
        enlist = partial(self._in_transaction().enlist, resource, adapt, isolation)
        connection: T = await in_thread(enlist)
        return connection

    def enlist_django(
        self, resource: str, using: str = "default", *, isolation: str | None = None
    ) -> ContextManager[None]:
        """In a `with` block, Django's database `using` belongs to this call's transaction."""
        adapt = partial(DjangoEnlistment, using)
        return django_using(using, self._in_transaction().enlist(resource, adapt, isolation))

    def _in_transaction(self) -> Branch:
        if self._branch is None:
            raise ClusterError("BAD_REQUEST", "enlist needs a call in a transaction")
        return self._branch

    def forward(self, service: str, body: Any = None) -> Forward:
        """Hands the call over to another service: `return call.forward(service, body)`."""
        return Forward(service, body)

    def stream(
        self, service: str, body: Any = None, timeout: float | None = None, **options: Any
    ) -> Stream:
        """Opens a stream on behalf of this call; see `Client.stream`."""
        check_call_options(options, "idle")
        deadline = Deadline(timeout, self.cancelled).narrow(self.deadline - steady_time())
        return self._node.stream(self._nested(service, body, options), deadline)

    def astream(
        self, service: str, body: Any = None, timeout: float | None = None, **options: Any
    ) -> AsyncStream:
        """`stream` for async handlers, to be used with `async with`."""
        return AsyncStream(self.stream(service, body, timeout, **options))

    @blocking
    async def call(
        self, service: str, body: Any = None, timeout: float = MAX_CALL_S, **options: Any
    ) -> Any:
        """Calls another service, with this call's deadline, cancellation, trace and transaction."""
        check_call_options(options)
        options = self._nested(service, body, options)
        timeout = min(timeout, self.deadline - steady_time())
        deadline = Deadline(timeout, self.cancelled, task_cancellation.get())
        if self._branch is None or not options["tx"]:
            return await self._node.ask(options, deadline)
        with self._branch.calls.track(service):
            return await self._node.ask(options, deadline)

    def publish(self, topic: str, body: Any = None, *, wait: bool = False) -> None:
        """Publishes an event within this call's trace; see `Client.publish`."""
        self.call("muster.publish", publication(topic, body, wait), tx=None)

    async def apublish(self, topic: str, body: Any = None, *, wait: bool = False) -> None:
        """`publish` for async handlers."""
        await self.acall("muster.publish", publication(topic, body, wait), tx=None)

    def _nested(self, service: str, body: Any, options: Message) -> Message:
        options.update(type="call", service=service, body=body, parent=self.message["id"])
        if self._branch:
            options.setdefault("tx", self.message["tx"])
        if "traceparent" not in options:
            options.update({name: self.message[name] for name in _TRACE if name in self.message})
        return options

    async def acall(
        self, service: str, body: Any = None, timeout: float = MAX_CALL_S, **options: Any
    ) -> Any:
        """`call` for async handlers."""
        return await in_task(operation_of(self.call)(service, body, timeout, **options))


Handlers = Mapping[str, Callable[[Any, Call], Any]]


class AsyncHandler:
    """A handler that is declared async, so that no thread needs to wait for it."""

    def __init__(self, function: Callable[[Any, Call], Any], runner: CoroutineRunner) -> None:
        self._function, self._runner = function, runner

    def __call__(self, body: Any, call: Call) -> Any:
        return self._runner.run(self._function(body, call), call.cancelled)

    def start(self, call: Call, on_end: Callable[[Outcome], object]) -> None:
        """Calls `on_end` once: at the latest on cancellation, even if the loop is blocked."""
        once, cancellation = [on_end], Inbox()

        def end(outcome: Outcome) -> None:
            try:
                first = once.pop()
            except IndexError:
                return
            call.cancelled.told.remove(cancellation)
            cancellation.on_put = None
            first(outcome)

        def cancel() -> None:
            task.cancel()
            end(cancelled_outcome())

        call.cancelled.told.append(cancellation)
        task = self._runner.start(partial(self._function, call.message.get("body"), call), end)
        cancellation.on_put = cancel
        if call.cancelled.is_set():
            cancel()


class Peer:
    """The node at the other end of a channel."""

    def __init__(self, channel: Channel) -> None:
        self.channel = channel
        self.retired = Cancellation()  # Set once new requests must go elsewhere.
        self.ended = threading.Event()  # Set once it is closed and its branches are given up.
        self.participant: Participant | None = None
        self.serving: dict[int, Call] = {}
        self.on_members: Callable[[Message], None] | None = None  # For an answer without an id.
        self.handlers: dict[str, Callable[[Any, Call], Any]] = {}
        self._pending: dict[int, Inbox | StreamEnd] = {}
        self._ahead = CallsAhead()
        self._ids = iter(range(1, 2**53))
        self._reading, self._writing = threading.Lock(), threading.Lock()
        self._silent_since = math.inf
        self._is_closed = False

    @property
    def is_stalled(self) -> bool:
        return steady_time() - self._silent_since > STALL_S

    def start(self, handlers: Handlers, concurrency: int) -> None:
        self.handlers = dict(handlers)
        # The thread that reads a call serves it, so one more is needed to keep reading.
        for _ in range(concurrency + 1):
            spawn(self._run)

    def read(self) -> Message:
        return decode(self.channel.read())

    def send(self, message: Message) -> bool:
        """Returns whether the whole message was written."""
        return self._write(encode(message))

    async def ask(self, message: Message, deadline: Deadline) -> Any:
        """Sends a request once and returns its answer."""
        deadline.check()
        number, answer = next(self._ids), None
        timeout_ms = max(1, int(min(deadline.remaining, MAX_CALL_S) * 1_000))
        data = encode({**message, "id": number, "timeoutMs": timeout_ms})
        inbox = Inbox()
        self._pending[number] = inbox
        self._silent_since = min(self._silent_since, steady_time())
        try:
            if self._is_closed or not self._write(data):
                raise NotSentError("UNREACHABLE", "The connection is closed", True, started=False)
            answer = await deadline.wait(inbox)
            if answer is not None:
                return unwrap(answer)
            if deadline.cancelled:
                raise ClusterError("CANCELLED", "The call was cancelled", details=dict(UNKNOWN))
            raise ClusterError("TIMEOUT", f"No answer in {timeout_ms} ms", True, dict(UNKNOWN))
        finally:
            del self._pending[number]
            if answer is None:
                self.send({"type": "cancel", "id": number})
            self._close_if_drained()

    def stream(self, message: Message, deadline: Deadline) -> Stream:
        """Sends a call as a stream."""
        deadline.check()
        number = next(self._ids)
        timeout_ms = max(1, int(min(deadline.remaining, MAX_STREAM_S) * 1_000))
        message = {**message, "id": number, "stream": True, "timeoutMs": timeout_ms}
        if "idle" in message:
            message["idleMs"] = math.ceil((message.pop("idle") or 0) * 1_000)
        data = encode(message)

        def forget() -> None:
            self._pending.pop(number, None)
            self._close_if_drained()

        end = StreamEnd(self._write, number, deadline, is_caller=True)
        end.on_answer = forget
        self._pending[number] = end
        if self._is_closed or not self._write(data):
            forget()
            raise NotSentError("UNREACHABLE", "The connection is closed", True, started=False)
        return Stream(end)

    def retire(self) -> None:
        """Closes the connection once nothing is in flight."""
        self.retired.set()
        self._close_if_drained()

    def close(self, when_written: bool = False) -> None:
        self._is_closed = True
        self.retired.set()
        self.channel.shutdown(when_written)

    def _close_if_drained(self) -> None:
        if self.retired.is_set():
            with self._writing:  # Otherwise a request could be sent between check and close.
                if not self._pending and not self.serving:
                    self.close(when_written=True)

    def _write(self, data: bytes) -> bool:
        is_busy = len(self._pending) + len(self.serving) > 1  # A lone message has nothing to join.
        with self._writing:
            try:
                self.channel.write(data, current_loop.get() if is_busy else None)
            except BaseException as error:
                self.close()  # Nothing may follow half a frame, even after KeyboardInterrupt.
                if isinstance(error, OSError):
                    return False
                raise
        return True

    def _run(self) -> None:
        while True:
            # Dispatching under the mutex keeps a cancel from overtaking its call.
            with self._reading:
                try:
                    call = self._next_call()
                except (OSError, ValueError) as error:
                    self._abort(error)
                    return
            if call._branch and call._branch.users > 1:
                spawn(partial(self._serve, call))  # It shares a slot, so no thread is reserved.
            else:
                self._serve(call)

    def _next_call(self) -> Call:
        """Handles messages until one is a call that needs a thread."""
        while True:
            message = self.read()
            if not self.channel.has_message():
                if call := self._accept(message):
                    return call
                continue
            with BURST:
                while not (call := self._accept(message)) and self.channel.has_message():
                    message = self.read()
            if call:
                return call

    def _accept(self, message: Message) -> Call | None:
        call = self._dispatch(message)
        return None if call is None or self._start_task(call) else call

    def _dispatch(self, message: Message) -> Call | None:
        self._silent_since = math.inf
        kind, number = message["type"], message.get("id", -1)
        if kind == "call":
            self.serving[number] = Call(self, message)
            return self.serving[number] if self._ahead.enter(number, "ahead" in message) else None
        if kind == "cancel":
            if call := self.serving.get(number):
                call.cancelled.set()
        elif kind in ("input", "end", "credit"):
            if call := self.serving.get(number):
                call.incoming.put(message)
        elif kind == "recall":
            self.send({"type": "returned", "ids": self._recall()})
        elif kind == "ping":
            self.send({"type": "pong"})
        elif kind == "bye":
            self.retire()
        elif inbox := self._pending.get(number):
            inbox.put(message)
        elif kind == "members" and number < 0 and self.on_members:
            self.on_members(message)
        elif kind == "withdraw" and "code" in message:
            print(f"muster: services withdrawn: {message['message']}", file=sys.stderr)
        return None

    def _recall(self) -> list[int]:
        numbers = self._ahead.recall()
        for number in numbers:
            del self.serving[number]
        return numbers

    def _abort(self, cause: Exception) -> None:
        self._recall()
        self.close()
        self.channel.close()
        for call in self.serving.copy().values():
            call.cancelled.set()
        lost = {"type": "error", "code": "UNREACHABLE", "message": f"Connection lost: {cause}"}
        for inbox in self._pending.copy().values():
            inbox.put({**lost, "retryable": True, "details": dict(UNKNOWN)})
        if self.participant:
            self.participant.disconnect()
        self.ended.set()

    def _serve(self, call: Call | None) -> None:
        while call:
            call = self._finish(call, partial(self._handle, call))

    def _start_task(self, call: Call) -> bool:
        """Returns False if the call needs a thread. One in a transaction does, for its branch."""
        if not isinstance(call._handler, AsyncHandler) or call._branch:
            return False

        def finish(outcome: Outcome) -> None:
            if following := self._finish(call, outcome.result):
                spawn(partial(self._serve, following))

        call._handler.start(call, finish)
        return True

    def _finish(self, call: Call, handle: Callable[[], Any]) -> Call | None:
        """Answers a call, and returns the one that a thread must serve in its place."""
        self._answer(call, handle)
        number = self._ahead.leave()
        following = None if number is None else self.serving[number]
        return None if following is None or self._start_task(following) else following

    def _answer(self, call: Call, handle: Callable[[], Any]) -> None:
        number, details = call.message["id"], None
        try:
            body = handle()
            if call.is_stream:  # A handler that was stopped must not look as if it had finished.
                Deadline(None, call.cancelled).check()
            reply = {"type": "reply", "id": number, "body": body}
            if isinstance(body, Forward):
                reply.update(forward=body.service, body=body.body)
            details = {"invalidReply": call.message["service"]}
            self.send(reply)
        except BaseException as error:
            self._fail(call, error, details)
        del self.serving[number]
        self._close_if_drained()

    def _handle(self, call: Call) -> Any:
        service, body, branch = call.message["service"], call.message.get("body"), call._branch
        if branch is None or self.participant is None:
            return (call._handler or self.handlers[service])(body, call)
        op = call.message["body"]["op"] if service == BRANCH_SERVICE else None
        try:
            if op is not None:
                return self.participant.control(branch, call.message["body"])
            with branch.explaining():
                return (call._handler or self.handlers[service])(body, call)
        finally:
            # A cancelled async handler may still be using its connection.
            branch.must_close |= call.cancelled.is_set()
            ending = self.participant.leave(branch)
            # Only the request that ran the hook may confirm a commit. The node repeats the others.
            if op == "commit" and ending != op:
                raise ClusterError("UNAVAILABLE", "The branch is busy")

    def _fail(self, call: Call, error: BaseException, details: Message | None) -> None:
        answer = {"type": "error", "id": call.message["id"], "details": details}
        if isinstance(error, ClusterError):
            try:
                fields: Message = {
                    "code": error.code,
                    "message": str(error.message)[:ERROR_CHARACTERS],
                }
                fields.update(retryable=error.retryable, details=details or error.details)
                self.send({**answer, **fields})
                return
            except BaseException as unsendable:
                error = unsendable
        trace = f" (trace {call.message['trace']})" if "trace" in call.message else ""
        log_error(f'A call of "{call.message["service"]}"{trace} failed', error)
        reason = error_text(error).strip()
        self.send({**answer, "code": "HANDLER_FAILED", "message": reason, "retryable": False})
