"""AlterUserScramCredentials (KIP-554) by hand: milliseconds, where Kafka's tool starts a JVM.

librdkafka 2.0 has no such call. Version 0 of the request, as Kafka's message definitions have it.
"""

import hashlib
import os
import socket
import struct

_API, _VERSION, _ITERATIONS = 51, 0, 4096
_MECHANISMS = ((1, "sha256"), (2, "sha512"))
_TIMEOUT_S = 20


def set_password(address, user, password):
    """Set it for SCRAM-SHA-256 and SCRAM-SHA-512; RuntimeError when the broker refuses."""
    header = struct.pack(">hhih", _API, _VERSION, 1, -1) + b"\0"
    with socket.create_connection(address, timeout=_TIMEOUT_S) as broker, \
            broker.makefile("rb") as answer:
        # A user may stand in a request once.
        for number, digest in _MECHANISMS:
            body = b"\x01\x02" + _upsert(user, password, number, digest) + b"\0"
            broker.sendall(struct.pack(">i", len(header + body)) + header + body)
            (size,) = struct.unpack(">i", answer.read(4))
            _check(answer.read(size))


def _upsert(user, password, number, digest):
    salt = os.urandom(16)
    salted = hashlib.pbkdf2_hmac(digest, password.encode(), salt, _ITERATIONS)
    return (_compact(user.encode()) + struct.pack(">bi", number, _ITERATIONS) + _compact(salt)
            + _compact(salted) + b"\0")


def _compact(data):
    """With its length and one before it, which has to fit into seven bits."""
    assert len(data) < 127
    return bytes([len(data) + 1]) + data


def _check(answer):
    # Correlation id, tags, throttle time, then one result for each user and mechanism.
    at = 4 + 1 + 4
    count, at = answer[at] - 1, at + 1
    for _ in range(count):
        at += answer[at]  # The name, with the byte of its length.
        (code,) = struct.unpack_from(">h", answer, at)
        if code != 0:
            raise RuntimeError(f"the broker refused the password: error {code}, {answer[at:]!r}")
        at += 2 + max(1, answer[at + 2]) + 1
