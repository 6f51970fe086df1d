"""Typed contracts: a service, queue or topic, declared once with the types of its values.

pydantic 2 validates them, and is imported only when one is declared.
"""

from __future__ import annotations

import importlib
import inspect
import json
import sys
from contextlib import asynccontextmanager
from functools import partial
from typing import (
    Any,
    AsyncIterator,
    Awaitable,
    Callable,
    Coroutine,
    Generic,
    Iterable,
    Iterator,
    TypeVar,
    cast,
    overload,
)

from ._async_client import AsyncClient
from ._async_job import AsyncJob
from ._client import Client
from ._deadline import Cancellation
from ._errors import ClusterError, error_text
from ._events import AsyncSubscription, Event, Lost, Subscription
from ._job import Job, NewJob
from ._peer import Call, Forward
from ._queue import EnqueuedJob
from ._transaction import AsyncTransaction, Transaction
from ._worker import Services

VIOLATIONS_LISTED = 5  # In one error: a value may have thousands.
VIOLATION_CHARACTERS = 200  # Of each path and message.

Body = TypeVar("Body")
Result = TypeVar("Result")


class Schema(Generic[Body]):
    """Converts between the values of one type and JSON."""

    def __init__(self, type_: Any, what: str, validate: bool) -> None:
        self.what = what
        self._adapter: Any = None
        if validate and type_ is not object:
            try:
                pydantic = importlib.import_module("pydantic")
                adapter = pydantic.TypeAdapter
            except (ImportError, AttributeError):
                advice = "install it, or pass validate=False for types alone"
                raise ImportError(f"Contracts validate with pydantic 2: {advice}") from None
            self._adapter, self._refusal = adapter(type_), pydantic.ValidationError

    def parse(self, value: Any, code: str) -> Body:
        """Validates JSON that has arrived. Strict models accept a date's string only as JSON."""
        parsed: Body = value if self._adapter is None else self._validate(json.dumps(value), code)
        return parsed

    def dump(self, value: Body, code: str, **details: Any) -> Any:
        """Returns the JSON to send, once it is known that its receiver will accept it."""
        if self._adapter is None:
            return value
        try:
            text = self._text(value)
        except (TypeError, ValueError) as error:
            raise self._invalid(code, [{"loc": (), "msg": str(error)}], details) from error
        arrived = self._validate(text, code, **details)
        # Either test alone refuses too much: a set's order may differ, and so may an unsent field.
        if type(arrived) is type(value) and self._text(arrived) != text and arrived != value:
            reason = "It would arrive changed: make validators idempotent, and aliases two-way"
            raise self._invalid(code, [{"loc": (), "msg": reason}], details)
        return json.loads(text)

    def _text(self, value: Any) -> Any:
        return self._adapter.dump_json(value, by_alias=True, round_trip=True, warnings=False)

    def _validate(self, text: str | bytes, code: str, **details: Any) -> Any:
        try:
            return self._adapter.validate_json(text)
        except self._refusal as error:
            raise self._invalid(code, error.errors(), details) from None

    def _invalid(self, code: str, issues: list[Any], details: dict[str, Any]) -> ClusterError:
        errors = [
            {
                "path": _pointer(issue["loc"])[:VIOLATION_CHARACTERS],
                "message": issue["msg"][:VIOLATION_CHARACTERS],
            }
            for issue in issues[:VIOLATIONS_LISTED]
        ]
        listed = "; ".join(": ".join(filter(None, each.values())) for each in errors)
        return ClusterError(
            code, f"Invalid {self.what}: {listed}", details={**details, "errors": errors}
        )


def _pointer(keys: Iterable[object]) -> str:
    return "".join("/" + str(key).replace("~", "~0").replace("/", "~1") for key in keys)


def _then(result: Any, finish: Callable[[Any], Any]) -> Any:
    """Applies `finish` to the result of a handler, which may be async."""

    async def later() -> Any:
        return finish(await result)

    return later() if inspect.isawaitable(result) else finish(result)


