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
# After this long, a session is ended between any two transactions: a busy pool never rests.
PATIENT_SECONDS = 2
# The shortest wait. Clients arrive until the node's next poll of monitor.py, and are not in
# pg_stat_activity until they have logged in.
LOGIN_SECONDS = 1
POLL_SECONDS = 0.05

# Returns a row for each session of an application, and ends those that have been idle for a time.
END_IDLE_QUERY = """
SELECT CASE WHEN state = 'idle' AND state_change <= now() - make_interval(secs => %s)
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
                cursor.execute(END_IDLE_QUERY, [POOLED_SECONDS if seconds < PATIENT_SECONDS else 0])
                if cursor.rowcount == 0 and seconds >= LOGIN_SECONDS:
                    return
                time.sleep(POLL_SECONDS)
