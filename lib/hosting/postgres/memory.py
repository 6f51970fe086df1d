"""Sizes PostgreSQL's memory settings for a host that also runs applications."""

from __future__ import annotations

import os
from contextlib import suppress
from functools import cache
from pathlib import Path

# The setting that holds the memory of the smallest host. PostgreSQL itself ignores it.
HOST_SETTING = "muster.host_memory"

# For each setting: the divisor of the host's memory, and the least and the most megabytes. These
# are about half of the usual advice for a dedicated server.
SHARES = {
    "shared_buffers": (8, 32, 16_384),
    "effective_cache_size": (3, 64, 1_048_576),
    "maintenance_work_mem": (32, 16, 1_024),
    "work_mem": (1_024, 4, 64),
}


def sized_settings(megabytes: int) -> dict[str, str]:
    return {
        name: f"{max(least, min(megabytes // divisor, most))}MB"
        for name, (divisor, least, most) in SHARES.items()
    }


@cache
def local_megabytes(root: Path = Path("/")) -> int:
    """This host's memory, or the lowest limit of this process's cgroups."""
    limits = [os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")]
    with suppress(OSError):
        for line in (root / "proc/self/cgroup").read_text().splitlines():
            _, controllers, path = line.split(":", 2)
            # The line of cgroup v2 names no controllers.
            name = "memory.limit_in_bytes" if controllers else "memory.max"
            group = Path(path.lstrip("/"))
            for each in (group, *group.parents):
                file = root / "sys/fs/cgroup" / controllers / each / name
                with suppress(OSError, ValueError):
                    limits.append(int(file.read_text()))
    return min(limits) >> 20
