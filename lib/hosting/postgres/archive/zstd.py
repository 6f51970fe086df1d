"""Zstandard compression, through the library that PostgreSQL's own package depends on.

Python has no module for it before 3.14, and gzip would take several times the CPU on each copy.
"""

from __future__ import annotations

import ctypes
from ctypes import c_size_t

LIBRARY = "libzstd.so.1"
LEVEL = 1


def compress(data: bytes) -> bytes:
    capacity = _call("ZSTD_compressBound", c_size_t(len(data)))
    output = ctypes.create_string_buffer(capacity)
    size = _call("ZSTD_compress", output, c_size_t(capacity), data, c_size_t(len(data)), LEVEL)
    return ctypes.string_at(output, size)


def decompress(data: bytes, size: int) -> bytes:
    """Raises `OSError` unless the result has exactly `size` bytes."""
    output = ctypes.create_string_buffer(size)
    if _call("ZSTD_decompress", output, c_size_t(size), data, c_size_t(len(data))) != size:
        raise OSError("zstd has failed: the data is too short")
    return output.raw


def _call(name: str, *arguments: object) -> int:
    """Calls a function whose result is a size or an error code."""
    library = ctypes.CDLL(LIBRARY)
    function = library[name]
    function.restype = c_size_t
    result = c_size_t(function(*arguments))
    if library.ZSTD_isError(result):
        library.ZSTD_getErrorName.restype = ctypes.c_char_p
        raise OSError(f"zstd has failed: {library.ZSTD_getErrorName(result).decode()}")
    return result.value
