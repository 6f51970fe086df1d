"""Two-phase commit on a connection of the application's DB-API driver."""

from __future__ import annotations

import inspect
import re
from contextlib import closing, suppress
from functools import lru_cache
from typing import Any, Callable

from ._loop_connection import LoopConnection

SET_ISOLATION = {
    None: "",
    "read committed": "set transaction isolation level read committed",
    "repeatable read": "set transaction isolation level repeatable read",
    "serializable": "set transaction isolation level serializable",
}
_MARK = "insert into muster_branches (gid) values (GID)"
# PostgreSQL's errors quote it: as a cursor that is missing, or a setting that is unknown.
BRANCH_RULE = "a handler must not commit or roll back"
# Keeps our READ WRITE from overriding the server's default.
_WRITABLE = (
    "when current_setting('default_transaction_read_only')::bool "
    "then current_setting('the database is read-only')"
)
# Makes the transactions after ours read-only. It must commit to outlast a ROLLBACK. Behind a
# pooler, which announces another process id, the setting would reach other clients instead.
_SEAL = (
    "when pg_backend_pid() = BACKEND then set_config('default_transaction_read_only', 'on', false)"
)
_UNSEAL = "reset default_transaction_read_only"
# COMMIT evaluates this cursor and fails; behind a pooler, that also ends the session.
_GUARD = (
    f'declare "{BRANCH_RULE}" cursor with hold for '
    "select set_config('exit_on_error', (pg_backend_pid() <> BACKEND)::text, true), "
    f"current_setting('{BRANCH_RULE}')"
)
# Names the session for the nodes and lowers its timeouts, until the transaction ends.
_TAG = (
    "select set_config('application_name', "
    "concat(GID, ' ', current_setting('application_name')::varchar(20)), true), "
) + ", ".join(
    f"case when nullif(current_setting('{name}'), '0')::interval <= 'SECONDS s' "
    f"then null else set_config('{name}', 'SECONDS s', true) end"
    for name in ("statement_timeout", "idle_in_transaction_session_timeout")
)
_SAVE_ROLE = (
    "set_config('muster.login', session_user, true), "
    "set_config('muster.role', current_setting('role'), true), "
    "set_config('muster.path', current_setting('search_path'), true)"
)
_ROLE_CHANGED = "the handler has changed its role"
# MOVE fails if the transaction has ended. Unlike CLOSE, it leaves the guard for a second attempt.
_CHECK_OPEN = f'move 0 in "{BRANCH_RULE}"'
_CHECK_ROLE = (
    "savepoint muster_vote; select case when current_setting('muster.login') <> '' "
    "and (session_user, current_setting('role')) "
    "<> (current_setting('muster.login'), current_setting('muster.role')) "
    f"then current_setting('{_ROLE_CHANGED}') end"
)
# Only the role that prepares a transaction can finish it, so a handler's change of role is undone,
# unless the new role may be the nodes' user. Deferred triggers run first.
_RESTORE_ROLE = (
    "rollback to muster_vote; set constraints all immediate; "
    "select set_config('session_authorization', current_setting('muster.login'), false), "
    "set_config('role', current_setting('muster.role'), false) "
    "where not exists (select from pg_class c, pg_roles r "
    "where relname = 'muster_branches' and rolname = current_user "
    "and (relowner = r.oid or rolcanlogin and has_table_privilege(c.oid, 'delete')))"
)
# A job's marker needs the original search_path. Unlike PREPARE, COMMIT would obey a handler that
# has turned synchronous_commit off.
_JOB_SETTINGS = (
    "set_config('search_path', current_setting('muster.path'), true), "
    "case when current_setting('synchronous_commit') = 'off' "
    "then set_config('synchronous_commit', 'on', true) end"
)
_MARK_JOB = "insert into muster_jobs (id, result) values"
# A job's marker fails unless its session has the same fingerprint as the node's.
_POSTGRES_FINGERPRINT = (
    "encode(record_send(row(pg_postmaster_start_time(), hashname(current_database()), "
    "'muster_branches'::regclass, 'muster_jobs'::regclass)), 'hex')"
)
_MYSQL_FINGERPRINT = "sha2(concat_ws(' ', uuid_short() >> 24, @@hostname, @@port, database()), 256)"
# Waits for a node that is ending this session, so that it cannot hit the session's next user.
_FENCE = "select pg_advisory_xact_lock_shared(1836413812, 0)"
# The same two for MySQL, whose settings last until they are restored.
_LOCK = (
    "set @muster = get_lock(GID, 0), "
    "@muster_idle = @@wait_timeout, @muster_wait = @@innodb_lock_wait_timeout, "
    "wait_timeout = cast(least(@@wait_timeout, SECONDS) as unsigned), "
    "innodb_lock_wait_timeout = cast(least(@@innodb_lock_wait_timeout, SECONDS) as unsigned)"
)
_UNLOCK = (
    "set wait_timeout = @muster_idle, innodb_lock_wait_timeout = @muster_wait, "
    "@muster = get_lock(concat(GID, '!'), 5), @muster = release_lock(GID), "
    "@muster = release_lock(concat(GID, '!'))"
)


