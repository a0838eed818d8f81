"""nginx on loopback, as the reverse proxy in front of a receiver or of relays."""

import os
import shutil
import socket
from pathlib import Path

from support import cleanup
from support.downloads.fetch import fetched, run
from support.process import OwnedProcess, start_server

_CONFIG = """
daemon off;
master_process off;
pid nginx.pid;
events {{}}
http {{
  access_log off;
  client_body_temp_path body;
  proxy_temp_path proxy;
  fastcgi_temp_path fastcgi;
  uwsgi_temp_path uwsgi;
  scgi_temp_path scgi;
  {site}
}}
"""
_SITE = """
  server {{
    listen 127.0.0.1:{port} {listen};
    proxy_read_timeout 1s;
    {rules}
    location / {{ proxy_pass {upstream}; }}
  }}
"""


def fetch():
    """The path of the program. Its package is only unpacked, since installing starts a server."""
    installed = shutil.which("nginx", path=f"{os.defpath}:/usr/sbin")
    return installed or str(fetched("nginx", "1", _unpack) / "usr/sbin/nginx")


def _unpack(folder):
    run("apt-get", "-q", "download", "nginx", cwd=folder)
    run("dpkg-deb", "-x", *folder.glob("*.deb"), folder)


class Nginx(OwnedProcess):
    """One process. It gives status 504 for an upstream that is silent for a second."""

    def __init__(self, upstream):
        self._upstream = upstream
        self._folder = Path(cleanup.temporary_directory("outrider-nginx-"))
        self.log_path = self._folder / "log"
        self.port = cleanup.free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.restart()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.kill()

    def restart(self, rules="", certificate=None):
        """`rules` join the server block. With (certificate, key) the port speaks only TLS."""
        if certificate:
            rules += "ssl_certificate {}; ssl_certificate_key {};".format(*certificate)
        listen = "ssl" if certificate else ""
        self.serve(
            _SITE.format(port=self.port, listen=listen, rules=rules, upstream=self._upstream)
        )

    def serve(self, site):
        """`site` is the whole of the http block, and has to listen on `port`."""
        self.kill()
        (self._folder / "nginx.conf").write_text(_CONFIG.format(site=site))
        command = [fetch(), "-p", self._folder, "-c", "nginx.conf", "-e", "stderr"]
        self._process = start_server(command, self.log_path)
        cleanup.wait_until(self._listens, 60, "nginx")

    def _listens(self):
        assert self.running(), self.log_text()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0
