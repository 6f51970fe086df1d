"""Enlists the connections of SQLAlchemy, Django and asyncio, without depending on them."""

from __future__ import annotations

from contextlib import contextmanager, suppress
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Any, Callable, Iterator

from ._errors import ClusterError, log_error
from ._loop_connection import LoopConnection, on_loop
from ._sql_branch import BRANCH_RULE, Enlistment, packages_of

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop


def blocking_enlistment(connection: Any, release: Callable[[Any], object] | None) -> Enlistment:
    if "sqlalchemy" in packages_of(connection) and hasattr(connection, "exec_driver_sql"):
        return _SqlAlchemyEnlistment(connection, release)
    return Enlistment(connection, release)


class _SqlAlchemyEnlistment(Enlistment):
    def __init__(self, connection: Any, release: Callable[[Any], object] | None) -> None:
        super().__init__(connection, release)
        if import_module("sqlalchemy").__version__.startswith("1."):
            raise TypeError("enlist needs SQLAlchemy 2 or later")
        if hasattr(connection, "sync_connection"):
            raise TypeError("For an async engine, use aenlist")
        self.driver = connection.connection.dbapi_connection

    def start(self) -> None:
        _use_savepoints(self.connection)

    def end(self, is_clean: bool, has_committed: bool) -> None:
        _return_to_engine(self.connection, is_clean)
        if self._release:
            self._release(self.connection)


def _use_savepoints(connection: Any) -> None:
    """Makes a SQLAlchemy connection's own transactions savepoints.

    One savepoint is always open: `rollback` returns to it, and a `Session` that finds one makes
    savepoints too.
    """
    root = connection.begin()

    def begin() -> Any:
        if not root.is_active:
            raise RuntimeError(f"The database transaction has ended: {BRANCH_RULE}")
        return connection.begin_nested()

    def end(verb: str) -> None:
        if connection.in_nested_transaction():
            getattr(connection.get_nested_transaction(), verb)()
        if not connection.in_nested_transaction():
            begin()

    connection.begin, connection.close = begin, lambda: None
    connection.commit, connection.rollback = partial(end, "commit"), partial(end, "rollback")
    begin()


def _return_to_engine(connection: Any, is_clean: bool) -> None:
    for name in ("begin", "close", "commit", "rollback"):
        vars(connection).pop(name, None)
    if not is_clean:
        connection.invalidate()
    connection.close()


class AsyncEnlistment(Enlistment):
    """psycopg's `AsyncConnection`, or SQLAlchemy's around one. Not for the loop's own thread."""

    def __init__(
        self,
        loop: AbstractEventLoop,
        connect: Callable[[], Any],
        release: Callable[[Any], object] | None,
    ) -> None:
        self._on_loop = partial(on_loop, loop)
        connection = driver = self._on_loop(connect)
        super().__init__(connection, release and partial(self._on_loop, release))
        self._is_sqlalchemy = hasattr(connection, "sync_connection")
        if self._is_sqlalchemy:
            driver = connection.sync_connection.connection.driver_connection
        if "psycopg" not in packages_of(driver) or not hasattr(driver, "__aenter__"):
            with suppress(Exception):
                self._on_loop(release or type(connection).close, connection)
            raise TypeError(
                "aenlist needs an AsyncConnection of psycopg, or SQLAlchemy's around one, "
                f"not {type(driver).__name__}"
            )
        self.driver = LoopConnection(loop, driver)

    def start(self) -> None:
        if self._is_sqlalchemy:
            self._on_loop(self.connection.run_sync, _use_savepoints)

    def end(self, is_clean: bool, has_committed: bool) -> None:
        if not self._is_sqlalchemy:
            return super().end(is_clean, has_committed)
        self._on_loop(self.connection.run_sync, _return_to_engine, is_clean)
        if self._release:
            self._release(self.connection)


class DjangoEnlistment(Enlistment):
    """A Django connection of its own: a transaction's calls can run on different threads."""

    def __init__(self, alias: str) -> None:
        wrapper = import_module("django.db").connections.create_connection(alias)
        wrapper.inc_thread_sharing()
        wrapper.ensure_connection()
        super().__init__(wrapper, None)
        self.driver = wrapper.connection

    def start(self) -> None:
        # As in an outer `atomic`: Django makes savepoints, defers `on_commit`, refuses `commit`,
        # and does not reconnect.
        self.connection.in_atomic_block, self.connection.autocommit = True, False
        self.connection.close = lambda: None

    def check(self) -> None:
        if self.connection.needs_rollback:
            raise ClusterError("TX_ABORTED", "Django has marked the transaction for rollback")

    def end(self, is_clean: bool, has_committed: bool) -> None:
        wrapper = self.connection
        callbacks = wrapper.run_on_commit if has_committed else []
        vars(wrapper).pop("close", None)
        wrapper.in_atomic_block = False
        if not is_clean:
            with suppress(Exception):
                self.driver.close()
        with suppress(Exception):
            wrapper.close()
        wrapper.closed_in_transaction = wrapper.in_atomic_block = True  # It must not reconnect.
        for _, callback, *_ in callbacks:
            try:
                callback()
            except Exception as error:
                log_error("An on_commit callback failed", error)
        if callbacks:
            import_module("django.db").close_old_connections()


@contextmanager
def django_using(alias: str, wrapper: Any) -> Iterator[None]:
    """Makes this thread's queries use an enlisted connection."""
    django = import_module("django.db")
    if getattr(wrapper, "alias", None) != alias:
        raise ValueError(f'The resource is already enlisted, and not as Django\'s "{alias}"')
    previous = django.connections[alias]
    django.connections[alias] = wrapper
    try:
        with import_module("django.db.transaction").atomic(alias, savepoint=False):
            yield
    finally:
        django.connections[alias] = previous