class ServiceContract(Generic[Body, Result]):
    """A service: `greet = ServiceContract("greet", Greeting, Reply)`.

    A type is a pydantic model or anything else that pydantic validates; `object` takes any value.
    With `validate=False` the types, such as `TypedDict`s, are for the type checker alone.
    """

    def __init__(
        self, name: str, body: type[Body], reply: type[Result], *, validate: bool = True
    ) -> None:
        self.name = name
        self._body: Schema[Body] = Schema(body, f'request for "{name}"', validate)
        self._reply: Schema[Result] = Schema(reply, f'reply from "{name}"', validate)

    def call(self, caller: Client | Call | Transaction, body: Body, **options: Any) -> Result:
        """Calls it. Raises BAD_REQUEST for an invalid body, HANDLER_FAILED for an invalid reply."""
        reply = caller.call(self.name, self._body.dump(body, "BAD_REQUEST"), **options)
        return self._reply.parse(reply, "HANDLER_FAILED")

    def acall(
        self, caller: AsyncClient | Call | AsyncTransaction, body: Body, **options: Any
    ) -> Coroutine[Any, Any, Result]:
        """`call` for asyncio."""
        call = getattr(caller, "acall", caller.call)
        # Not in the coroutine: a transaction must see even a call that is never awaited.
        reply = call(self.name, self._body.dump(body, "BAD_REQUEST"), **options)

        async def parse() -> Result:
            return self._reply.parse(await reply, "HANDLER_FAILED")

        return parse()

    def forward(self, call: Call, body: Body) -> Result:
        """Hands a call over to it. Return the value as it is: it only stands for the reply."""
        return cast(Result, call.forward(self.name, self._body.dump(body, "BAD_REQUEST")))

    def handler(
        self, services: Services
    ) -> Callable[[Callable[[Body, Call], Result | Awaitable[Result]]], Callable[[Any, Call], Any]]:
        """Registers `f(body, call)`, which may be async: `@greet.handler(app)`.

        The decorated name is the handler that validates, which takes and returns JSON.
        """

        def finish(reply: Any) -> Any:
            if isinstance(reply, Forward):
                return reply
            # A queue that feeds the service does not retry a job whose error has this detail.
            return self._reply.dump(reply, "HANDLER_FAILED", invalidReply=self.name)

        def register(function: Callable[[Body, Call], Any]) -> Callable[[Any, Call], Any]:
            _check_handler(self.name, function, "call")

            def handle(body: Any, call: Call) -> Any:
                return _then(function(self._body.parse(body, "BAD_REQUEST"), call), finish)

            async def ahandle(body: Any, call: Call) -> Any:
                return await handle(body, call)

            is_async = inspect.iscoroutinefunction(function)
            return services.service(self.name)(ahandle if is_async else handle)

        return register


def _check_handler(name: str, function: Callable[..., Any], second: str) -> None:
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f'The handler of "{name}" yields: a contract describes a single result')
    try:
        inspect.signature(function).bind(None, None)
    except TypeError:
        raise TypeError(f'The handler of "{name}" must take (body, {second})') from None


