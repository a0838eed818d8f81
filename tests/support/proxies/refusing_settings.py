"""A forwarder behind which PostgreSQL refuses some session settings, as it does on Windows."""

import re

from support.proxies.tcp_proxy import TcpProxy


class RefusingSettings(TcpProxy):
    """Spoils each value of these settings, so that the server itself answers with 22023.

    A value keeps its length, and so does its message. The DSN must turn TLS off.
    """

    def __init__(self, target_port, names):
        self._values = re.compile(rb"(\b(?:%b)(?:', | = )')([^']+)" % "|".join(names).encode())
        self.refusals = 0
        super().__init__(target_port)

    def _pass(self, link, data, from_server):
        if not from_server:
            data, count = self._values.subn(lambda found: found[1] + b"?" * len(found[2]), data)
            self.refusals += count
        return super()._pass(link, data, from_server)