class Enlistment:
    """A connection that a handler has enlisted. Subclasses adapt those of ORMs."""

    def __init__(self, connection: Any, release: Callable[[Any], object] | None) -> None:
        self.connection = connection  # What the handler gets.
        self.driver = connection  # The blocking DB-API connection in it.
        self._release = release

    def start(self) -> None:
        """Runs once the database transaction has begun."""

    def check(self) -> None:
        """Runs before the vote. An exception aborts the transaction."""

    def end(self, is_clean: bool, has_committed: bool) -> None:
        """Gives the connection back. Unless `is_clean`, nobody may use it again."""
        if not is_clean or not self._release:
            with suppress(Exception):
                self.driver.close()
        if self._release:
            self._release(self.connection)


class SqlBranch:
    """One connection in a transaction."""

    def __init__(self, gid: str, enlistment: Enlistment, isolation: str | None) -> None:
        if not re.fullmatch("[0-9a-z_-]{1,64}", gid):
            raise ValueError("Invalid branch id")
        self.gid, self.enlistment, self.isolation = gid, enlistment, isolation
        self.connection = enlistment.driver
        self._is_prepared = False
        self._has_committed = False  # In one phase.

    def begin(self, timeout_s: int) -> None:
        raise NotImplementedError

    def prepare(self) -> None:
        raise NotImplementedError

    def commit_job(self, job: str, result: str, fingerprint: str) -> None:
        raise NotImplementedError

    def _finish(self, verb: str) -> None:
        raise NotImplementedError

    def end(self, op: str) -> None:
        """Never fails: a node checks the database, and finishes what a closed connection left."""
        is_clean, commits = False, op == "commit" and self._is_prepared
        if op != "release":
            with suppress(Exception):
                self._finish("commit" if commits else "rollback")
                is_clean = True
        with suppress(Exception):
            self.enlistment.end(is_clean, is_clean and (commits or self._has_committed))

    def _run(self, *statements: str) -> None:
        # With a low prepare_threshold psycopg would prepare them, which several in one cannot be.
        options = {"prepare": False} if "psycopg" in packages_of(self.connection) else {}
        with closing(self.connection.cursor()) as cursor:
            for statement in filter(None, statements):
                cursor.execute(statement.replace("GID", f"'{self.gid}'"), **options)


@lru_cache(maxsize=32)
def _noticing_rollback(cursor_class: Any) -> Any:
    """psycopg2 misses a ROLLBACK or COMMIT sent as SQL, and would autocommit what follows."""

    def execute(cursor: Any, *arguments: Any, **options: Any) -> Any:
        try:
            return cursor_class.execute(cursor, *arguments, **options)
        finally:
            if cursor.connection.info.transaction_status == 0:
                cursor.connection.rollback()

    return type(cursor_class.__name__, (cursor_class,), {"execute": execute})


