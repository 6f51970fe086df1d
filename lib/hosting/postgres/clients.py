"""Lets the clients of a stopping primary finish the work that PostgreSQL's shutdown would abort.

New connections wait in the proxies meanwhile, and go to the next primary.
"""

from __future__ import annotations

import threading
import time
from contextlib import closing, suppress
from urllib.parse import quote

from layout import PASSWORD_FILE, USER, local_url
from sessions import TRANSIENT_ERRORS, connect

# The longest wait. It counts against the time for which the proxies hold new connections.
FINISH_SECONDS = 4
# A session that is idle for this long is probably in a pool, and not between a request's queries.
POOLED_SECONDS = 1
# A busy pool never rests for that long. Each step is the time since the stop began, and the idle
# time that is enough from then on. Longer pauses come first, as they are rarely inside a request.
IDLE_STEPS = ((0, POOLED_SECONDS), (2, 0.1), (3, 0))
# The shortest wait. Clients arrive until the node's next poll of monitor.py, and are not in
# pg_stat_activity until they have logged in.
LOGIN_SECONDS = 1
# Short enough to find a busy session between two transactions.
POLL_SECONDS = 0.01

# Returns a row for each session of an application, and ends those that have been idle for a time.
# A pool sends `SELECT 1` to check a connection just before a request uses it. It cannot replace one
# that is ended after that check, so such a session gets the longer time.
END_IDLE_QUERY = """
SELECT CASE WHEN state = 'idle' AND state_change <= now() - make_interval(
    secs => CASE WHEN upper(query) = 'SELECT 1' THEN %s ELSE %s END)
  THEN pg_terminate_backend(pid) END
FROM pg_stat_activity WHERE backend_type = 'client backend' AND usename <> current_user
"""


def let_finish() -> None:
    """Returns when the applications have no session left, or after `FINISH_SECONDS`."""
    # With a thread, the limit also holds if the server hangs.
    thread = threading.Thread(target=_end_sessions, daemon=True)
    thread.start()
    thread.join(FINISH_SECONDS)


def _end_sessions() -> None:
    started_at = time.monotonic()
    with suppress(*TRANSIENT_ERRORS):
        # Patroni's environment has none of libpq's variables.
        cursor = connect(f"{local_url()}?user={USER}&passfile={quote(str(PASSWORD_FILE))}")
        with closing(cursor.connection):
            cursor.execute("SELECT pg_is_in_recovery()")
            if cursor.fetchone()[0]:
                return
            while (seconds := time.monotonic() - started_at) < FINISH_SECONDS:
                idle_seconds = min(idle for since, idle in IDLE_STEPS if seconds >= since)
                cursor.execute(END_IDLE_QUERY, [POOLED_SECONDS, idle_seconds])
                if cursor.rowcount == 0 and seconds >= LOGIN_SECONDS:
                    return
                time.sleep(POLL_SECONDS)
