"""Inserts numbered rows into the PostgreSQL at DATABASE_URL, and reconnects after any error.

The argument is a prefix that makes this client's rows unique. Each acknowledged row is printed with
the time in milliseconds, so that row_writers.ts can detect lost writes and measure outages.
"""

import itertools
import os
import sys
import time

import psycopg2

cursor = None
for number in itertools.count():
    row = f"{sys.argv[1]}-{number}"
    try:
        if cursor is None:
            connection = psycopg2.connect(os.environ["DATABASE_URL"])
            connection.autocommit = True
            cursor = connection.cursor()
        cursor.execute("INSERT INTO numbers VALUES (%s)", [row])
        print(row, round(time.time() * 1000), flush=True)
    except psycopg2.Error:
        cursor = None
        time.sleep(0.1)
    time.sleep(0.03)
