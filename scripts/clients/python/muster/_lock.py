"""Distributed locks with fencing tokens."""

from __future__ import annotations

import math

from ._deadline import Deadline
from ._errors import ClusterError
from ._lease import Lease, grant_lease
from ._operations import operation_of
from ._session import Session
from ._watch import POLL_MS


class Lock:
    """A held lock. `token` is greater than that of every earlier holder."""

    def __init__(self, name: str, token: int, lease: Lease) -> None:
        self.name = name
        self.token = token
        self.lease = lease
        self.lost = lease.lost

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, *exception: object) -> None:
        """Releases the lock, and raises if it was lost while the block ran."""
        self.lease.__exit__(*exception)

    @property
    def held(self) -> bool:
        """Whether the lock can be relied on now."""
        return self.lease.held

    def release(self) -> bool:
        """Returns whether the cluster confirmed the release; if not, the lock expires."""
        return self.lease.revoke()


async def acquire_lock(
    session: Session, name: str, ttl: float, wait: bool, deadline: Deadline
) -> Lock:
    lease = await grant_lease(session, ttl, deadline)
    try:
        token = await _claim(session, name, lease.id, wait, deadline.narrow(math.inf, lease.lost))
        lease.check()
        return Lock(name, token, lease)
    except BaseException as error:
        if lease.lost.is_set() and not deadline.cancelled:
            lease.check()
        await operation_of(lease.revoke)()  # Gives up the place in the queue.
        if isinstance(error, ClusterError) and error.code == "TIMEOUT":
            raise ClusterError(
                "TIMEOUT", f'Timed out waiting for the lock "{name}"', True
            ) from None
        raise


async def _claim(session: Session, name: str, lease: int, wait: bool, deadline: Deadline) -> int:
    command = {"type": "lock-acquire", "name": name, "lease": lease, "wait": wait}
    while True:
        answer = await session.apply(command, deadline)
        claim = answer["result"]
        if claim["state"] == "held":
            return int(claim["token"])
        if claim["state"] == "none":
            raise ClusterError(
                "LOCKED", f'The lock "{name}" is held', True, {"holder": claim["holder"]}
            )
        await _await_change(session, claim["key"], answer["revision"] + 1, deadline)


async def _await_change(session: Session, key: str, revision: int, deadline: Deadline) -> None:
    query = {"op": "watch", "key": key, "fromRevision": revision, "waitMs": POLL_MS}
    try:
        while not (answer := await session.request(query, deadline))["events"]:
            query["fromRevision"] = answer["nextRevision"]
    except ClusterError as error:
        if error.code != "COMPACTED":
            raise
