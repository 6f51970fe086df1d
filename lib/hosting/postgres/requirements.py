"""A database's install hook: fails unless this host can run PostgreSQL and Patroni."""

from __future__ import annotations

import importlib
import importlib.util
import os
import re
import sys

from layout import installed_majors

# The required Python modules, each with the Debian package that provides it.
MODULES = {"patroni": "patroni", "etcd": "python3-etcd", "psycopg2": "python3-psycopg2"}
OLDEST_PATRONI = [4, 0, 7]
OLDEST_POSTGRES = 15


def problem() -> str | None:
    wanted = os.environ.get("POSTGRES_MAJOR")
    majors = [each for each in installed_majors() if each == (wanted or each)]
    missing = [] if majors else [f"postgresql-{wanted}" if wanted else "postgresql"]
    missing += [package for name, package in MODULES.items() if not importlib.util.find_spec(name)]
    if missing:
        return f"Packages are missing: run muster machine upgrade --install {','.join(missing)}"
    version = importlib.import_module("patroni.version").__version__
    if [int(part) for part in re.findall(r"\d+", version)] < OLDEST_PATRONI:
        return f"Patroni {version} can lose commits: install 4.0.7+ from apt.postgresql.org"
    if int(majors[-1]) < OLDEST_POSTGRES:
        return f"PostgreSQL {majors[-1]} is too old: install {OLDEST_POSTGRES} or later"
    if os.geteuid() == 0:
        return "PostgreSQL refuses to run as root: run the node as another user"
    return None


if __name__ == "__main__":
    sys.exit(problem())
