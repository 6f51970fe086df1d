"""Runs Patroni, patched to connect with the settings in sessions.py. It has no option for that.

Its sessions would otherwise inherit the server's settings. With a serializable default isolation,
for example, it could not query a standby, and so would never promote one.
"""

from __future__ import annotations

from typing import Any

from layout import data_major
from sessions import settings_for, startup_options


def main() -> None:
    # These imports are local because Patroni loads this module again in the subprocess that starts
    # PostgreSQL, which does not need them.
    import patroni.__main__
    import patroni.psycopg

    original = patroni.psycopg.connect
    ours = startup_options(settings_for(data_major()))

    def connect(*arguments: Any, options: str = "", **keywords: Any) -> Any:
        # The last value of a setting wins, so Patroni keeps its own time limits.
        return original(*arguments, options=f"{ours} {options}", **keywords)

    patroni.psycopg.connect = connect
    patroni.__main__.main()


if __name__ == "__main__":
    main()
