"""Two-phase commit on a connection of the application's DB-API driver."""

from __future__ import annotations

import inspect
import re
from contextlib import closing, suppress
from typing import Any, Callable

_MARK = "insert into muster_branches (gid) values (GID)"
# COMMIT evaluates this cursor and fails, so a handler cannot commit its part alone.
_GUARD = (
    "declare muster_branch cursor with hold for select current_setting('a handler must not commit')"
)
# Names the session for the nodes and lowers its timeouts, until the transaction ends.
_TAG = (
    "select set_config('application_name', "
    "concat(GID, ' ', current_setting('application_name')::varchar(20)), true), "
    "set_config(name, least(nullif(extract(epoch from current_setting(name)::interval), 0) * 1000, "
    "SECONDS * 1000)::int::text, true) "
    "from unnest(array['statement_timeout', 'idle_in_transaction_session_timeout']) name"
)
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


class SqlBranch:
    """One connection in a transaction."""

    def __init__(self, gid: str, connection: Any, release: Callable[[Any], object] | None) -> None:
        if not re.fullmatch("[0-9a-z_-]{1,64}", gid):
            raise ValueError("Invalid branch id")
        self.gid, self.connection = gid, connection
        self._release = release
        self._is_prepared = False

    def begin(self, timeout_s: int) -> None:
        raise NotImplementedError

    def prepare(self) -> None:
        raise NotImplementedError

    def _finish(self, verb: str) -> None:
        raise NotImplementedError

    def end(self, op: str) -> None:
        """Never fails: a node checks the database, and finishes what a closed connection left."""
        is_clean = False
        if op != "release":
            with suppress(Exception):
                self._finish("commit" if op == "commit" and self._is_prepared else "rollback")
                is_clean = True
        if not is_clean or not self._release:
            with suppress(Exception):
                self.connection.close()
        if self._release:
            with suppress(Exception):
                self._release(self.connection)

    def _run(self, *statements: str) -> None:
        with closing(self.connection.cursor()) as cursor:
            for statement in statements:
                cursor.execute(statement.replace("GID", f"'{self.gid}'"))


class _PostgresBranch(SqlBranch):
    def begin(self, timeout_s: int) -> None:
        # The driver sends BEGIN, and would again after a handler's rollback.
        self._autocommit = self.connection.autocommit
        self.connection.autocommit = False
        tag = _TAG.replace("SECONDS", str(timeout_s))
        # Without the savepoint, a failed statement would undo the tag.
        self._run(f"{_GUARD}; {tag}; {_MARK}; savepoint muster_branch")

    def prepare(self) -> None:
        self._run(f"close muster_branch; prepare transaction GID; {_FENCE}")
        self._is_prepared = True

    def _finish(self, verb: str) -> None:
        if not self._is_prepared:
            self._run(f"rollback; {_FENCE}")
        self.connection.rollback()  # This only resets the driver's own state.
        if self._is_prepared:
            self.connection.autocommit = True
            self._run(f"{verb} prepared GID")
        self.connection.autocommit = self._autocommit


class _MysqlBranch(SqlBranch):
    def begin(self, timeout_s: int) -> None:
        self._run(_LOCK.replace("SECONDS", str(timeout_s)), "xa start GID", _MARK)

    def prepare(self) -> None:
        self._run("xa end GID", "xa prepare GID")
        self._is_prepared = True

    def _finish(self, verb: str) -> None:
        if not self._is_prepared:
            self._run("xa end GID")
        self._run(f"xa {verb} GID", _UNLOCK)


def branch_class(connection: Any) -> type[SqlBranch]:
    """Rejects pools and their proxies, whose `close` leaves the connection open."""
    drivers = {base.__module__.partition(".")[0] for base in type(connection).__mro__}
    if hasattr(connection, "commit") and not inspect.iscoroutinefunction(connection.commit):
        if drivers & {"psycopg", "psycopg2"}:
            return _PostgresBranch
        if drivers & {"pymysql", "MySQLdb"}:
            return _MysqlBranch
    raise TypeError(
        "enlist needs a blocking connection of psycopg, psycopg2, PyMySQL or mysqlclient, "
        f"not {type(connection).__name__}"
    )
