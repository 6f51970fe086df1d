"""An isolated cluster for one test: a `muster sandbox` process and its clients."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from typing import Any, Mapping

from .._async_client import AsyncClient
from .._client import Client


class Cluster:
    """A running test cluster; see `start_cluster`.

    Attributes:
        address: The node's HOST:PORT.
        client: A blocking client, which threads may share.
        async_client: An asyncio client.
        env: Environment variables that point a child process at this cluster.
        web: The URL of each web program, by name.
    """

    def __init__(self, process: subprocess.Popen[bytes], address: str, web: dict[str, str]) -> None:
        self._process = process
        self.address = address
        self.web = web
        self.env = {"MUSTER_CLUSTERIP": address, "MUSTER_CONTEXT": "none", "MUSTER_TOKEN": ""}
        # An empty token, unlike None, is not looked up in the environment.
        self.client = Client(address, token="")
        self.async_client = AsyncClient(address, token="")

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the clients, and waits until the node and its programs have stopped."""
        try:
            self.client.close()
            self.async_client._client.close()
        finally:
            _stop(self._process)


def start_cluster(
    services: str | os.PathLike[str] | None = None,
    *,
    resources: str | os.PathLike[str] | None = None,
    env: Mapping[str, str] | None = None,
) -> Cluster:
    """Starts an empty cluster of one node, which no other test or cluster sees.

    It runs the programs and creates the queues of `services`, a services.json, and returns when
    they are ready. `env` adds to their environment. `resources` is as for `muster --resources`.
    The cluster stops when it is closed, or when this process ends in any way.

    Raises RuntimeError if `muster` is missing, a file is invalid, or a program fails to start.
    """
    program = os.environ.get("MUSTER_BIN") or "muster"
    command = [shutil.which(program) or program, "sandbox"]
    if resources is not None:
        command.append(f"--resources={os.fspath(resources)}")
    if services is not None:
        command += ["--", os.fspath(services)]
    try:
        process = subprocess.Popen(
            command,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env={**os.environ, **(env or {})},
            # If the test's whole process group is killed, the node survives to stop its programs.
            start_new_session=True,
        )
    except OSError as error:
        raise RuntimeError(
            f"Cannot start a cluster: cannot run {program} ({error.strerror}): install the muster "
            "command on the PATH, or set MUSTER_BIN to its path"
        ) from None
    try:
        announcement = _read_announcement(process)
        if "error" in announcement:
            raise RuntimeError(f"Cannot start a cluster: {announcement['error']}")
        return Cluster(process, announcement["address"], announcement["web"])
    except BaseException:
        _stop(process)
        raise


def _read_announcement(process: subprocess.Popen[bytes]) -> Any:
    assert process.stdout
    line = process.stdout.readline()
    if not line:
        code = process.wait()
        return {"error": f"muster sandbox exited with {code}"}
    try:
        return json.loads(line)
    except ValueError:
        return {"error": f"expected the output of muster sandbox, but got {line!r}"}


def _stop(process: subprocess.Popen[bytes]) -> None:
    assert process.stdin and process.stdout
    process.stdin.close()
    if os.name == "posix":
        process.terminate()  # A fork of this process may still hold the pipe open.
    process.wait()
    process.stdout.close()