class QueueContract(Generic[Body, Result]):
    """A queue: `emails = QueueContract("emails", Email, Receipt)`. See `ServiceContract`."""

    def __init__(
        self, name: str, body: type[Body], result: type[Result], *, validate: bool = True
    ) -> None:
        self.name = name
        self._body: Schema[Body] = Schema(body, f'job for "{name}"', validate)
        self._result: Schema[Result] = Schema(result, f'result from "{name}"', validate)

    def put(self, client: Client, body: Body, **options: Any) -> EnqueuedJob:
        """See `Queue.put`. Raises BAD_REQUEST for an invalid body."""
        return client.queue(self.name).put(self._body.dump(body, "BAD_REQUEST"), **options)

    async def aput(self, client: AsyncClient, body: Body, **options: Any) -> EnqueuedJob:
        """`put` for asyncio."""
        return await client.queue(self.name).put(self._body.dump(body, "BAD_REQUEST"), **options)

    def enqueue(self, tx: Transaction | AsyncTransaction, body: Body, **options: Any) -> None:
        """Enqueues a job in a transaction."""
        tx.enqueue(self.name, self._body.dump(body, "BAD_REQUEST"), **options)

    def job(self, body: Body, **options: Any) -> NewJob:
        """Returns a job for `Queue.put_many`, `Job.children` or `Job.done`."""
        return NewJob(self._body.dump(body, "BAD_REQUEST"), queue=self.name, **options)

    def result(self, client: Client, id: str, **options: Any) -> Result:
        """See `Queue.result`. Raises HANDLER_FAILED for an invalid result."""
        return self.parse_result(client.queue(self.name).result(id, **options))

    async def aresult(self, client: AsyncClient, id: str, **options: Any) -> Result:
        """`result` for asyncio."""
        return self.parse_result(await client.queue(self.name).result(id, **options))

    def parse_result(self, result: Any) -> Result:
        """Validates a result that came another way, as in a `ChildOutcome`."""
        return self._result.parse(result, "HANDLER_FAILED")

    def work(
        self,
        client: Client,
        handler: Callable[[Body, Job], Result],
        concurrency: int = 1,
        cancelled: Cancellation | None = None,
        **options: Any,
    ) -> None:
        """Runs `handler(body, job)`; see `Queue.work`. An invalid job is dead at once."""
        client.queue(self.name).work(self.handler(handler), concurrency, cancelled, **options)

    async def awork(
        self,
        client: AsyncClient,
        handler: Callable[[Body, AsyncJob], Awaitable[Result]],
        concurrency: int = 1,
        **options: Any,
    ) -> None:
        """`work` for asyncio."""
        await client.queue(self.name).work(self.handler(handler), concurrency, **options)

    @overload
    def handler(
        self, function: Callable[[Body, AsyncJob], Awaitable[Result]]
    ) -> Callable[[AsyncJob], Awaitable[Any]]: ...

    @overload
    def handler(self, function: Callable[[Body, Job], Result]) -> Callable[[Job], Any]: ...

    def handler(self, function: Callable[[Body, Any], Any]) -> Callable[[Any], Any]:
        """Turns `f(body, job)` into a handler for `Queue.work` that validates, as for a test."""
        _check_handler(self.name, function, "job")

        # REJECT, because another attempt would fail alike. The job stays in its queue, dead.
        def handle(job: Any) -> Any:
            result = function(self._body.parse(job.body, "REJECT"), job)
            return _then(result, partial(self._result.dump, code="REJECT"))

        async def ahandle(job: Any) -> Any:
            return await handle(job)

        is_async = any(map(inspect.iscoroutinefunction, (function, type(function).__call__)))
        return ahandle if is_async else handle


class TypedEvent(Generic[Body]):
    """A valid event."""

    def __init__(self, event: Event, body: Body) -> None:
        self.topic, self.traceparent = event.topic, event.traceparent
        self.body = body


OnInvalid = Callable[[ClusterError, Event], object]


class EventFilter(Generic[Body]):
    """Passes valid events and losses on, and reports the others."""

    def __init__(self, schema: Schema[Body], on_invalid: OnInvalid | None) -> None:
        self.invalid = 0  # The events that it has skipped.
        self._schema, self._on_invalid = schema, on_invalid

    def _read(self, item: Event | Lost) -> TypedEvent[Body] | Lost | None:
        if isinstance(item, Lost):
            return item
        try:
            return TypedEvent(item, self._schema.parse(item.body, "BAD_REQUEST"))
        except ClusterError as refusal:
            error = refusal
        except Exception as failure:  # Of a validator.
            reason = f"Invalid {self._schema.what}: {error_text(failure).strip()}"
            error = ClusterError("BAD_REQUEST", reason)
        self.invalid += 1
        if self._on_invalid:
            self._on_invalid(error, item)
        elif self.invalid & (self.invalid - 1) == 0:  # The 1st, 2nd, 4th: the log must not flood.
            print(f"muster: {error.message} ({self.invalid} skipped so far)", file=sys.stderr)
        return None


