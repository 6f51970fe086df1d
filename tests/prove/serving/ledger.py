"""A worker that records each call in its own file, which remains after it is killed."""
import os

import muster

ledger = os.open(f"{os.environ['LEDGERS']}/{os.getpid()}", os.O_CREAT | os.O_APPEND | os.O_WRONLY)


def note(number, call):
    os.write(ledger, f"{number}\n".encode())
    return number


muster.serve({"python": note})
