"""Addresses and tokens, from arguments and from the environment."""

from __future__ import annotations

import ipaddress
import json
import os
import re
from contextlib import suppress
from typing import NamedTuple, Sequence

DEFAULT_PORT = 8001

_ADDRESS = re.compile(r"(?:\[([^\]]+)\]|(\w[\w.-]*))(?::(\d{1,5}))?", re.ASCII)
_DURATION = re.compile(r"(\d+(?:\.\d+)?)(ms|s|m|h)", re.ASCII)
_UNITS_S = {"ms": 0.001, "s": 1, "m": 60, "h": 3_600}
_TOKEN = re.compile(r"muster-1-([0-9a-f]{64})-([vjac][0-9a-f]{10}-[0-9a-f]{40})")


class Address(NamedTuple):
    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class Token:
    """A parsed token. Not a tuple or dataclass, whose repr would put the secret into logs."""

    def __init__(self, text: str) -> None:
        if text.startswith("@"):
            with open(text[1:], encoding="utf-8") as file:
                text = file.read()
        match = _TOKEN.fullmatch(text.strip())
        if not match:
            raise ValueError("Invalid token: pass the output of `muster token create`, or @FILE")
        self.pin, self.credential = match[1], match[2]
        if self.credential[0] in "vj":
            raise ValueError("That token is for joining nodes: use a client token")
        self.is_admin = self.credential[0] == "a"


def resolve_config(
    addresses: Sequence[str], token: str | None
) -> tuple[list[Address], Token | None]:
    """Takes from the environment what the arguments leave out."""
    listed = ",".join(addresses) if addresses else os.environ.get("MUSTER_CLUSTERIP") or None
    default = "127.0.0.1"
    name = os.environ.get("MUSTER_CONTEXT")
    if token is None and name != "none":
        token = os.environ.get("MUSTER_TOKEN") or None
    if name and name != "none":
        if token is None:
            default, token = _read_login(name)
        elif token and listed is None:
            with suppress(ValueError):  # A given token needs no login.
                default, _ = _read_login(name)
    texts = (default if listed is None else listed).split(",")
    return [parse_address(text.strip()) for text in texts], Token(token) if token else None


class DefaultTimeout(float):
    """A timeout that the caller did not choose, so MUSTER_TIMEOUT replaces it."""


def timeout_from_environment() -> float | None:
    """Returns MUSTER_TIMEOUT in seconds, capped at the longest timeout that a node accepts."""
    text = os.environ.get("MUSTER_TIMEOUT")
    if not text:
        return None
    seconds = sum(float(number) * _UNITS_S[unit] for number, unit in _DURATION.findall(text))
    if _DURATION.sub("", text) or seconds < _UNITS_S["ms"]:
        raise ValueError(f'Invalid MUSTER_TIMEOUT "{text}": write it like 500ms, 5s or 1m30s')
    return min(seconds, _UNITS_S["h"])


def parse_address(text: str) -> Address:
    if "/" in text or "@" in text or _TOKEN.search(text):
        # It may hold a secret, so it is not quoted.
        raise ValueError("Invalid address: write HOST or HOST:PORT, not a URL or token")
    # "::1:8001" is valid IPv6, but whoever writes it means a port.
    before, _, last = text.rpartition(":")
    if _is_ipv6(text) and not (len(last) > 3 and last.isdigit() and _is_ipv6(before)):
        return Address(text, DEFAULT_PORT)
    match = _ADDRESS.fullmatch(text)
    if match and not text.isdigit() and (match[2] or _is_ipv6(match[1])):
        port = int(match[3] or DEFAULT_PORT)
        if 0 < port < 65_536:
            return Address(match[1] or match[2], port)
    raise ValueError(f'Invalid address "{text}": write HOST, HOST:PORT or [IPV6]:PORT')


def _is_ipv6(host: str) -> bool:
    try:
        ipaddress.IPv6Address(host.partition("%")[0])
    except ValueError:
        return False
    return True


def _read_login(name: str) -> tuple[str, str]:
    directory = os.environ.get("XDG_CONFIG_HOME") or os.environ.get("APPDATA") or "~/.config"
    path = os.path.join(os.path.expanduser(directory), "muster.contexts.json")
    try:
        with open(path, encoding="utf-8") as file:
            login = json.load(file)["contexts"][name]
        return ",".join(login["addresses"]), login["token"]
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise ValueError(f'There is no login "{name}" in {path}: run `muster login`') from error
