"""Runs Patroni with four patches, for which it has no options.

It connects with the settings in sessions.py. Its sessions would otherwise inherit the server's.
With a serializable default isolation, it could not query a standby, and would never promote one.

It also gives the server the settings in setting_defaults.py. Those in Patroni's own configuration
file would override the operator's.

It records that a rewind is unfinished, and exits if the rewind fails, so that serve.py clones the
copy. Patroni would otherwise try to start the server on damaged files.

Finally, it waits for clients before it shuts down. serve.py cannot do that, because the node sends
the stop signal to both programs at once.
"""

from __future__ import annotations

import os
import signal
from typing import Any

from layout import UNFINISHED_REWIND, data_major, remove_file, write_file
from sessions import settings_for, startup_options


def main() -> None:
    # These imports are local because Patroni loads this module again in the subprocess that starts
    # PostgreSQL, which does not need them.
    import clients
    import patroni.__main__
    import patroni.psycopg
    from patroni.postgresql.config import ConfigHandler
    from patroni.postgresql.rewind import Rewind
    from setting_defaults import with_defaults

    original = patroni.psycopg.connect
    ours = startup_options(settings_for(data_major()))

    def connect(*arguments: Any, options: str = "", **keywords: Any) -> Any:
        # The last value of a setting wins, so Patroni keeps its own time limits.
        return original(*arguments, options=f"{ours} {options}", **keywords)

    original_parameters = ConfigHandler.get_server_parameters

    def server_parameters(handler: Any, config: dict[str, Any]) -> Any:
        parameters = with_defaults(config["parameters"])
        return original_parameters(handler, {**config, "parameters": parameters})

    original_rewind = Rewind.pg_rewind

    def pg_rewind(*arguments: Any) -> bool:
        write_file(UNFINISHED_REWIND, "")
        try:
            if original_rewind(*arguments):
                remove_file(UNFINISHED_REWIND)
                return True
            return False
        finally:
            if UNFINISHED_REWIND.exists():
                os.kill(os.getpid(), signal.SIGTERM)

    original_shutdown = patroni.__main__.Patroni.shutdown

    def shutdown(daemon: Any) -> None:
        try:
            clients.let_finish()
        finally:
            original_shutdown(daemon)

    patroni.__main__.Patroni.shutdown = shutdown
    patroni.psycopg.connect = connect
    ConfigHandler.get_server_parameters = server_parameters
    Rewind.pg_rewind = pg_rewind
    patroni.__main__.main()


if __name__ == "__main__":
    main()
