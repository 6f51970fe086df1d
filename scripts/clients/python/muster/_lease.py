"""Leases that renew themselves."""

from __future__ import annotations

from ._deadline import Cancellation, Deadline, Expiry, steady_time
from ._errors import ClusterError
from ._operations import blocking, complete
from ._pool import spawn
from ._session import CLEANUP_S, Session

LEASE_TTL_S = 10.0
LEASE_MARGIN_S = 0.2  # The most that a jump of the master's clock takes from a lease.


class Lease:
    """Renewed in the background until it is revoked or lost; then its keys are deleted.

    The TTL counts from when a renewal was sent. The master counts from when it was applied, which
    is later, so the holder gives up first.
    """

    def __init__(self, session: Session, id: int, ttl: float, asked_at: float) -> None:
        self.id = id
        self.ttl = ttl
        self.lost = Expiry()  # Set on loss, not on `revoke`.
        self.ended = Cancellation()  # Set on either.
        self._session = session
        self._failure = "it was not renewed in time"
        self._renewed_at = asked_at
        self.lost.is_due = lambda: self._remaining <= 0 and not self.ended.is_set()
        session.on_close.add(self._on_client_close)
        spawn(self._keep_alive)

    def __enter__(self) -> Lease:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        """Revokes the lease, and raises if it was lost while the block ran."""
        was_revoked = self.ended.is_set() and not self.lost.is_set()
        try:
            if kind is None and not was_revoked and not self._session.is_inherited:
                self.check()
        finally:
            self.revoke()

    @property
    def held(self) -> bool:
        """Whether the lease can be relied on now, even if the background thread is late."""
        return self._remaining > 0 and not self.ended.is_set() and not self._session.is_inherited

    def check(self) -> None:
        """Raises LEASE_NOT_FOUND unless the lease is held."""
        if not self.held:
            reason = "this process is a fork" if self._session.is_inherited else self._failure
            raise ClusterError("LEASE_NOT_FOUND", f"Lease {self.id} is not held: {reason}")

    @blocking
    async def revoke(self) -> bool:
        """Ends the lease. Returns whether the cluster confirmed that; if not, it expires."""
        if self._session.is_inherited or self.ended.is_set():
            return False
        self._end("it was revoked")
        return await self._send_revoke(Deadline(CLEANUP_S))

    @property
    def _remaining(self) -> float:
        return self._renewed_at + self.ttl - LEASE_MARGIN_S - steady_time()

    def _end(self, reason: str) -> None:
        self._failure = reason
        self.ended.set()
        self._session.on_close.discard(self._on_client_close)

    def _lose(self, reason: str) -> None:
        if not self.ended.is_set():
            self._failure, self._renewed_at = reason, -self.ttl
            self.lost.set()
            self._end(reason)

    def _on_client_close(self, deadline: Deadline) -> None:
        self._lose("the client was closed")
        complete(self._send_revoke(deadline))

    async def _send_revoke(self, deadline: Deadline) -> bool:
        try:
            await self._session.apply({"type": "lease-revoke", "lease": self.id}, deadline)
        except ClusterError:
            return False
        return True

    def _keep_alive(self) -> None:
        while not self.ended.wait(self._renewed_at + self.ttl / 3 - steady_time()):
            self._renew()
            if self._remaining <= 0:
                self._lose("it was not renewed in time")

    def _renew(self) -> None:
        sent_at = steady_time()
        command = {"type": "keep-alive", "leases": [self.id]}
        deadline = Deadline(self._remaining, self.ended, self._session.closed)
        try:
            answer = complete(self._session.apply_idempotent(command, deadline))
        except ClusterError as error:
            self._lose(f"it could not be renewed ({error})")
            return
        if answer["result"]["lost"]["leases"]:
            self._lose("it has ended in the cluster")
        elif self.held:
            self._renewed_at = sent_at


async def grant_lease(session: Session, ttl: float, deadline: Deadline) -> Lease:
    if not 0.5 <= ttl <= 86_400:
        raise ValueError(f"Invalid ttl {ttl}: it must be 0.5 to 86400 seconds")
    asked_at = steady_time()
    grant = {"type": "lease-grant", "ttlMs": round(ttl * 1_000)}
    answer = await session.apply(grant, deadline.narrow(ttl - LEASE_MARGIN_S))
    return Lease(session, answer["result"]["lease"], ttl, asked_at)
