"""The worker of streams.ts."""

import os
import zlib
from typing import Any, Dict, Generator

import muster

app = muster.Services()
state = {"pid": os.getpid(), "produced": 0, "upload": ""}


@app.service
def download(body: Dict[str, int]) -> Generator[str, None, int]:
    checksum = 0
    for number in range(body["chunks"]):
        chunk = str(number).ljust(body["bytes"], "x")
        checksum = zlib.crc32(chunk.encode(), checksum)
        state["produced"] = number
        yield chunk
    return checksum


@app.service
def mirror(_: None, call: muster.Call) -> Generator[Any, None, None]:
    state["upload"] = "running"
    try:
        yield from call.incoming
        state["upload"] = "a clean end"
    except muster.ClusterError as error:
        state["upload"] = error.code
        raise


@app.service
def progress(_: None) -> Dict[str, object]:
    return state


muster.serve(app)