class _PostgresBranch(SqlBranch):
    def begin(self, timeout_s: int) -> None:
        connection = self.connection
        if connection.info.transaction_status in (2, 3):  # _SEAL would commit its work.
            raise ValueError("enlist needs a connection that is not in a transaction")
        self._read_only = "read_only" if hasattr(connection, "read_only") else "readonly"
        self._saved = connection.autocommit, getattr(connection, self._read_only)
        # The driver sends BEGIN READ ONLY now, and again if a handler ends the transaction.
        connection.autocommit = False
        setattr(connection, self._read_only, True)
        can_chain = connection.info.server_version >= 120_000
        # They share a statement, since each statement costs more than its work.
        cases = (f"{_WRITABLE} " if self._saved[1] is None else "") + (_SEAL if can_chain else "")
        statements = [
            "" if self._saved[1] else "set transaction read write",
            SET_ISOLATION[self.isolation],
            f"select case {cases} end" if cases else "",
            "commit and chain" if can_chain else "",
            _GUARD,
            f"{_TAG}, {_SAVE_ROLE}".replace("SECONDS", str(timeout_s)),
            _MARK,
            "savepoint muster_branch",  # Without it, a failed statement would undo the tag.
        ]
        self._run("; ".join(statements).replace("BACKEND", str(connection.info.backend_pid)))
        self._cursor_factory = getattr(connection, "cursor_factory", None)
        if "psycopg2" in packages_of(connection):
            with closing(connection.cursor()) as cursor:
                cursor_class: Any = type(cursor)
            connection.cursor_factory = _noticing_rollback(cursor_class)

    def _restore_cursors(self) -> None:
        if "psycopg2" in packages_of(self.connection):
            self.connection.cursor_factory = self._cursor_factory

    def prepare(self) -> None:
        self._conclude(
            _CHECK_ROLE, _RESTORE_ROLE, f'close "{BRANCH_RULE}"; prepare transaction GID'
        )
        self._is_prepared = True

    def commit_job(self, job: str, result: str, fingerprint: str) -> None:
        mark = (
            f"{_MARK_JOB} ('{job}', decode(case {_POSTGRES_FINGERPRINT} when '{fingerprint}' "
            f"then '{result}' else current_setting('the handler uses another database') "
            "end, 'hex'))"
        )
        # Deferred triggers run while they still have the handler's search_path.
        check = f"set constraints all immediate; {_CHECK_ROLE}, {_JOB_SETTINGS}"
        restore = f"{_RESTORE_ROLE}; select {_JOB_SETTINGS}"
        self._conclude(check, restore, f'{mark}; close "{BRANCH_RULE}"; commit')
        self._has_committed = True

    def _conclude(self, check: str, restore: str, statements: str) -> None:
        self._restore_cursors()
        ending = f"{statements}; {_UNSEAL}; {_FENCE}"
        try:
            self._run(f"{_CHECK_OPEN}; {check}; {ending}")
        except Exception as error:
            if _ROLE_CHANGED not in str(error):
                raise
            self._run(f"{restore}; {ending}")

    def _finish(self, verb: str) -> None:
        if not self._is_prepared and not self._has_committed:
            self._restore_cursors()
            self._run(f"rollback; {_UNSEAL}; {_FENCE}")
        self.connection.rollback()  # This only resets the driver's own state.
        setattr(self.connection, self._read_only, self._saved[1])
        if self._is_prepared:
            self.connection.autocommit = True
            self._run(f"{verb} prepared GID")
        self.connection.autocommit = self._saved[0]


class _MysqlBranch(SqlBranch):
    def begin(self, timeout_s: int) -> None:
        # An XA transaction refuses BEGIN, COMMIT and ROLLBACK, and all writes after a deadlock.
        lock = _LOCK.replace("SECONDS", str(timeout_s))
        self._run(lock, SET_ISOLATION[self.isolation], "xa start GID", _MARK)

    def prepare(self) -> None:
        self._run("xa end GID", "xa prepare GID")
        self._is_prepared = True

    def commit_job(self, job: str, result: str, fingerprint: str) -> None:
        # It fails after a reconnection, when the marker would commit without the work.
        key = f"if(is_used_lock(GID) = connection_id(), '{job}', null)"
        value = f"if({_MYSQL_FINGERPRINT} = '{fingerprint}', unhex('{result}'), null)"
        mark = f"{_MARK_JOB} ({key}, {value})"
        self._run(mark, "xa end GID", "xa commit GID one phase", _UNLOCK)
        self._has_committed = True

    def _finish(self, verb: str) -> None:
        if self._has_committed:
            return
        if not self._is_prepared:
            self._run("xa end GID")
        self._run(f"xa {verb} GID", _UNLOCK)


def packages_of(value: object) -> set[str]:
    """The packages that define its class and the bases of that."""
    return {base.__module__.partition(".")[0] for base in type(value).__mro__}


def branch_class(connection: Any) -> type[SqlBranch]:
    """Rejects pools and their proxies, whose `close` leaves the connection open."""
    if isinstance(connection, LoopConnection):
        return _PostgresBranch
    drivers = packages_of(connection)
    if hasattr(connection, "commit") and not inspect.iscoroutinefunction(connection.commit):
        if drivers & {"psycopg", "psycopg2"}:
            return _PostgresBranch
        if drivers & {"pymysql", "MySQLdb"}:
            return _MysqlBranch
    raise TypeError(
        "enlist needs a blocking connection of psycopg, psycopg2, PyMySQL or mysqlclient, or "
        f"SQLAlchemy's around one, not {type(connection).__name__}. For asyncio, use aenlist"
    )
