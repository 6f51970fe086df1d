"""`admin.py service COMMAND`. A request has the password, so it comes as JSON on standard input."""

from __future__ import annotations

import json
import sys

import setting_rules
import settings
import store
from layout import Failure, data_major
from loading.control import SETTINGS
from sessions import UNLOGGED, connect

from service import progress, setup
from service.scripts import Script

# The key, among Patroni's shared settings, of those that the service's file has set. A value is
# `None` while its change is unconfirmed.
APPLIED_KEY = "muster_service"


def main(command: str) -> None:
    if command == "describe":
        recorded = progress.read(connect())
        print(json.dumps({"major": int(data_major()), **(recorded._asdict() if recorded else {})}))
        return
    request = json.load(sys.stdin)
    if command == "settings":
        _apply_settings(request)
        return
    service = setup.Service(**request["service"])
    # This session is never opened again, so a failover cannot go unnoticed between two steps.
    control = connect(settings={**SETTINGS, **UNLOGGED})
    was_done = progress.is_done(control)
    if command == "initialize":
        setup.initialize(control, service, [Script(**each) for each in request["scripts"]])
    elif command == "receive":
        setup.receive(control, service)
    elif command == "update":
        setup.update(control, service)
    else:
        raise Failure(f"this release has no command {command}: run muster postgres update")
    print(json.dumps({"isJustComplete": progress.is_done(control) and not was_done}))


def _apply_settings(wanted: dict[str, str]) -> None:
    """Sets what the file has, and resets what has left it. The operator's other settings stay."""
    shared = store.settings()
    applied = shared.get(APPLIED_KEY, {})
    stored = shared["postgresql"]["parameters"]
    changes = {name: "" for name in applied if name not in wanted}
    for name, value in wanted.items():
        if not applied.get(name) == stored.get(name) == value:
            changes[name] = value
    if not changes:
        return
    # An unknown name must not be recorded, since it could not be reset either.
    for name, value in changes.items():
        setting_rules.check(name, value, 1)
    unconfirmed = {**applied, **dict.fromkeys(changes)}
    store.edit_settings(lambda each: each.update({APPLIED_KEY: unconfirmed}))
    settings.change([f"{name}={value}" for name, value in changes.items()])
    store.edit_settings(lambda each: each.update({APPLIED_KEY: wanted}))
