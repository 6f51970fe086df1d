"""The settings that each copy adds to the shared ones: archiving, query statistics and memory.

They are not in Patroni's store, because they depend on the release and the host. A copy gets them
with the restart that an update causes anyway, and a rollback to older scripts leaves none behind.
"""

from __future__ import annotations

import re
import shlex
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import memory
from layout import DATA
from patroni.utils import parse_bool, parse_int

# This identifies our `archive_command`, from any release.
ARCHIVER = "-m archive.directory"
STATISTICS = "pg_stat_statements"
# The settings that may have a value from this module.
NAMES = (
    "archive_command",
    "archive_mode",
    "shared_preload_libraries",
    f"{STATISTICS}.track_utility",
    *memory.SHARES,
)


def with_defaults(shared: Mapping[str, Any]) -> dict[str, Any]:
    """The parameters that this copy's server gets, given those in the store."""
    return {
        # Utility statements would be recorded with their literals, such as passwords.
        f"{STATISTICS}.track_utility": "off",
        **_memory(shared),
        **shared,
        **_archiving(shared, _altered()),
        "shared_preload_libraries": _with_statistics(shared.get("shared_preload_libraries", "")),
    }


def archive_command() -> str:
    release = Path(__file__).resolve().parent
    python = f"PYTHONPATH={shlex.quote(str(release))} {shlex.quote(sys.executable)} -BS"
    # PostgreSQL would keep the WAL after a failure, until the disk is full. A gap is less harmful.
    return f'{python.replace("%", "%%")} {ARCHIVER} "%p" || true'


def _archiving(shared: Mapping[str, Any], altered: Mapping[str, str]) -> dict[str, str]:
    """Turns the archive on, unless the operator has decided."""
    chosen = {**shared, **altered}
    is_off = parse_bool(chosen.get("archive_mode")) is False
    has_own = chosen.get("archive_command") or chosen.get("archive_library")
    # Even an empty command would override ours, and PostgreSQL would then keep all WAL.
    is_overridden = "archive_command" in altered
    if is_off or has_own or is_overridden:
        return {}
    # With "on", standbys would not archive, and each failover would leave a gap.
    return {"archive_mode": "always", "archive_command": archive_command()}


def _altered() -> dict[str, str]:
    """The settings from ALTER SYSTEM, which override all others."""
    try:
        text = (DATA / "postgresql.auto.conf").read_text(errors="replace")
    except FileNotFoundError:
        return {}
    return dict(re.findall(r"(?m)^(\w+) = '(.*)'$", text))


def _memory(shared: Mapping[str, Any]) -> dict[str, str]:
    megabytes = parse_int(shared.get(memory.HOST_SETTING), "MB")
    if not megabytes:
        return {}
    # This host can be smaller, if it has joined later or has restored a backup.
    return memory.sized_settings(min(megabytes, memory.local_megabytes()))


def _with_statistics(libraries: str) -> str:
    if re.search(rf"\b{STATISTICS}\b", libraries):
        return libraries
    # It comes last, since some libraries insist on being the first.
    return f"{libraries},{STATISTICS}" if libraries.strip() else STATISTICS
