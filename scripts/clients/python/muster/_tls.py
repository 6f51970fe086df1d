"""TLS to a secured cluster, verified against the CA whose key the token pins."""

from __future__ import annotations

import hashlib
import re
import socket
import ssl
import sys
from typing import Any, Callable

from ._config import Token
from ._errors import ClusterError

_PARTIAL_CHAIN = 0x80000  # ssl.VERIFY_X509_PARTIAL_CHAIN, which has no name before Python 3.10
_SEQUENCE = 0x30
# RFC 5280, 4.1: version, serialNumber, signature, issuer, validity, subject.
_TAGS_BEFORE_KEY = (0xA0, 0x02, _SEQUENCE, _SEQUENCE, _SEQUENCE, _SEQUENCE)


class Credentials:
    """A token, and the means to check that a server may be shown it."""

    def __init__(self, token: Token, authority: str) -> None:
        if not authority and sys.version_info < (3, 10):
            raise ValueError("Before Python 3.10, pass authority=FILE from `muster ca --export`")
        self.token = token
        self._context = _tls_context(cafile=authority) if authority else None

    def connect(self, dial: Callable[[], socket.socket]) -> ssl.SSLSocket:
        try:
            context = self._context or _tls_context(cadata=self._fetch_authority(dial))
            secured = context.wrap_socket(dial())
        except ssl.SSLCertVerificationError as error:
            raise ClusterError("WRONG_AUTHORITY", error.verify_message) from error
        except ssl.SSLError as error:
            if "ALERT_HANDSHAKE_FAILURE" in str(error):
                raise ClusterError("NOT_SECURED", "it is not secured: omit the token") from error
            raise
        self._context = context
        certificate: Any = secured.getpeercert()
        uris = [name for kind, name in certificate.get("subjectAltName", ()) if kind == "URI"]
        member = re.match("muster://[^/]+/(voter|node)/", uris[0]) if len(uris) == 1 else None
        if member is None:
            secured.close()
            raise ClusterError("IDENTITY_MISMATCH", "its certificate names no member")
        if self.token.is_admin and member[1] != "voter":
            secured.close()
            raise ClusterError("FORBIDDEN", "an admin token is sent to voters only")
        return secured

    def _fetch_authority(self, dial: Callable[[], socket.socket]) -> bytes:
        """Finds the pinned certificate in the server's chain, on a connection that sends nothing.

        The ssl module has no verification callback, so a second handshake does the verifying.
        """
        probe: Any
        with _tls_context().wrap_socket(dial()) as probe:
            if hasattr(probe, "get_unverified_chain"):
                chain = probe.get_unverified_chain()
            else:  # The same method, before it became public in Python 3.13.
                shown = probe._sslobj.get_unverified_chain()
                chain = [ssl.PEM_cert_to_DER_cert(each.public_bytes()) for each in shown]
        for certificate in chain[1:]:
            if hashlib.sha256(public_key_of(certificate)).hexdigest() == self.token.pin:
                return bytes(certificate)
        raise ClusterError("WRONG_AUTHORITY", "its certificate is not from the token's CA")


def _tls_context(**trusted: Any) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False  # Certificates name members, not hosts.
    if trusted:
        context.load_verify_locations(**trusted)
        context.verify_flags |= _PARTIAL_CHAIN  # After a rotation the pinned CA is cross-signed.
    else:
        context.verify_mode = ssl.CERT_NONE
    return context


def public_key_of(certificate: bytes) -> bytes:
    """Returns the SubjectPublicKeyInfo of a DER certificate."""
    signed, _ = _der_element(certificate, _SEQUENCE)
    fields, _ = _der_element(signed, _SEQUENCE)
    for tag in _TAGS_BEFORE_KEY:
        _, fields = _der_element(fields, tag)
    _, rest = _der_element(fields, _SEQUENCE)
    return fields[: len(fields) - len(rest)]


def _der_element(data: bytes, tag: int) -> tuple[bytes, bytes]:
    """Returns the content of the first element, and what follows it."""
    # OpenSSL accepts indefinite lengths (0x80), and could then find another key than we do.
    if len(data) < 2 or data[0] != tag or data[1] == 0x80:
        raise ValueError("its certificate is malformed")
    start, length = 2, data[1]
    if length > 0x80:
        start += length - 0x80
        length = int.from_bytes(data[2:start], "big")
    if start + length > len(data):
        raise ValueError("its certificate is truncated")
    return data[start : start + length], data[start + length :]
