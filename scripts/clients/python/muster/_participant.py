"""A worker's or an offering client's part in distributed transactions."""

from __future__ import annotations

import inspect
import re
import threading
from contextlib import contextmanager, suppress
from typing import Any, Callable, Iterable, Iterator, Protocol

from ._codec import Message
from ._errors import ClusterError, error_text
from ._sql_branch import BRANCH_RULE, SET_ISOLATION, Enlistment, SqlBranch, branch_class

BRANCH_SERVICE = "muster.branch"
BRANCH_DATABASES = 8  # Their number is one digit of a gid.
BRANCH_TIMEOUT_MS = 3_600_000  # The longest, for a node that does not send `branchTimeoutMs`.

# The codes of calls that never started.
_REFUSALS = (
    "UNKNOWN_SERVICE",
    "UNKNOWN_MEMBER",
    "NOT_SUPPORTED",
    "OVERLOADED",
    "UNAVAILABLE",
    "CIRCUIT_OPEN",
)


def _is_read_only_error(error: Exception) -> bool:
    """The SQLSTATE is the same in every language. An ORM's error has the driver's as its cause."""
    return "in a read-only transaction" in error_text(error) or any(
        getattr(each, name, None) == "25006"
        for each in (error, error.__cause__)
        for name in ("sqlstate", "pgcode")
    )


class ParticipantHooks(Protocol):
    """Two-phase commit for state that handlers stage under `call.branch`."""

    def prepare(self, branch: str) -> object:
        """Makes the staged work survive a crash. An exception aborts the transaction."""

    def commit(self, branch: str) -> object:
        """Applies it. Repeated until it succeeds, so it must accept an unknown branch."""

    def abort(self, branch: str) -> object:
        """Discards it. It must accept an unknown branch too."""

    def recover(self) -> Iterable[str]:
        """Lists the prepared branches."""


class CallTracker:
    """A transaction may commit only if all calls that started have succeeded."""

    def __init__(self) -> None:
        self.failure: str | None = None
        self._running: list[str] = []

    @property
    def objection(self) -> str | None:
        return "a call is still running: wait for it" if self._running else self.failure

    @contextmanager
    def track(self, what: str, harmless: Iterable[str] = _REFUSALS) -> Iterator[None]:
        self._running.append(what)
        try:
            yield
        except BaseException as error:
            if not isinstance(error, ClusterError) or error.code not in harmless or error.in_doubt:
                self.failure = self.failure or f'"{what}" failed: {error}'
            raise
        finally:
            self._running.remove(what)


