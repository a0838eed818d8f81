"""Erlang nodes on loopback, with an epmd of their own and a way to evaluate expressions in them.

Expressions travel over an inherited socket pair, which takes milliseconds where rabbitmqctl would
start a second virtual machine. A node halts when that socket closes, so it cannot outlive Python.
"""

import itertools
import os
import secrets
import socket
import struct
import threading
from pathlib import Path

from support import cleanup
from support.process import OwnedProcess, start_server

TIMEOUT_S = 120

# Each request has a process of its own, so one that hangs does not hold up the next.
_SERVE = """spawn(fun() ->
  Port = open_port({fd, FD, FD}, [{packet, 4}, binary, eof]),
  Evaluate = fun(Text) ->
    try
      {ok, Tokens, _} = erl_scan:string(binary_to_list(Text)),
      {ok, Expressions} = erl_parse:parse_exprs(Tokens),
      {value, Value, _} = erl_eval:exprs(Expressions, []),
      [1, io_lib:format("~0p", [Value])]
    catch Class:Reason -> [0, io_lib:format("~0p", [{Class, Reason}])]
    end
  end,
  Serve = fun Again() ->
    receive
      {Port, {data, <<Id:4/binary, Request/binary>>}} ->
        spawn(fun() -> port_command(Port, [Id | Evaluate(Request)]) end),
        Again();
      {Port, eof} -> halt()
    end
  end,
  Serve()
end)."""
# Also for the short-lived node by which RabbitMQ would start an epmd that nobody ends.
_EVERY_NODE = (
    "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1} "
    "+sbwt none +sbwtdcpu none +sbwtdio none"
)


def binary(text):
    """Text as an Erlang binary."""
    return "<<" + ",".join(map(str, text.encode())) + ">>"


class Network:
    """What the nodes of one cluster share: the runtime in `root`, an epmd and a cookie."""

    def __init__(self, root):
        (self.bin,) = root.glob("erts-*/bin")
        port = cleanup.free_port()
        home = Path(cleanup.temporary_directory("outrider-erlang-"))
        (home / ".erlang.cookie").write_text(secrets.token_hex(20))
        (home / ".erlang.cookie").chmod(0o400)
        self.environment = {
            "PATH": os.environ["PATH"],
            "LC_ALL": "C.UTF-8",
            "HOME": str(home),
            "ROOTDIR": str(root),
            "ERL_ROOTDIR": str(root),
            "BINDIR": str(self.bin),
            "EMU": "beam",
            "PROGNAME": "erl",
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "ERL_EPMD_PORT": str(port),
            "ERL_AFLAGS": _EVERY_NODE,
            "ERL_CRASH_DUMP_SECONDS": "0",
        }
        self._epmd = start_server([self.bin / "epmd"], env=self.environment)
        cleanup.at_exit(self.close)
        cleanup.wait_until(lambda: _listens(port), TIMEOUT_S, "epmd to listen")

    def close(self):
        self._epmd.kill()
        self._epmd.wait(20)


def _listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class ErlangNode(OwnedProcess):
    """One virtual machine at a time. eval may be called from any thread."""

    def __init__(self, network, directory):
        self.directory = Path(directory)
        self.log_path = self.directory / "server.log"
        self._network = network
        self._control = None
        self._lock = threading.Lock()
        self._ids = itertools.count()

    @property
    def pid(self):
        return self._process.pid

    def eval(self, expressions):
        """The value of Erlang expressions (without the full stop), as Erlang prints it."""
        with self._lock:
            request_id = struct.pack(">I", next(self._ids))
            request = request_id + expressions.encode() + b"."
            self._control.sendall(struct.pack(">I", len(request)) + request)
            answer = b""
            while answer[:4] != request_id:  # An earlier call may have given up waiting.
                answer = self._receive(*struct.unpack(">I", self._receive(4)))
        text = answer[5:].decode("latin-1")
        if not answer[4]:
            raise RuntimeError(f"{expressions} failed: {text}")
        return text

    def _receive(self, size):
        data = b""
        while len(data) < size:
            if not (more := self._control.recv(size - len(data))):
                raise ConnectionError("the node ended")
            data += more
        return data

    def _launch(self, arguments, environment):
        if self._control:
            self._control.close()
        self._control, theirs = socket.socketpair()
        self._control.settimeout(TIMEOUT_S)
        serve = _SERVE.replace("FD", str(theirs.fileno()))
        with theirs:
            self._process = start_server(
                [self._network.bin / "erlexec", "-noinput", "-eval", serve, *arguments],
                self.log_path,
                env={**self._network.environment, **environment},
                pass_fds=[theirs.fileno()],
                cwd=self.directory,
            )
