"""The key-value store."""

from __future__ import annotations

import builtins
from typing import Any, Callable, Iterable, Literal, NamedTuple

from ._codec import Message, without_none
from ._errors import error_from
from ._operations import blocking
from ._session import STATE_TIMEOUT_S, Session
from ._watch import Watch

_UNSET: Any = object()  # None is a value like any other.


class Entry(NamedTuple):
    """A key with its value and metadata."""

    key: str
    value: Any
    create_revision: int
    mod_revision: int
    version: int
    lease: int | None


class Compare(NamedTuple):
    """A condition of a transaction, such as `Compare("stock", "value", ">", 0)`."""

    key: str
    target: Literal["value", "version", "createRevision", "modRevision", "lease"]
    operator: Literal["=", "!=", "<", ">"]
    operand: Any


class Op:
    """Builds the operations of a transaction."""

    @staticmethod
    def get(key: str) -> Message:
        return {"type": "get", "key": key}

    @staticmethod
    def put(key: str, value: Any, *, lease: int | None = None) -> Message:
        return {"type": "put", "key": key, "value": value, **without_none(lease=lease)}

    @staticmethod
    def delete(key: str | None = None, *, prefix: str | None = None) -> Message:
        return {"type": "delete", **_key_or_prefix(key, prefix)}


class TransactionResult(NamedTuple):
    """True if the conditions held. Each result is what the `KV` method of that name returns."""

    succeeded: bool
    revision: int
    results: list[Any]

    def __bool__(self) -> bool:
        return self.succeeded


class KV:
    """`client.kv`. Reads are linearizable, and writes apply once even across a failover."""

    def __init__(self, session: Callable[[], Session]) -> None:
        self._session = session

    @blocking
    async def __call__(self, op: str, **fields: Any) -> Message:
        """Sends one raw request of the protocol, without retries: `kv("get", key="color")`."""
        session = self._session()
        call = {"type": "call", "service": "muster.kv", "body": {"op": op, **fields}}
        deadline = session.deadline(5 + fields.get("waitMs", 0) / 1_000)
        answer: Message = await session.connector.ask(call, deadline)
        if not answer["ok"]:
            raise error_from(answer["error"])
        return answer

    @blocking
    async def get(
        self,
        key: str,
        *,
        revision: int | None = None,
        stale: bool = False,
        timeout: float = STATE_TIMEOUT_S,
    ) -> Entry | None:
        """Returns the entry, or None. A `stale` read needs no quorum and may be out of date."""
        session = self._session()
        query = without_none(op="get", key=key, revision=revision, stale=stale)
        found = (await session.request(query, session.deadline(timeout)))["result"]["entry"]
        return _entry_from(found) if found else None

    @blocking
    async def list(
        self,
        prefix: str = "",
        *,
        revision: int | None = None,
        stale: bool = False,
        timeout: float = STATE_TIMEOUT_S,
    ) -> builtins.list[Entry]:
        """Returns all entries with the prefix, in key order, as of one revision."""
        session = self._session()
        deadline = session.deadline(timeout)
        query = without_none(op="list", prefix=prefix, revision=revision, stale=stale)
        entries: builtins.list[Entry] = []
        while True:
            page = await session.request(query, deadline)
            entries.extend(map(_entry_from, page["result"]["entries"]))
            if not page["result"]["more"]:
                return entries
            query = {"revision": page["revision"], **query, "after": entries[-1].key}

    @blocking
    async def put(
        self, key: str, value: Any, *, lease: int | None = None, timeout: float = STATE_TIMEOUT_S
    ) -> int:
        """Writes a key and returns the revision. With a lease's id, the key ends with the lease."""
        return int((await self._apply(Op.put(key, value, lease=lease), timeout))["revision"])

    @blocking
    async def delete(
        self, key: str | None = None, *, prefix: str | None = None, timeout: float = STATE_TIMEOUT_S
    ) -> int:
        """Deletes a key, or all keys with a prefix, and returns how many there were."""
        return int((await self._apply(Op.delete(key, prefix=prefix), timeout))["result"]["deleted"])

    @blocking
    async def compare_and_set(
        self,
        key: str,
        value: Any,
        *,
        revision: int | None = None,
        expected: Any = _UNSET,
        lease: int | None = None,
        timeout: float = STATE_TIMEOUT_S,
    ) -> bool:
        """Writes a key if its `mod_revision` is `revision` (0: absent), or its value `expected`."""
        if (revision is None) == (expected is _UNSET):
            raise TypeError("Pass either revision or expected")
        expect = {"value": expected} if revision is None else {"revision": revision}
        command = {**Op.put(key, value, lease=lease), "type": "cas", "expect": expect}
        return bool((await self._apply(command, timeout))["result"]["succeeded"])

    @blocking
    async def transaction(
        self,
        compare: Iterable[Compare] = (),
        then: Iterable[Message] = (),
        otherwise: Iterable[Message] = (),
        *,
        timeout: float = STATE_TIMEOUT_S,
    ) -> TransactionResult:
        """Atomically runs `then` if all conditions hold, and `otherwise` if not."""
        conditions = [condition._asdict() for condition in compare]
        command = {"type": "transaction", "if": conditions, "then": [*then], "else": [*otherwise]}
        answer = await self._apply(command, timeout)
        outcome, revision = answer["result"], answer["revision"]
        results = [_operation_result(result, revision) for result in outcome["results"]]
        return TransactionResult(outcome["succeeded"], revision, results)

    @blocking
    async def watch(
        self,
        key: str | None = None,
        *,
        prefix: str | None = None,
        from_revision: int | None = None,
        timeout: float = STATE_TIMEOUT_S,
    ) -> Watch:
        """Watches from now on, or from a revision. `timeout` covers only the start."""
        session = self._session()
        query = {**_key_or_prefix(key, prefix), **without_none(fromRevision=from_revision)}
        watch = Watch(session, query)
        await watch._poll(0, session.deadline(timeout))  # Fixes the starting revision.
        return watch

    async def _apply(self, command: Message, timeout: float) -> Message:
        session = self._session()
        return await session.apply(command, session.deadline(timeout))


def _key_or_prefix(key: str | None, prefix: str | None) -> Message:
    if (key is None) == (prefix is None):
        raise TypeError("Pass either a key or a prefix")
    return without_none(key=key, prefix=prefix)


def _entry_from(fields: Message) -> Entry:
    return Entry(
        fields["key"],
        fields["value"],
        fields["createRevision"],
        fields["modRevision"],
        fields["version"],
        fields.get("lease"),
    )


def _operation_result(result: Message, revision: int) -> Any:
    if result["type"] == "get":
        return _entry_from(result["entry"]) if result["entry"] else None
    if result["type"] == "delete":
        return result["deleted"]
    return revision if result["type"] == "put" else result
