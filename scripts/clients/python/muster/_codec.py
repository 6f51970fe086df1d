"""JSON encoding that rejects what would not arrive unchanged."""

from __future__ import annotations

import json
import math
import re
from decimal import Decimal
from typing import Any, Callable, Dict, Iterable

from ._errors import ClusterError

Message = Dict[str, Any]

# A node closes the connection on a message over either limit.
MESSAGE_BYTES = 1_048_576
MESSAGE_DEPTH = 64

# Maps each digit to 0, and whatever may precede the digits of an integer to a colon.
_DIGITS = bytes.maketrans(b"123456789[,-", b"000000000:::")
_LONG_INTEGER = b":" + b"0" * 16
_NEAR_INEXACT = re.compile(rb"9(?<=[:,\[-]9)[0-9]{15}")  # It starts with a literal, to be fast.
_ESCAPE = re.compile(rb'\\[\\"]')
_BRACKETS = bytes.maketrans(b"{}", b"[]")
_NOT_STRUCTURE = bytes(set(range(256)) - set(b'[]{}"'))
_INDEX = re.compile(r"0|[1-9][0-9]{0,9}")
_NO_INDEX = 2**32 - 1


def _dump_model(value: Any) -> Any:
    """Returns the JSON form of a pydantic 2 model."""
    if not hasattr(type(value), "model_dump"):
        raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")
    return value.model_dump(mode="json", by_alias=True, round_trip=True)


_ENCODER = json.JSONEncoder(
    ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_dump_model
)

_idle_encoders: list[Callable[[Any, int], Iterable[str]]] = []


def _new_encoder() -> Any:
    """Returns what `_ENCODER.encode` builds on each call, at the cost of encoding 100 bytes."""
    module: Any = json.encoder
    make = getattr(module, "c_make_encoder", None)
    if make is None:  # As in PyPy.
        return _ENCODER.iterencode
    return make({}, _dump_model, module.encode_basestring, None, ":", ",", False, False, False)


def json_copy(value: Any) -> Any:
    """Returns a value as it would come back from a node, which holds it as JavaScript does."""
    return json.loads(
        json.dumps(value, default=_dump_model),
        parse_float=_stored_number,
        parse_int=lambda text: int(text) if len(text) < 16 else _stored_number(text),
        object_pairs_hook=_stored_object,
    )


def _stored_number(text: str) -> int | float:
    """A node prints a whole number below 1e21 as its shortest digits, padded with zeros."""
    number = float(text)
    return int(Decimal(repr(number))) if number.is_integer() and abs(number) < 1e21 else number


def _stored_object(pairs: list[tuple[str, Any]]) -> Message:
    """Keys that could index an array come first, in ascending order."""

    def rank(pair: tuple[str, Any]) -> int:
        return min(int(pair[0]), _NO_INDEX) if _INDEX.fullmatch(pair[0]) else _NO_INDEX

    return dict(sorted(pairs, key=rank))


class EncodedBody(Message):
    """The body of a call, with an array whose items `encode_part` has encoded."""

    def __init__(self, fields: Message, name: str, items: Iterable[bytes]) -> None:
        super().__init__(fields)
        self.data = b'%b,"%b":[%b]}' % (encode(fields)[:-1], name.encode(), b",".join(items))


def encode(message: Message) -> bytes:
    body = message.get("body")
    if isinstance(body, EncodedBody):
        head = {name: value for name, value in message.items() if name != "body"}
        data = b'%b,"body":%b}' % (encode_part(head)[:-1], body.data)
    else:
        data = encode_part(message)
    if len(data) > MESSAGE_BYTES:
        raise ClusterError(
            "TOO_LARGE", f"The message has {len(data)} bytes; the limit is {MESSAGE_BYTES}"
        )
    return data


