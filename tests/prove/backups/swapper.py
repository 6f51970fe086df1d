"""Links to the directories in targets.json, and swaps them with its own while `swap` exists."""

import ctypes
import json
import os
import sqlite3
import sys
import threading
import time

AT_FDCWD, RENAME_EXCHANGE = -100, 2
libc = ctypes.CDLL(None)
with open("targets.json") as file:
    targets = json.load(file)
os.chdir("storage")
swaps = 0


def swap():
    global swaps
    while True:
        for at in range(len(targets)) if os.path.exists("swap") else []:
            names = AT_FDCWD, b"own%d" % at, AT_FDCWD, b"link%d" % at
            swaps += libc.renameat2(*names, RENAME_EXCHANGE) == 0
        time.sleep(0.001)


for at, target in enumerate([] if os.listdir() else targets):
    os.symlink(target, f"link{at}")
    os.symlink(f"{target}/canary0", f"file{at}")
    os.mkdir(f"own{at}")
    # A reader that has listed these names then opens them through the link.
    for name in ["environ", *(f"canary{number}" for number in range(30))]:
        with open(f"own{at}/{name}", "w") as file:
            file.write("its own")
    if sys.argv[1:] == ["databases"]:
        sqlite3.connect(f"own{at}/canary.db").execute("CREATE TABLE own (text)")
threading.Thread(target=swap, daemon=True).start()
for _ in sys.stdin:
    print(swaps, flush=True)
