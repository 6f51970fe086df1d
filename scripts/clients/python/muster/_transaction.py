"""Starting and ending distributed transactions."""

from __future__ import annotations

import inspect
import json
from contextlib import ExitStack, suppress
from typing import Any, Callable, Coroutine, NamedTuple

from ._async_job import AsyncJob
from ._codec import Message, encode, milliseconds, without_none
from ._deadline import Deadline
from ._errors import UNKNOWN, ClusterError
from ._job import Job, NewJob, job_fields
from ._kv import Compare, Op
from ._operations import blocking, complete, operation_of
from ._options import check_call_options
from ._participant import CallTracker
from ._session import STATE_TIMEOUT_S, Session
from ._threads import in_task

TX_TIMEOUT_S = 30.0  # The default, and the longest wait for a decision.
TX_REASON_CHARACTERS = 500  # What the cluster keeps of the reason for an abort.


class Committed(NamedTuple):
    """A committed distributed transaction."""

    id: str
    value: Any  # What its function returned.
    finished: bool  # Whether every database shows the commit already.
    duplicate: bool  # It committed earlier, so its function did not run.


class Transaction:
    """An open transaction. Key and job operations are buffered, and applied with the decision."""

    def __init__(self, session: Session, id: str, token: str, traceparent: str | None) -> None:
        self.id = id
        self.token = token  # The `tx` option of its calls. Whoever has it can add work.
        self._session = session
        self._defaults = without_none(type="call", tx=token, traceparent=traceparent)
        self._calls = CallTracker()
        self._effects: dict[str, list[Message]] = {}
        self._is_open = True

    @blocking
    async def call(self, service: str, body: Any = None, timeout: float = 5, **options: Any) -> Any:
        """Like `Client.call`. If a call starts and fails, the transaction cannot commit."""
        check_call_options(options, "cancelled")
        deadline = self._session.deadline(timeout, options.pop("cancelled", None))
        message = {**self._defaults, "service": service, "body": body, **options}
        with (self._calls if message["tx"] else CallTracker()).track(service):
            self._check_open()
            return await self._session.connector.ask(message, deadline)

    def compare(self, condition: Compare) -> None:
        """Commits only if this condition on a key holds at the decision."""
        self._add("if", condition._asdict())

    def put(self, key: str, value: Any) -> None:
        """Writes a key."""
        self._add("keys", Op.put(key, value))

    def delete(self, key: str) -> None:
        """Deletes a key."""
        self._add("keys", Op.delete(key))

    def enqueue(self, queue: str, body: Any, **options: Any) -> None:
        """Enqueues a job. The options are the fields of `NewJob`."""
        self._add("jobs", job_fields(NewJob(body, queue=queue, **options)))

    def done(self, job: Job | AsyncJob, result: Any = None) -> None:
        """Marks a job done, and commits only if this delivery still holds it."""
        self._add("done", {"queue": job.queue, "token": job.token, "result": result})

    def _add(self, kind: str, operation: Message) -> None:
        self._check_open()
        self._effects.setdefault(kind, []).append(json.loads(encode(operation)))

    def _check_open(self) -> None:
        if not self._is_open:
            raise ClusterError("BAD_REQUEST", f"Transaction {self.id} has ended")

    def _run(self, work: Callable[[Transaction], Any]) -> Any:
        try:
            value = work(self)
        finally:
            self._is_open = False
        if inspect.isawaitable(value) or inspect.isgenerator(value):
            raise TypeError("The function has not run: async ones need AsyncClient.transact")
        if objection := self._calls.objection:
            raise _tx_aborted(self.id, {"code": "CALL_FAILED", "message": objection})
        return value


class AsyncTransaction:
    """A `Transaction` whose `call` is a coroutine."""

    def __init__(self, tx: Transaction) -> None:
        self._tx = tx
        self.id, self.token = tx.id, tx.token
        self.compare, self.put, self.delete = tx.compare, tx.put, tx.delete
        self.enqueue, self.done = tx.enqueue, tx.done

    def call(
        self, service: str, body: Any = None, timeout: float = 5, **options: Any
    ) -> Coroutine[Any, Any, Any]:
        """See `Transaction.call`. A call that is never awaited aborts the transaction."""
        tracked = ExitStack()
        if options.get("tx", self.token):
            tracked.enter_context(self._tx._calls.track(service))

        async def run() -> Any:
            with tracked:
                return await in_task(operation_of(self._tx.call)(service, body, timeout, **options))

        return run()


def run_transaction(
    session: Session,
    work: Callable[[Transaction], Any],
    timeout: float,
    idempotency_id: str | None,
    traceparent: str | None,
) -> Committed:
    def ask(op: str, deadline: Deadline, **fields: Any) -> Message:
        request = without_none(op=op, **fields)
        return complete(session.request(request, deadline, "muster.tx", traceparent))

    def abort(error: BaseException) -> Message:
        """Changes no decision, so its reply also tells what became of a failed commit request."""
        reason = type(error).__name__
        with suppress(Exception):
            reason = (str(error) or reason)[:TX_REASON_CHARACTERS]
        try:
            return ask("abort", Deadline(STATE_TIMEOUT_S), id=id, reason=reason)
        except ClusterError:
            return {"outcome": "unknown"}

    acknowledged = []
    with suppress(IndexError):
        acknowledged.append(session.ended_transactions.pop())
    begun = ask(
        "begin",
        session.deadline(STATE_TIMEOUT_S),
        timeoutMs=milliseconds(timeout),
        idempotencyId=idempotency_id,
        acknowledged=acknowledged,
    )
    id = begun["id"]
    if begun["tx"] is None:
        return Committed(id, None, begun["finished"], True)
    tx = Transaction(session, id, begun["tx"], traceparent)
    try:
        value = tx._run(work)
    except BaseException as error:
        abort(error)  # Should this fail too, the timeout aborts it.
        session.ended_transactions.append(id)
        raise
    try:
        reply = ask("commit", session.deadline(TX_TIMEOUT_S), id=id, effects=tx._effects)
    except Exception as error:
        reply = abort(error)
    if reply["outcome"] == "unknown":
        message = f"Transaction {id} may or may not have committed: see muster tx show {id}"
        raise ClusterError("TX_UNKNOWN", message, details={**UNKNOWN, "transaction": id})
    session.ended_transactions.append(id)
    if reply["outcome"] == "aborted":
        raise _tx_aborted(id, reply["reason"])
    return Committed(id, value, reply["finished"], False)


def _tx_aborted(id: str, reason: Message) -> ClusterError:
    message = f"Transaction {id} was aborted: {reason['message']}"
    return ClusterError(
        "TX_ABORTED", message, details={"transaction": id, "reason": reason["code"]}
    )
