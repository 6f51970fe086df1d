"""The server side of the `muster postgres` commands, and of a database's backup.

It runs as `admin.py COMMAND ...` on a member that has a copy (replica) of the database. A package
of commands runs as `admin.py PACKAGE COMMAND ...`.
"""

from __future__ import annotations

import importlib
import os
import sys
from pathlib import Path

import files
import roles
import settings
import slots
from layout import Failure
from sessions import TRANSIENT_ERRORS
from setting_rollout import Rollout


def main(command: str, *words: str) -> None:
    if command in ("link", "relink", "psql"):
        main("links", command, *words)
    elif command == "switchover":
        roles.switch_over()
    elif command == "switchover-to":
        roles.switch_over(words[0])
    elif command == "set":
        settings.change(list(words))
    elif command == "show":
        settings.show()
    elif command == "accept-one-copy":
        roles.accept_one_copy()
    elif command == "keep-slot":
        slots.keep(words[0])
    elif command == "release-slot":
        slots.release(words[0])
        Rollout().await_reload()
    elif command == "backup":
        files.back_up(Path(os.environ["MUSTER_BACKUP_DIR"], "pg"))
    elif command in ("archive", "links", "loading", "moving", "service", "usage"):
        importlib.import_module(f"{command}.commands").main(*words)
    else:
        raise Failure(f"this release has no command {command}: run muster postgres update")


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except TRANSIENT_ERRORS as error:
        sys.exit(" ".join(str(error).split()))
