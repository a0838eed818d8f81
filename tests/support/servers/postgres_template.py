"""New clusters as copies of one that initdb made, each with a system identifier of its own.

The relay keys checkpoints and transactional ids by that identifier, so plain copies would pass for
one server. It is the first field of pg_control and part of the header of each WAL segment.
"""

import os
import struct
from pathlib import Path

_IDENTIFIER = struct.Struct("=Q")
_CHECKSUM = struct.Struct("=I")
_IDENTIFIER_IN_SEGMENT = 24  # XLogLongPageHeaderData.xlp_sysid


def renew_system_identifier(data_dir):
    """For a cluster that is not running."""
    path = Path(data_dir, "global", "pg_control")
    control = bytearray(path.read_bytes())
    # Where the checksum lies differs between versions: it follows the bytes that it covers.
    end = next(
        size
        for size, checksum in enumerate(_crc32c_of_prefixes(control))
        if size > _IDENTIFIER.size and _CHECKSUM.unpack_from(control, size) == (checksum,)
    )
    # As in the server's own, the upper half is the time of initdb.
    identifier = _IDENTIFIER.unpack_from(control)[0] ^ int.from_bytes(os.urandom(4), "big")
    _IDENTIFIER.pack_into(control, 0, identifier)
    *_, checksum = _crc32c_of_prefixes(control[:end])
    _CHECKSUM.pack_into(control, end, checksum)
    path.write_bytes(control)

    for segment in Path(data_dir, "pg_wal").glob("0*"):
        with open(segment, "r+b") as file:
            file.seek(_IDENTIFIER_IN_SEGMENT)
            file.write(_IDENTIFIER.pack(identifier))


def _crc32c_of_prefixes(data):
    """The checksum of no byte, of the first one, of the first two, and so on."""
    state = 0xFFFFFFFF
    yield 0
    for byte in data:
        state ^= byte
        for _ in range(8):
            state = (state >> 1) ^ (0x82F63B78 if state & 1 else 0)
        yield state ^ 0xFFFFFFFF