def encode_part(part: Message, depth: int = 1) -> bytes:
    """Encodes an object that stands at that level of a message."""
    try:
        encoder = _idle_encoders.pop()
    except IndexError:
        encoder = _new_encoder()
    try:
        text = "".join(encoder(part, 0))
    except (TypeError, ValueError) as error:
        if path := _path_of_fault(part, depth).lstrip("."):
            error.args = (f"{error} at {path}",)
        raise
    _idle_encoders.append(encoder)  # After an error it would mistake a value for a cycle.
    # A lone surrogate is invalid UTF-8, but its backslash escape is valid JSON.
    data = text.encode("utf-8", "backslashreplace")
    # Scanning the bytes is many times faster than walking the value.
    if (
        _may_be_inexact(data)
        or '"__proto__":' in text
        or _is_deeper(data, MESSAGE_DEPTH + 1 - depth)
    ):
        _check_value(part, depth)
    return data


def _may_be_inexact(data: bytes) -> bool:
    """Whether JSON may have an integer beyond 2**53. Most session ids are as long, but below it."""
    digits = data.translate(_DIGITS)
    if digits.find(_LONG_INTEGER) < 0:  # `in` takes twice as long on short bytes.
        return False
    return _LONG_INTEGER + b"0" in digits or any(
        int(number) > 2**53 for number in _NEAR_INEXACT.findall(data)
    )


def _is_deeper(data: bytes, levels: int) -> bool:
    """Whether valid JSON is nested more deeply than that."""
    if len(data) <= 2 * levels:
        return False
    structure = data.translate(_BRACKETS, _NOT_STRUCTURE)
    if structure.count(b"[") <= levels:
        return False
    if b"\\" in data:
        structure = _without_escapes(data).translate(_BRACKETS, _NOT_STRUCTURE)
    # Dropping two adjacent quotes moves no bracket into or out of a string.
    brackets = structure.translate(None, b'"')
    if len(brackets) + 2 * structure.count(b'""') < len(structure):
        brackets = b"".join(structure.replace(b'""', b"").split(b'"')[::2])
    for _ in range(levels):
        brackets = brackets.replace(b"[]", b"")
    return bool(brackets)


def _without_escapes(data: bytes) -> bytes:
    """Drops escaped quotes and backslashes. A pattern is faster for few, and `replace` for many."""
    few = len(data) // 256 + 1
    data, count = _ESCAPE.subn(b"", data, few)
    return data if count < few else data.replace(b"\\\\", b"").replace(b'\\"', b"")


def decode(data: bytes) -> Message:
    if not data:
        raise ConnectionResetError("the connection was closed")
    message = json.loads(data)
    if not isinstance(message, dict) or "type" not in message:
        raise ValueError("the answer is not a Muster message")
    return message


def milliseconds(seconds: float | None) -> int | None:
    return None if seconds is None else math.ceil(round(seconds * 1_000, 3))


def without_none(**fields: Any) -> Message:
    return {name: value for name, value in fields.items() if value is not None}


def _path_of_fault(value: Any, depth: int) -> str:
    """Returns the path of the first part of a value that cannot be encoded."""
    if depth > MESSAGE_DEPTH or not isinstance(value, (dict, list, tuple)):
        return ""
    for key, item in value.items() if isinstance(value, dict) else enumerate(value):
        try:
            _ENCODER.encode(item)
        except (TypeError, ValueError):
            step = f".{key:.60}" if isinstance(key, str) else f"[{key}]"
            return step + _path_of_fault(item, depth + 1)
    return ""


def _check_value(value: Any, depth: int) -> None:
    if isinstance(value, int) and abs(value) > 2**53:
        _check_integer(int(value))
    elif isinstance(value, (dict, list, tuple)):
        if depth > MESSAGE_DEPTH:
            raise ValueError(f"A message may be nested {MESSAGE_DEPTH} levels deep at most")
        if isinstance(value, dict) and "__proto__" in value:
            raise ValueError('The key "__proto__" is not allowed')
        for item in value.values() if isinstance(value, dict) else value:
            _check_value(item, depth + 1)
    elif hasattr(type(value), "model_dump"):
        _check_value(_dump_model(value), depth)


def _check_integer(value: int) -> None:
    # A node prints a double's shortest digits: padded with zeros below 1e21, as a float above.
    double = float(str(value))
    digits = repr(double).partition("e")[0].replace(".", "").rstrip("0")
    if digits != str(value).rstrip("0") or (abs(double) >= 1e21 and double != value):
        raise ValueError(f"{value} would arrive as {double!r}: send it as a string")
