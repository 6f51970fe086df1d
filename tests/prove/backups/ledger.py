"""Writes to two SQLite databases, and answers each call with the rows that it has committed."""

import json
import os
import signal
import sqlite3
import sys
import threading
import time

committed = {}


def write(mode, database):
    while True:
        row = committed[mode] + 1
        try:
            with database:
                database.execute("INSERT INTO entries VALUES (?, randomblob(40))", [row])
                # This changes distant pages, so that a torn copy fails integrity_check.
                database.execute("UPDATE entries SET tag = randomblob(40) WHERE id = ?", [row // 2])
            committed[mode] = row
        except sqlite3.OperationalError:
            time.sleep(0.1)
        time.sleep(0.008)


def stop(*_):
    # Leaves time for a fault while a restore waits for this program.
    time.sleep(0.3)
    os._exit(0)


signal.signal(signal.SIGTERM, stop)
for mode in ["wal", "delete"]:
    database = sqlite3.connect(f"storage/{mode}.db", check_same_thread=False)
    database.executescript(f"""
        PRAGMA journal_mode = {mode};
        CREATE TABLE IF NOT EXISTS entries (id INTEGER PRIMARY KEY, tag BLOB UNIQUE);
    """)
    [committed[mode]] = database.execute("SELECT count(*) FROM entries").fetchone()
    threading.Thread(target=write, args=[mode, database], daemon=True).start()

# A call with a string stores that as the label, which tells the copies of the volume apart.
with open("storage/label", "a+") as label:
    for line in sys.stdin:
        if text := json.loads(line):
            label.truncate(0)
            label.write(text)
        label.seek(0)
        print(json.dumps({"rows": committed, "label": label.read()}), flush=True)
stop()
