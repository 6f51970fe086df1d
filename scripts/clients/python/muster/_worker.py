"""Declaring services, and serving them under `muster serve`."""

from __future__ import annotations

import inspect
import os
import sys
import time
from typing import Any, Callable, Dict, TypeVar, overload

from ._channel import StdioChannel
from ._generators import run_async_generator, run_generator
from ._participant import Participant, ParticipantHooks
from ._peer import CAPABILITIES, Call, Handlers, Peer
from ._threads import CoroutineRunner

EXIT_GRACE_S = 0.5  # For handlers that still run when the input ends.
BY_HAND = "This program waits for calls, as lines of JSON: run it with muster serve NAME -- CMD"

Function = TypeVar("Function", bound=Callable[..., Any])


class Services(Dict[str, Callable[[Any, Call], Any]]):
    """Handlers by service name, for `serve` and `Client.serve`."""

    @overload
    def service(self, target: str) -> Callable[[Function], Function]: ...

    @overload
    def service(self, target: Function) -> Function: ...

    def service(self, target: Any) -> Any:
        """Registers `f(body)` or `f(body, call)`: `@app.service`, or `@app.service("name")`."""
        if isinstance(target, str):
            return lambda function: self._register(target, function)
        return self._register(target.__name__, target)

    def _register(self, name: str, function: Function) -> Function:
        if name in self:
            raise ValueError(f'The service "{name}" is already registered')
        signature = inspect.signature(function)
        required = sum(each.default is each.empty for each in signature.parameters.values())
        count = 2 if required > 1 or "call" in signature.parameters else 1
        try:
            signature.bind(*[None] * count)
        except TypeError:
            raise TypeError(f'The handler of "{name}" must take (body) or (body, call)') from None
        self[name] = lambda *arguments: function(*arguments[:count])
        return function


def blocking_handlers(handlers: Handlers, runner: CoroutineRunner) -> Handlers:
    """Returns handlers that wait for the result of those that are async or yield."""

    def handle(body: Any, call: Call) -> Any:
        result = handlers[call.message["service"]](body, call)
        if inspect.isgenerator(result):
            return run_generator(result, call)
        if inspect.isasyncgen(result):
            result = run_async_generator(result, call)
        return runner.run(result, call.cancelled) if inspect.iscoroutine(result) else result

    return dict.fromkeys(handlers, handle)


def serve(handlers: Handlers, *, transactional: bool | ParticipantHooks = False) -> None:
    """Serves calls from `muster serve` until the node closes standard input.

    Up to `--concurrency` handlers run at once. What they print goes to the node's log.
    `transactional` lets them take part in distributed transactions.
    """
    if os.isatty(0):
        print(BY_HAND, file=sys.stderr)
    node = Peer(StdioChannel())
    try:
        hello = node.greeting = node.read()
    except OSError:
        return
    # If no name matches, the node rejects ours and reports both lists.
    services = [name for name in hello["services"] if name in handlers] or list(handlers)
    ready = {"type": "ready", "services": services, "ping": True, "capabilities": CAPABILITIES}
    if transactional:
        node.participant = Participant(transactional)
        ready["capabilities"] = [*CAPABILITIES, "transactions"]
        ready["prepared"] = node.participant.recover()
    node.send(ready)
    node.start(blocking_handlers(handlers, CoroutineRunner()), hello["concurrency"])
    node.retired.wait()
    exit_at = time.monotonic() + EXIT_GRACE_S
    node.ended.wait(EXIT_GRACE_S)
    while node.serving and time.monotonic() < exit_at:
        time.sleep(0.01)
