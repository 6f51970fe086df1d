"""Refuses arguments that the cluster would ignore, or read as something else."""

from __future__ import annotations

from datetime import datetime

from ._codec import Message, milliseconds
from ._errors import ClusterError

_CALL_OPTIONS = ("node", "key", "idempotent", "meta", "tx", "trace", "traceparent", "tracestate")
# The plausible times, from 1973 to 5138. In milliseconds, any of them is beyond the last.
_EARLIEST_TIME_S, _LATEST_TIME_S = 1e8, 1e11


def check_call_options(options: Message, *others: str) -> None:
    for name, value in options.items():
        if name not in _CALL_OPTIONS and name not in others and value is not None:
            known = ", ".join(("timeout (in seconds)", *_CALL_OPTIONS, *others))
            raise TypeError(f"Unknown option {name!r} of a call; it takes {known}")


def epoch_milliseconds(name: str, moment: datetime | float | None) -> int | None:
    if isinstance(moment, datetime):
        if moment.utcoffset() is None:
            advice = "use datetime.now(timezone.utc), or astimezone() for local time"
            raise ClusterError("BAD_REQUEST", f'"{name}" has no time zone: {advice}')
        return milliseconds(moment.timestamp())
    if moment and moment > 0 and not _EARLIEST_TIME_S <= moment < _LATEST_TIME_S:
        reading = "a duration" if moment < _EARLIEST_TIME_S else "milliseconds or microseconds"
        message = f'"{name}" must be in seconds since 1970, but {moment} looks like {reading}'
        raise ClusterError("BAD_REQUEST", message)
    return milliseconds(moment)
