"""Kafka's wire format, driven by the message definitions in the test broker's own client jar.

A message is a dict with the field names of those definitions ("TopicData", "ErrorCode"). Fields
left out get their defaults, and fields that a version lacks are ignored, so one dict serves every
version.
"""

import functools
import io
import json
import re
import socket
import struct
import zipfile
from pathlib import Path

from support.servers.kafka_broker import fetch_libs

_FIXED = {
    "bool": struct.Struct(">?"),
    "int8": struct.Struct(">b"),
    "int16": struct.Struct(">h"),
    "uint16": struct.Struct(">H"),
    "int32": struct.Struct(">i"),
    "int64": struct.Struct(">q"),
    "float64": struct.Struct(">d"),
    "uuid": struct.Struct("16s"),
}
_BLOBS = ("string", "bytes", "records")


@functools.cache
def _definitions():
    found = {}
    with zipfile.ZipFile(next(Path(fetch_libs()).glob("kafka-clients-*.jar"))) as jar:
        for name in jar.namelist():
            if name.startswith("common/message/") and name.endswith(".json"):
                definition = json.loads(re.sub(r"(?m)^\s*//.*$", "", jar.read(name).decode()))
                found[definition["name"]] = definition
    return found


@functools.cache
def api_names():
    """{API key: name}, such as {0: "Produce"}."""
    return {
        definition["apiKey"]: name.removesuffix("Request")
        for name, definition in _definitions().items()
        if definition["type"] == "request"
    }


def _within(versions, version):
    if versions in (None, "none"):
        return False
    if versions.endswith("+"):
        return version >= int(versions[:-1])
    first, _, last = versions.partition("-")
    return int(first) <= version <= int(last or first)


def _read_varint(source):
    value = shift = 0
    while (byte := source.read(1)[0]) & 0x80:
        value |= (byte & 0x7F) << shift
        shift += 7
    return value | byte << shift


def _varint(value):
    out = bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes([*out, value])


class _Struct:
    """The fields that a structure has in one version."""

    def __init__(self, fields, message, version):
        self.flexible = _within(message["flexibleVersions"], version)
        self._plain, self._tagged = [], {}
        for field in fields:
            if _within(field.get("taggedVersions"), version):
                self._tagged[int(field["tag"])] = _Field(field, message, version)
            elif _within(field.get("versions"), version):
                self._plain.append(_Field(field, message, version))

    def read(self, source):
        values = {field.name: field.read(source) for field in self._plain}
        for _ in range(_read_varint(source) if self.flexible else 0):
            field = self._tagged.get(_read_varint(source))
            data = source.read(_read_varint(source))
            if field:
                values[field.name] = field.read(io.BytesIO(data))
        return values

    def write(self, values):
        parts = [field.write(values.get(field.name, field.default)) for field in self._plain]
        if self.flexible:
            present = [item for item in sorted(self._tagged.items()) if item[1].name in values]
            parts.append(_varint(len(present)))
            for tag, field in present:
                data = field.write(values[field.name])
                parts += [_varint(tag), _varint(len(data)), data]
        return b"".join(parts)


class _Field:
    def __init__(self, field, message, version):
        self.name = field["name"]
        self._array = field["type"].startswith("[]")
        self._type = field["type"].removeprefix("[]")
        self._compact = _within(field.get("flexibleVersions", message["flexibleVersions"]), version)
        self._struct = None
        if self._type not in _FIXED and self._type not in _BLOBS:
            common = {one["name"]: one for one in message.get("commonStructs", ())}
            self._struct = _Struct(common.get(self._type, field)["fields"], message, version)
        self.default = self._default(str(field.get("default", "")).lower())

    def read(self, source):
        if not self._array:
            return self._read_one(source)
        count = self._read_length(source, 4)
        return None if count < 0 else [self._read_one(source) for _ in range(count)]

    def write(self, value):
        if not self._array:
            return self._write_one(value)
        return self._length(value, 4) + b"".join(map(self._write_one, value or ()))

    def _default(self, text):
        if text == "null":
            return None
        if self._array or self._struct:
            return {}
        empty = {"string": "", "bytes": b"", "records": b"", "uuid": b"", "bool": text == "true"}
        return empty[self._type] if self._type in empty else int(text or "0", 0)

    def _read_one(self, source):
        if self._struct:
            return self._struct.read(source)
        if fixed := _FIXED.get(self._type):
            return fixed.unpack(source.read(fixed.size))[0]
        size = self._read_length(source, 2 if self._type == "string" else 4)
        if size < 0:
            return None
        data = source.read(size)
        return data.decode(errors="surrogateescape") if self._type == "string" else data

    def _write_one(self, value):
        if self._struct:
            return self._struct.write(value)
        if fixed := _FIXED.get(self._type):
            return fixed.pack(value)
        data = value.encode(errors="surrogateescape") if isinstance(value, str) else value
        return self._length(data, 2 if self._type == "string" else 4) + (data or b"")

    def _read_length(self, source, width):
        if self._compact:
            return _read_varint(source) - 1
        return int.from_bytes(source.read(width), "big", signed=True)

    def _length(self, value, width):
        size = -1 if value is None else len(value)
        return _varint(size + 1) if self._compact else size.to_bytes(width, "big", signed=True)


@functools.cache
def _layout(name, version):
    message = _definitions()[name]
    return _Struct(message["fields"], message, version)


def _layouts(api, version, direction):
    body = _layout(api + direction, version)
    if direction == "Request":
        return _layout("RequestHeader", 1 + body.flexible), body
    return _layout("ResponseHeader", int(body.flexible and api != "ApiVersions")), body


def decode(api, version, direction, frame):
    """(header, body) of a frame; direction is "Request" or "Response"."""
    source = io.BytesIO(frame)
    return tuple(layout.read(source) for layout in _layouts(api, version, direction))


def encode(api, version, direction, correlation_id, body, client_id="tests"):
    """A frame without its length prefix."""
    header_layout, body_layout = _layouts(api, version, direction)
    header = {
        "RequestApiKey": _definitions()[api + direction]["apiKey"],
        "RequestApiVersion": version,
        "CorrelationId": correlation_id,
        "ClientId": client_id,
    }
    return header_layout.write(header) + body_layout.write(body)


def send_frame(connection, frame):
    connection.sendall(len(frame).to_bytes(4, "big") + frame)


def receive_frame(connection):
    """The next frame; ConnectionError once the peer has closed."""
    return _receive(connection, int.from_bytes(_receive(connection, 4), "big"))


def _receive(connection, size):
    data = bytearray()
    while len(data) < size:
        if not (more := connection.recv(min(size - len(data), 1 << 20))):
            raise ConnectionError("the peer closed the connection")
        data += more
    return bytes(data)


def call(port, api, version, timeout_s=15, **body):
    """Send one request to the broker on a loopback port and return the body of its response."""
    with socket.create_connection(("127.0.0.1", port), timeout_s) as connection:
        send_frame(connection, encode(api, version, "Request", 1, body))
        return decode(api, version, "Response", receive_frame(connection))[1]
