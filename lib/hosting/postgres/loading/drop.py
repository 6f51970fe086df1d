"""Drops a database that no application uses."""

from __future__ import annotations

from typing import Any

from layout import Failure
from links import catalog
from service import progress

from loading import temporary
from loading.control import lock_database, open_control, quote, size_of
from loading.plan import check_obstacles
from loading.progress import emit


def check(server: str, name: str) -> None:
    control = open_control()
    emit(oid=_find_unused(control, server, name).oid, bytes=size_of(control, name))


def drop(server: str, name: str, oid: str) -> None:
    """`oid` is from `check`, and identifies the database that the operator has agreed to drop."""
    control = open_control()
    lock_database(control, name)
    if _find_unused(control, server, name).oid != int(oid):
        raise Failure("it has been replaced meanwhile")
    if name.startswith(temporary.PREFIX):
        temporary.discard(control, name)
    else:
        control.execute(f"DROP DATABASE {quote(name)} WITH (FORCE)")
        catalog.forget_dropped(control)


def _find_unused(control: Any, server: str, name: str) -> catalog.Database:
    database = catalog.find(control, name)
    if database is None or database.name != name:
        raise Failure(f"it is none of the databases that muster postgres status {server} lists")
    service = progress.read(control)
    if service and (name == service.database or service.user in database.apps):
        raise Failure("it belongs to a Compose service, whose clients may use it")
    if database.apps:
        commands = " and ".join(f"muster postgres unlink {server} {app}" for app in database.apps)
        raise Failure(f"it is linked to an application: first run {commands}")
    if not name.startswith(temporary.PREFIX):
        check_obstacles(control, database)
    return database
