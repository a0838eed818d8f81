"""A real RabbitMQ on loopback, as one node or a cluster of three, read through pika.

Data and ports survive stop, kill and start; everything is removed at exit. A node is also a
destination of a Rig: section, declare, take and delete.
"""

import contextlib
import dataclasses
import re
import shutil
import uuid

import pika

from support import cleanup
from support.cleanup import wait_until
from support.downloads.rabbitmq_package import fetch, fetch_4
from support.servers.certificates import Authority
from support.servers.erlang import TIMEOUT_S, ErlangNode, Network, binary

_ACTOR = binary("test")
_DISK_FREE_LIMIT = 1_000_000
# (raises the alarm, clears it): the broker's own monitors find the limit exceeded.
_ALARMS = {
    "memory": [
        f"vm_memory_monitor:set_vm_memory_high_watermark({limit})"
        for limit in ("{absolute, 1000}", "0.4")
    ],
    "disk": [
        f"rabbit_disk_monitor:set_disk_free_limit({limit})" for limit in (2**58, _DISK_FREE_LIMIT)
    ],
}
# As RabbitMQ's start script has it, and for a node that shares its cores with many others.
_PRODUCTION = "+MBas ageffcbf +MHas ageffcbf +MBlmbcs 512 +MHlmbcs 512 +MMmcs 30 +zdbbl 128000"
_FRUGAL = "+S 1:1 +SDcpu 1:1 +SDio 2"


@dataclasses.dataclass(slots=True)
class Message:
    """One message as a consumer gets it."""

    exchange: str
    routing_key: str
    properties: pika.BasicProperties
    value: bytes

    @property
    def message_id(self):
        return self.properties.message_id

    @property
    def headers(self):
        return self.properties.headers or {}

    def header(self, name):
        """Value of a text header as bytes, or None."""
        value = self.headers.get(name)
        return value.encode() if isinstance(value, str) else value


