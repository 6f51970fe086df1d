"""Translates the image's locales, which come from its C library.

A host may lack such a locale, or sort differently with it, which would corrupt a standby's indexes.
ICU has every language on every host.
"""

from __future__ import annotations

import re
from typing import Any


def options(cursor: Any, encoding: str, locale: str) -> str:
    """The options of CREATE DATABASE for a name like `en_US.utf8`. They need TEMPLATE template0.

    A name with hyphens, like `en-US`, is ICU's already.
    """
    language = re.split(r"[.@]", locale)[0]
    cursor.execute("SELECT pg_encoding_to_char(pg_char_to_encoding(%s))", [encoding])
    (known,) = cursor.fetchone()
    is_by_code_point = language in ("C", "POSIX")
    if locale in ("C", "POSIX") or known == "SQL_ASCII" or (is_by_code_point and known != "UTF8"):
        sorting = "LOCALE_PROVIDER libc LOCALE 'C'"
    elif is_by_code_point:
        # That is the order of template0.
        sorting = ""
    else:
        characters = "C.UTF-8" if known == "UTF8" else "C"
        sorting = f"LOCALE_PROVIDER icu ICU_LOCALE %(tag)s LC_COLLATE 'C' LC_CTYPE '{characters}'"
    # Like glibc, this ignores spaces, punctuation and symbols at first.
    tag = (
        f"{language.replace('_', '-')}-u-ka-shifted-kv-symbol" if "-" not in language else language
    )
    values = {"encoding": encoding, "tag": tag}
    return str(cursor.mogrify(f"ENCODING %(encoding)s {sorting}", values).decode())
