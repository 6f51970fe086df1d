"""Client and worker library for Muster. The manual is docs/python.md.

Example:
    with muster.Client("10.7.0.1", "10.7.0.2") as c:
        c.kv.put("color", "blue")
        print(c.call("greet", "Ada"))
"""

from ._async_client import (
    AsyncClient,
    AsyncKV,
    AsyncLease,
    AsyncLock,
    AsyncQueue,
    AsyncSchedule,
    AsyncWatch,
)
from ._async_job import AsyncJob
from ._client import Client
from ._codec import MESSAGE_BYTES
from ._contracts import (
    AsyncTypedSubscription,
    QueueContract,
    ServiceContract,
    TopicContract,
    TypedEvent,
    TypedSubscription,
)
from ._deadline import Cancellation
from ._errors import UNKNOWN, ClusterError
from ._events import AsyncSubscription, Event, Lost, Subscription
from ._job import Job, NewJob
from ._job_run import Suspended
from ._kv import KV, Compare, Entry, Op, TransactionResult
from ._lease import Lease
from ._lock import Lock
from ._participant import ParticipantHooks
from ._peer import Call
from ._queue import EnqueuedJob, Queue, Schedule
from ._step_records import StepError
from ._steps import ChildOutcome, Signal
from ._stream import AsyncStream, Stream
from ._transaction import AsyncTransaction, Committed, Transaction
from ._watch import Change, Watch
from ._worker import Services, Worker, serve

__version__ = "0.9.0"
__all__ = [
    "KV",
    "MESSAGE_BYTES",
    "UNKNOWN",
    "AsyncClient",
    "AsyncKV",
    "AsyncLease",
    "AsyncLock",
    "AsyncStream",
    "AsyncTransaction",
    "AsyncSubscription",
    "AsyncTypedSubscription",
    "AsyncWatch",
    "AsyncJob",
    "AsyncQueue",
    "AsyncSchedule",
    "Call",
    "EnqueuedJob",
    "Job",
    "NewJob",
    "Queue",
    "QueueContract",
    "Schedule",
    "Cancellation",
    "Change",
    "ChildOutcome",
    "Client",
    "ClusterError",
    "Committed",
    "Compare",
    "Entry",
    "Event",
    "Lease",
    "Lock",
    "Lost",
    "Op",
    "ParticipantHooks",
    "ServiceContract",
    "Services",
    "Signal",
    "StepError",
    "Stream",
    "Subscription",
    "Suspended",
    "TopicContract",
    "Transaction",
    "TransactionResult",
    "TypedEvent",
    "TypedSubscription",
    "Watch",
    "Worker",
    "serve",
]
