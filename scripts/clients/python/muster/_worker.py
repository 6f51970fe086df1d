"""Declaring services, and serving them under `muster serve`."""

from __future__ import annotations

import functools
import inspect
import os
import sys
import threading
import time
from typing import Any, Callable, Dict, TypeVar, overload

from ._channel import StdioChannel
from ._deadline import Deadline, steady_time
from ._generators import run_async_generator, run_generator
from ._operations import complete
from ._participant import Participant, ParticipantHooks
from ._peer import CAPABILITIES, AsyncHandler, Call, Handlers, Peer
from ._threads import CoroutineRunner
from ._version import check_version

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

        def handle(*arguments: Any) -> Any:
            return function(*arguments[:count])

        async def ahandle(*arguments: Any) -> Any:
            return await handle(*arguments)

        self[name] = ahandle if inspect.iscoroutinefunction(function) else handle
        return function


def blocking_handlers(handlers: Handlers, runner: CoroutineRunner) -> Handlers:
    """Returns handlers that wait for the result of those that are async or yield."""

    def handle(handler: Callable[[Any, Call], Any], body: Any, call: Call) -> Any:
        result = handler(body, call)
        if inspect.isgenerator(result):
            return run_generator(result, call)
        if inspect.isasyncgen(result):
            result = run_async_generator(result, call)
        return runner.run(result, call.cancelled) if inspect.iscoroutine(result) else result

    def adapt(handler: Callable[[Any, Call], Any]) -> Callable[[Any, Call], Any]:
        if isinstance(handler, AsyncHandler):  # `AsyncClient.serve` has bound it to its loop.
            return handler
        if inspect.iscoroutinefunction(handler):
            return AsyncHandler(handler, runner)
        return functools.partial(handle, handler)

    return {name: adapt(handler) for name, handler in handlers.items()}


class Worker:
    """Changes the services of the process that runs `serve`. Any thread may keep and use it."""

    def __init__(self, node: Peer, runner: CoroutineRunner) -> None:
        self._node, self._runner = node, runner
        self._changing = threading.Lock()  # Keeps the handlers in step with what the node was told.

    def advertise(self, name: str, handler: Callable[..., Any]) -> None:
        """Offers `f(body)` or `f(body, call)` as a service, or replaces its handler."""
        added = Services()
        added.service(name)(handler)
        with self._changing:
            is_new = name not in self._node.handlers
            # A call may arrive before the node's answer.
            self._node.handlers.update(blocking_handlers(added, self._runner))
            try:
                self._ask("advertise", name)
            except Exception:
                if is_new:
                    self._node.handlers.pop(name, None)
                raise

    def withdraw(self, name: str) -> None:
        """Stops new calls of a service to this worker."""
        with self._changing:
            self._ask("withdraw", name)
            self._node.handlers.pop(name, None)

    def _ask(self, request: str, name: str) -> None:
        complete(self._node.ask({"type": request, "services": [name]}, Deadline(None)))


def serve(
    handlers: Handlers,
    *,
    transactional: bool | ParticipantHooks = False,
    on_start: Callable[[Worker], object] | None = None,
) -> None:
    """Serves calls from `muster serve` until the node closes standard input.

    Up to `--concurrency` handlers run at once. What they print goes to the node's log.
    `transactional` lets them take part in distributed transactions. `on_start` runs before the
    first call, and gets the means to advertise and withdraw services.
    """
    if os.isatty(0):
        print(BY_HAND, file=sys.stderr)
    node = Peer(StdioChannel())
    try:
        hello = node.read()
    except OSError:
        return
    check_version(hello)
    ready = {"type": "ready", "ping": True, "ahead": True, "capabilities": CAPABILITIES}
    if transactional:
        node.participant = Participant(transactional)
        ready["capabilities"] = [*CAPABILITIES, "transactions", "one-phase"]
        ready["prepared"] = node.participant.recover()
    runner = CoroutineRunner()
    node.start(blocking_handlers(handlers, runner), hello["concurrency"])
    if on_start:
        on_start(Worker(node, runner))
    # If no name matches, the node rejects ours and reports both lists.
    wanted = [name for name in hello["services"] if name in node.handlers]
    node.send({**ready, "services": wanted or [name for name in handlers if name in node.handlers]})
    node.retired.wait()
    exit_at = steady_time() + EXIT_GRACE_S
    node.ended.wait(EXIT_GRACE_S)
    while node.serving and steady_time() < exit_at:
        time.sleep(0.01)