class TypedSubscription(EventFilter[Body]):
    """A `Subscription` that yields `TypedEvent` and `Lost`."""

    def __init__(
        self, subscription: Subscription, schema: Schema[Body], on_invalid: OnInvalid | None
    ) -> None:
        super().__init__(schema, on_invalid)
        self._subscription = subscription
        self.close = subscription.close

    def __enter__(self) -> TypedSubscription[Body]:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Iterator[TypedEvent[Body] | Lost]:
        with self:
            yield from filter(None, map(self._read, self._subscription))

    def __next__(self) -> TypedEvent[Body] | Lost:
        while (item := self._read(next(self._subscription))) is None:
            pass
        return item


class AsyncTypedSubscription(EventFilter[Body]):
    """A `TypedSubscription` for `async for`."""

    def __init__(
        self, subscription: AsyncSubscription, schema: Schema[Body], on_invalid: OnInvalid | None
    ) -> None:
        super().__init__(schema, on_invalid)
        self._subscription = subscription
        self.close = subscription.close

    def __aiter__(self) -> AsyncTypedSubscription[Body]:
        return self

    async def __anext__(self) -> TypedEvent[Body] | Lost:
        while (item := self._read(await self._subscription.__anext__())) is None:
            pass
        return item


class TopicContract(Generic[Body]):
    """A topic: `created = TopicContract("orders.created", Order)`. See `ServiceContract`.

    The name may be a pattern. `publish` then takes the `tokens` that replace its wildcards.
    """

    def __init__(self, name: str, body: type[Body], *, validate: bool = True) -> None:
        self.name = name
        self._body: Schema[Body] = Schema(body, f'event on "{name}"', validate)

    def publish(self, sender: Client | Call, body: Body, *tokens: str, **options: Any) -> None:
        """See `Client.publish`. Raises BAD_REQUEST for an invalid body."""
        sender.publish(self._topic(tokens), self._body.dump(body, "BAD_REQUEST"), **options)

    async def apublish(
        self, sender: AsyncClient | Call, body: Body, *tokens: str, **options: Any
    ) -> None:
        """`publish` for asyncio."""
        publish: Any = getattr(sender, "apublish", sender.publish)
        await publish(self._topic(tokens), self._body.dump(body, "BAD_REQUEST"), **options)

    def subscribe(
        self, client: Client, *, group: str | None = None, on_invalid: OnInvalid | None = None
    ) -> TypedSubscription[Body]:
        """See `Client.subscribe`. An invalid event goes to `on_invalid`, or else is logged."""
        return TypedSubscription(client.subscribe(self.name, group=group), self._body, on_invalid)

    @asynccontextmanager
    async def asubscribe(
        self, client: AsyncClient, *, group: str | None = None, on_invalid: OnInvalid | None = None
    ) -> AsyncIterator[AsyncTypedSubscription[Body]]:
        """`subscribe` for `async with`."""
        async with client.subscribe(self.name, group=group) as subscription:
            yield AsyncTypedSubscription(subscription, self._body, on_invalid)

    def _topic(self, tokens: tuple[str, ...]) -> str:
        parts = self.name.split(".")
        wildcards = [at for at, part in enumerate(parts) if part in ("*", ">")]
        if len(tokens) != len(wildcards):
            raise TypeError(f'"{self.name}" needs {len(wildcards)} tokens, not {len(tokens)}')
        for at, token in zip(wildcards, tokens):
            if parts[at] == "*" and "." in token:
                raise ValueError(f'The token "{token}" for * in "{self.name}" has a dot')
            parts[at] = token
        return ".".join(parts)
