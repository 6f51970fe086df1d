"""Notices when a package update replaces the code that this copy runs, which needs a restart."""

from __future__ import annotations

import importlib.util
import os
import re
from pathlib import Path

from layout import DATA

# A line of /proc/PID/maps for a package's executable or library that is no longer at its path.
REPLACED_CODE = re.compile(rb"(?m)^\S+ ..x. \S+ \S+ \d+ +/(usr|lib).* \(deleted\)$")


class Software:
    """The code of one run of Patroni, and of its PostgreSQL server."""

    def __init__(self, patroni_pid: int) -> None:
        self._patroni_pid = patroni_pid
        # Python does not keep its source files mapped, so one stands for Patroni's package.
        spec = importlib.util.find_spec("patroni")
        self._source = Path(spec.origin if spec and spec.origin else __file__)
        self._identity = _identity_of(self._source)

    def is_replaced(self) -> bool:
        pids = [str(os.getpid()), str(self._patroni_pid), _server_pid()]
        return _identity_of(self._source) != self._identity or any(map(_runs_replaced_code, pids))


def _identity_of(file: Path) -> tuple[int, int] | None:
    try:
        stat = file.stat()
    except FileNotFoundError:
        return None
    return stat.st_ino, stat.st_mtime_ns


def _server_pid() -> str:
    try:
        return (DATA / "postmaster.pid").read_text().partition("\n")[0]
    except FileNotFoundError:
        return "none"


def _runs_replaced_code(pid: str) -> bool:
    try:
        return REPLACED_CODE.search(Path(f"/proc/{pid}/maps").read_bytes()) is not None
    except OSError:
        return False
