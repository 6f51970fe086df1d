"""The server side of `muster postgres import`, `copy` and `drop`, and the end of `restore`."""

from __future__ import annotations

import json
import signal
import sys

from layout import Failure
from links import catalog

from loading import drop, sources
from loading.control import open_control, size_of
from loading.load import load
from loading.plan import Request, check_connections, make_plan, plan_warnings
from loading.progress import emit


def main(command: str, *words: str) -> None:
    # The node sends SIGTERM when the operator interrupts. As an exception, it runs the cleanup.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    if command == "check":
        _check(Request(**json.loads(words[0])))
    elif command == "load":
        with sources.opened(*words[1:]) as source, source.within_memory():
            load(Request(**json.loads(words[0])), source)
    elif command == "describe":
        control = open_control()
        database = catalog.resolve(control, words[0])
        emit(database=database.name, kind=database.kind, bytes=size_of(control, database.name))
    elif command == "share":
        sources.share(*words)
    elif command == "check-drop":
        drop.check(*words)
    elif command == "drop":
        drop.drop(*words)
    else:
        raise Failure(f"this release has no command {command}: run muster postgres update")


def _check(request: Request) -> None:
    control = open_control()
    plan = make_plan(control, request)
    check_connections(control, request.server)
    emit(
        database=plan.current.name if plan.current else request.name,
        replacedBytes=size_of(control, plan.name) if plan.replaced else None,
        warnings=plan_warnings(control, plan, request),
        # Only the command of 0.8.0 reads this.
        loadsAllFormats=True,
    )
    # The load may start at once, and needs this session's lock.
    control.execute("SELECT pg_advisory_unlock_all()")