class RabbitNode(ErlangNode):
    """Owns one broker process, its data and its ports.

    `settings` are Erlang terms of the application rabbit. With `tls` there is a second listener,
    whose certificate is for the name localhost. `measured`: speed is measured against it.
    A node with `plugins` is always RabbitMQ 4.
    """

    host = "127.0.0.1"
    user = password = "guest"

    def __init__(
        self,
        *,
        tls=False,
        measured=False,
        settings=None,
        plugins=(),
        start=True,
        name="rabbit",
        network=None,
    ):
        erlang, self._home = fetch_4() if plugins else fetch()
        self._own_network = None if network else Network(erlang)
        super().__init__(network or self._own_network, cleanup.server_directory("outrider-rabbit-"))
        (core,) = self._home.glob("plugins/rabbit-*")
        self.version = core.name.removeprefix("rabbit-")
        self.name = f"{name}@localhost"
        self.port = cleanup.free_port()
        self.address = f"{self.host}:{self.port}"
        self._distribution_port = cleanup.free_port()
        self._flags = (_PRODUCTION if measured else _FRUGAL).split()
        self._cancel_cleanup = cleanup.at_exit(self.kill)
        terms = {
            "tcp_listeners": f'[{{"{self.host}", {self.port}}}]',
            "disk_free_limit": _DISK_FREE_LIMIT,
            "cluster_name": binary("test"),
            **(self._tls_settings() if tls else {}),
            **(settings or {}),
        }
        listed = ",\n".join(f"{{{key}, {term}}}" for key, term in terms.items())
        (self.directory / "rabbitmq.config").write_text(f"[{{rabbit, [{listed}]}}].\n")
        (self.directory / "enabled_plugins").write_text(f"[{', '.join(plugins)}].\n")
        if start:
            self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    # Life of the server -----------------------------------------------------------------------

    def start(self, wait=True):
        if not self.running():
            arguments = [*self._flags, "+W", "w", "-boot", "start_sasl", "-s", "rabbit", "boot"]
            arguments += ["-syslog", "logger", "[]", "-syslog", "syslog_error_logger", "false"]
            arguments += ["-kernel", "prevent_overlapping_partitions", "false"]
            self._launch(arguments, self._environment())
        if wait:
            wait_until(self.ready, 2 * TIMEOUT_S, f"{self.name} to start", 0.2)
        return self

    def ready(self):
        """Whether a node that was started has finished booting."""
        try:
            return self.eval("rabbit_boot_state:get()") == "ready"
        except ConnectionError:
            raise RuntimeError(f"{self.name} ended:\n{self.log_text()[-3000:]}") from None

    def stop(self):
        if self.running():
            self._process.terminate()
            self._process.wait(TIMEOUT_S)

    def close(self):
        self.kill()
        self._cancel_cleanup()
        if self._own_network:
            self._own_network.close()
        shutil.rmtree(self.directory, ignore_errors=True)

    # Administration ---------------------------------------------------------------------------

    @contextlib.contextmanager
    def alarm(self, resource="memory"):
        """Publishers of the whole cluster are blocked meanwhile; also "disk"."""
        raises, clears = _ALARMS[resource]

        def raised():
            return f"{resource},{self.name}" in self.eval("rabbit_alarm:get_alarms()")

        self.eval(raises)
        try:
            wait_until(raised, TIMEOUT_S, f"the {resource} alarm", 0.01)
            yield
        finally:
            if self.running():
                self.eval(clears)
                wait_until(lambda: not raised(), TIMEOUT_S, f"the {resource} alarm to end", 0.01)

    def blocked_connections(self):
        """How many connections have published during an alarm and are no longer read."""
        states = self.eval(
            "[catch rabbit_reader:info(P, [state]) || P <- rabbit_networking:local_connections()]"
        )
        return states.count("{state,blocked}")

    def users_connected(self):
        """The user of each open connection."""
        users = self.eval(
            "[catch rabbit_reader:info(P, [user]) || P <- rabbit_networking:local_connections()]"
        )
        return re.findall(r'{user,<<"(.*?)">>}', users)

    def listen_for_certificates(self, protocol):
        """The port of one more TLS listener, which requires a client certificate.

        `protocol` is tlsv1.2 or tlsv1.3.
        """
        port = cleanup.free_port()
        self.eval(
            "Usual = proplists:delete(fail_if_no_peer_cert, rabbit_networking:ensure_ssl()),"
            f" Own = [{{fail_if_no_peer_cert, true}}, {{versions, ['{protocol}']}}],"
            f' ok = rabbit_networking:start_ssl_listener({{"{self.host}", {port}}},'
            " Own ++ proplists:delete(versions, Usual), 1, 1)"
        )
        return port

    def close_connections(self):
        self.eval('rabbit_networking:close_all_connections("closed by a test")')

    def add_vhost(self, name):
        self.eval(f"ok = rabbit_vhost:add({binary(name)}, {_ACTOR})")
        self.add_user(self.user, self.password, name)

    def add_user(self, name, password, vhost="/", configure=".*", write=".*", read=".*"):
        """Of a user who exists, this sets the password and the permissions."""
        login = f"{binary(name)}, {binary(password)}, {_ACTOR}"
        rights = ", ".join(map(binary, (name, vhost, configure, write, read)))
        self.eval(
            f"Users = rabbit_auth_backend_internal, catch Users:add_user({login}),"
            f" ok = Users:change_password({login}), ok = Users:set_permissions({rights}, {_ACTOR})"
        )

    def set_policy(self, queue, definition):
        """Give one queue a policy, such as {"max-length": 5}; None removes it."""
        which = f"{binary('/')}, {binary(queue)}"
        if definition is None:
            self.eval(f"ok = rabbit_policy:delete({which}, {_ACTOR})")
            return
        terms = ", ".join(
            f"{{{binary(key)}, {binary(value) if isinstance(value, str) else value}}}"
            for key, value in definition.items()
        )
        pattern = binary(f"^{re.escape(queue)}$")
        kind = binary("queues")
        self.eval(f"ok = rabbit_policy:set({which}, {pattern}, [{terms}], 0, {kind}, {_ACTOR})")

    def length_limit(self, queue):
        """The max-length that a quorum queue applies, which may lag behind its policy; or None."""
        answer = self.eval(
            f"{{ok, Q}} = rabbit_amqqueue:lookup(rabbit_misc:r({binary('/')}, queue,"
            f" {binary(queue)})), {{ok, {{_, #{{config := #{{max_length := Limit}}}}}}, _}} ="
            " ra:leader_query(amqqueue:get_pid(Q), fun rabbit_fifo:overview/1, 60000), Limit"
        )
        return int(answer) if answer.isdigit() else None

    def members(self, queue):
        """(name of the leader's node, of all nodes) of a quorum queue; None during an election."""
        answer = self.eval(
            f"{{ok, Q}} = rabbit_amqqueue:lookup(rabbit_misc:r({binary('/')}, queue,"
            f" {binary(queue)})), ra:members({{element(1, amqqueue:get_pid(Q)), node()}}, 2000)"
        )
        if not answer.startswith("{ok,"):
            return None
        *members, leader = re.findall(r"\w+@localhost", answer)
        return leader, members

    # As a client ------------------------------------------------------------------------------

    @contextlib.contextmanager
    def channel(self, vhost="/"):
        """A pika channel on a connection of its own."""
        parameters = pika.ConnectionParameters(
            self.host,
            self.port,
            vhost,
            heartbeat=0,
            socket_timeout=TIMEOUT_S,
            stack_timeout=TIMEOUT_S,
        )
        with pika.BlockingConnection(parameters) as connection:
            yield connection.channel()

    def section(self, _topic):
        """The sink of a pipeline; by default it publishes to the exchange named as the topic."""
        return {"rabbitmq": {"hosts": self.address}}

    def declare(
        self, name, queue_type="quorum", arguments=None, exchange_type="topic", binding="#"
    ):
        """A durable exchange and a queue of that name, bound unless `binding` is None."""
        with self.channel() as channel:
            channel.exchange_declare(name, exchange_type, durable=True)
            channel.queue_declare(
                name, durable=True, arguments={"x-queue-type": queue_type, **(arguments or {})}
            )
            if binding is not None:
                channel.queue_bind(name, name, binding)

    def delete(self, name):
        with self.channel() as channel:
            channel.exchange_delete(name)
            channel.queue_delete(name)

    def depth(self, queue):
        with self.channel() as channel:
            return channel.queue_declare(queue, passive=True).method.message_count

    def take(self, queue):
        """Remove and return the messages that are there now, one round trip each."""
        messages = []
        with self.channel() as channel:
            while (got := channel.basic_get(queue, auto_ack=True))[0]:
                messages.append(_message(*got))
        return messages

    def read(self, queue, count, timeout_s=90):
        """Take messages until there are at least so many."""
        messages = []

        def enough():
            messages.extend(self.take(queue))
            return len(messages) >= count

        wait_until(enough, timeout_s, f"{count} messages in {queue}", 0.1)
        return messages

    def stream(self, queue):
        """Yield all messages of a long queue that nobody writes to any more."""
        end = uuid.uuid4().bytes
        with self.channel() as channel:
            channel.confirm_delivery()
            channel.basic_publish("", queue, end, mandatory=True)
            for got in channel.consume(queue, auto_ack=True, inactivity_timeout=TIMEOUT_S):
                if got[0] is None:
                    raise TimeoutError(f"{queue} gave nothing for {TIMEOUT_S} s")
                if got[2] == end:
                    return
                yield _message(*got)

    # Inside -----------------------------------------------------------------------------------

    def _tls_settings(self):
        self.tls_port = cleanup.free_port()
        self.authority = Authority()
        certificate, key = self.authority.issue("rabbit", "localhost")
        return {
            "ssl_listeners": f'[{{"{self.host}", {self.tls_port}}}]',
            "ssl_options": f'[{{cacertfile, "{self.authority.path}"}}, {{keyfile, "{key}"}},'
            f' {{certfile, "{certificate}"}}, {{verify, verify_peer}},'
            " {fail_if_no_peer_cert, false}]",
        }

    def _environment(self):
        """Every path is named, or the node would read those of an installed RabbitMQ."""
        files = {
            "CONFIG_FILE": "rabbitmq.config",
            "CONFIG_FILES": "conf.d",
            "ADVANCED_CONFIG_FILE": "advanced.config",
            "CONF_ENV_FILE": "rabbitmq-env.conf",
            "ENABLED_PLUGINS_FILE": "enabled_plugins",
            "MNESIA_BASE": "data",
            "LOG_BASE": "log",
        }
        return {
            **{f"RABBITMQ_{name}": str(self.directory / file) for name, file in files.items()},
            "ERL_LIBS": str(self._home / "plugins"),
            "RABBITMQ_PLUGINS_DIR": str(self._home / "plugins"),
            "RABBITMQ_HOME": str(self._home),
            "RABBITMQ_NODENAME": self.name,
            "RABBITMQ_DIST_PORT": str(self._distribution_port),
            "RABBITMQ_LOGS": "-",
        }


def _message(method, properties, body):
    return Message(method.exchange, method.routing_key, properties, body)


class RabbitCluster:
    """Three nodes; a quorum queue has a member on each."""

    def __init__(self, **options):
        self._network = Network(fetch()[0])
        first = RabbitNode(name="rabbit1", network=self._network, **options)
        settings = {**options.pop("settings", {}), "cluster_nodes": f"{{['{first.name}'], disc}}"}
        self.nodes = [first] + [
            RabbitNode(name=name, network=self._network, settings=settings, **options)
            for name in ("rabbit2", "rabbit3")
        ]
        self.addresses = ",".join(node.address for node in self.nodes)
        self.version = first.version

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    def alive(self):
        """The nodes that run and have finished booting."""
        return [node for node in self.nodes if node.running() and node.ready()]

    def leader(self, queue):
        """The running node that leads a quorum queue; waits for an election."""

        def elected():
            name, _members = self.alive()[0].members(queue) or (None, None)
            return next((node for node in self.nodes if node.name == name and node.running()), None)

        return wait_until(elected, TIMEOUT_S, f"a leader of {queue}")

    def close(self):
        for node in self.nodes:
            node.close()
        self._network.close()