class Branch:
    """What a participant holds of one transaction."""

    def __init__(self, id: str, timeout_ms: float) -> None:
        self.id = id
        self._timeout_s = int(timeout_ms + 1_999) // 1_000  # The database's, a second later.
        self.calls = CallTracker()
        self.users = 0  # Handlers and requests of the node. The last to leave ends the branch.
        self.ending: str | None = None
        self.has_voted = False
        self.must_close = False  # Its connections are not safe to reuse.
        self._databases: dict[str, SqlBranch] = {}
        self._mutex = threading.Lock()

    def enlist(
        self, resource: str, connect: Callable[[], Enlistment], isolation: str | None
    ) -> Any:
        with self._mutex, self.calls.track(resource, ()):
            self._check_open(self.calls.failure)
            if isolation not in [*SET_ISOLATION]:
                raise ValueError(
                    'The isolation level must be "read committed", "repeatable read" or '
                    '"serializable"'
                )
            if resource not in self._databases:
                self._databases[resource] = self._begin(resource, connect, isolation)
            if isolation not in (None, self._databases[resource].isolation):
                raise ValueError(f'"{resource}" is already enlisted with another isolation level')
            return self._databases[resource].enlistment.connection

    def _begin(
        self, resource: str, connect: Callable[[], Enlistment], isolation: str | None
    ) -> SqlBranch:
        if not re.fullmatch(r"[A-Za-z0-9][\w.-]{0,63}", resource, re.ASCII):
            raise ValueError("enlist needs the name of a resource")
        if len(self._databases) == BRANCH_DATABASES:
            raise ValueError(f"A handler can enlist at most {BRANCH_DATABASES} resources")
        gid, enlistment = f"{self.id}_{len(self._databases)}", connect()
        database = branch_class(enlistment.driver)(gid, enlistment, isolation)
        try:
            database.begin(self._timeout_s)
            enlistment.start()
        except BaseException:
            database.end("release")
            raise
        return database

    @contextmanager
    def explaining(self) -> Iterator[None]:
        """Adds the likely cause to the error of a write after a handler's own rollback."""
        try:
            yield
        except Exception as error:
            is_ours = self._databases and not isinstance(error, ClusterError)
            if is_ours and _is_read_only_error(error):
                raise RuntimeError(f"{error_text(error).strip()} ({BRANCH_RULE})") from error
            raise

    def prepare(self) -> list[Message]:
        with self._mutex:
            self._check_open(self.calls.objection)
            self.has_voted = True
            for database in self._databases.values():
                database.enlistment.check()
                database.prepare()
            return [{"gid": each.gid, "resource": name} for name, each in self._databases.items()]

    def commit_job(self, request: Message, has_hooks: bool) -> bool:
        """Commits in one phase. Returns whether there was a database."""
        resource, job, result = request["resource"], request["job"], request["result"]
        fingerprint = request["fingerprint"]
        with self._mutex:
            self._check_open(self.calls.objection)
            self.has_voted = True
            if has_hooks or self._databases.keys() - {resource}:
                reason = f'A one-phase job can enlist only "{resource}", and cannot use hooks'
                raise ClusterError("NOT_SUPPORTED", reason)
            if not re.fullmatch("[0-9a-z_-]{1,64}", job):
                raise ValueError("Invalid job id")
            if not re.fullmatch("[0-9a-f]+", result + fingerprint):
                raise ValueError("Invalid job result or fingerprint")
            for database in self._databases.values():
                database.enlistment.check()
                database.commit_job(job, result, fingerprint)
            return bool(self._databases)

    def end(self, op: str) -> None:
        with self._mutex:
            for database in self._databases.values():
                database.end("release" if self.must_close else op)

    def _check_open(self, objection: str | None) -> None:
        if self.ending or self.has_voted or objection:
            raise ClusterError("TX_ABORTED", objection or "The transaction has ended here")


class Participant:
    """The branches of one connection to a node."""

    def __init__(self, transactional: bool | ParticipantHooks) -> None:
        self._hooks = None if isinstance(transactional, bool) else transactional
        self._branches: dict[str, Branch] = {}
        self._mutex = threading.Lock()
        for name in ("prepare", "commit", "abort", "recover") if self._hooks else ():
            hook = getattr(self._hooks, name, None)
            if not callable(hook) or inspect.iscoroutinefunction(hook):
                raise TypeError(f"transactional must be True, or have a blocking method {name}")

    def recover(self) -> list[str]:
        return [*self._hooks.recover()] if self._hooks else []

    def enter(self, call: Message) -> Branch | None:
        """Must see calls in order of arrival, or an abort could overtake the call before it."""
        request = call["body"] if call["service"] == BRANCH_SERVICE else call
        if not (id := request.get("branch")):
            return None
        with self._mutex:
            if id not in self._branches:
                self._branches[id] = Branch(id, call.get("branchTimeoutMs", BRANCH_TIMEOUT_MS))
                self._branches[id].has_voted = request is not call
            self._branches[id].users += 1
            return self._branches[id]

    def control(self, branch: Branch, request: Message) -> list[Message] | bool | None:
        """Serves a request of the node. `leave` carries out a decision."""
        op = request["op"]
        if op == "commit-job":
            try:
                return branch.commit_job(request, self._hooks is not None)
            finally:
                branch.ending = "abort"  # Of whatever has not committed.
        if op != "prepare":
            branch.ending = op
            return None
        vote = branch.prepare()
        if self._hooks:
            self._hooks.prepare(branch.id)
            vote.append({"gid": branch.id, "resource": None})
        return vote

    def leave(self, branch: Branch) -> str | None:
        """Returns how it ended the branch, or None if the branch stays open."""
        with self._mutex:
            branch.users -= 1
            if branch.users or not branch.ending:
                return None
            del self._branches[branch.id]
        branch.end(branch.ending)
        if self._hooks and branch.ending != "release":
            getattr(self._hooks, branch.ending)(branch.id)
        return branch.ending

    def disconnect(self) -> None:
        """The node is gone: aborts work that has not voted, and leaves the rest prepared."""
        with self._mutex:
            branches = [*self._branches.values()]
            for branch in branches:
                branch.users += 1
                branch.ending = branch.ending or ("release" if branch.has_voted else "abort")
        for branch in branches:
            with suppress(Exception):
                self.leave(branch)
