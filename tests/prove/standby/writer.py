"""Checks the stores, and then writes to them in turn. It reports to `witness.ts`."""

import json
import os
import secrets
import signal
import socket
import sqlite3
import subprocess
import time
from pathlib import Path

import pymysql
from stores import Corrupt, open_stores, require

RETRY_SECONDS = 0.3
# Beside a web program, most rounds should be those of responses.
REST_SECONDS = 0 if "SERVERS" in os.environ else 0.4

witness = socket.socket(socket.AF_UNIX)
witness.connect("/usr/local/bin/witness.sock")
stop_signals = []
signal.signal(signal.SIGTERM, lambda number, _: stop_signals.append(number))


def report(kind, session, **fields):
    event = {"type": kind, "session": session, "at": time.time() * 1000, **fields}
    witness.sendall(f"{json.dumps(event)}\n".encode())


def check(stores):
    """Returns the rows of the first store, and the last number in each store."""
    schema = int(Path("files/schema").read_text())
    require(schema >= int(os.environ["SCHEMA"]), f"new code runs on the old schema {schema}")
    found = {name: store.read() for name, store in stores.items()}
    last = {name: rows[-1][0] if rows else 0 for name, rows in found.items()}
    counts = list(last.values())
    is_one_moment = counts == sorted(counts, reverse=True) and counts[0] - counts[-1] <= 1
    require(is_one_moment, f"the stores are from different moments: {last}")
    history = next(iter(found.values()))
    for name, rows in found.items():
        first = last[name] - len(rows) if name == "uploads" else 0
        is_complete = first + len(rows) == last[name]
        require(is_complete and rows == history[first : last[name]], f"{name} has other rows")
    return history, last


def write(session):
    stores = open_stores()
    try:
        history, last = check(stores)
    except (Corrupt, sqlite3.DatabaseError) as error:
        report("corrupt", session, message=str(error))
        raise
    note = Path("notes/note").read_text()
    authors = [author for _, author in history]
    report("checked", session, authors=authors, complete=min(last.values()), note=note)
    number = len(history)
    for name, store in stores.items():
        if last[name] < number:
            store.add(*history[-1])
    while not stop_signals:
        number += 1
        for store in stores.values():
            store.add(number, session)
        report("wrote", session, number=number)
        time.sleep(REST_SECONDS)


report("started", "")
subprocess.run(["/usr/local/bin/gate", "start"])
while not stop_signals:
    try:
        write(secrets.token_hex(4))
    except (Corrupt, OSError, sqlite3.Error, pymysql.Error) as error:
        # A server is starting or stopping, or the disk is full.
        report("failed", "", message=repr(error))
        time.sleep(RETRY_SECONDS)
subprocess.run(["/usr/local/bin/gate", "stop"])
