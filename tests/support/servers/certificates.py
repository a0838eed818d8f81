"""A certificate authority for one test: keys and certificates made by openssl, thrown away.

An Authority signs server certificates (for 127.0.0.1, or for another name to be wrong) and client
certificates, with a lifetime in seconds where a test waits for the end of one. Everything is PEM.
"""

import os
import subprocess
import time

from support import cleanup

_CA = """\
[ca]
default_ca = it
[it]
database = {directory}/index.txt
serial = {directory}/serial
new_certs_dir = {directory}
certificate = {directory}/ca.pem
private_key = {directory}/ca.key
default_md = sha256
policy = any
email_in_dn = no
copy_extensions = copy
unique_subject = no
[any]
commonName = supplied
"""


def _openssl(*arguments):
    done = subprocess.run(["openssl", *arguments], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"openssl {arguments[0]} failed: {done.stderr}")
    return done.stdout


def _new_key(path):
    _openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", path)
    os.chmod(path, 0o600)


def _utc(seconds):
    return time.strftime("%y%m%d%H%M%SZ", time.gmtime(seconds))


class Authority:
    """Owns a directory with the authority's key and everything it has signed."""

    def __init__(self, name="test authority"):
        self.directory = cleanup.temporary_directory("outrider-ca-")
        self.path = self._file("ca.pem")
        key = self._file("ca.key")
        _new_key(key)
        _openssl("req", "-x509", "-new", "-key", key, "-days", "2", "-subj", f"/CN={name}",
                 "-addext", "basicConstraints=critical,CA:TRUE", "-out", self.path)
        self._config = self._file("ca.cnf")
        for file, text in (("ca.cnf", _CA.format(directory=self.directory)), ("index.txt", ""),
                           ("serial", "1000\n")):
            with open(self._file(file), "w", encoding="ascii") as out:
                out.write(text)

    def issue(self, name, host=None, seconds=86_400, password=None):
        """(certificate, key) as paths; `host` is its address, or a DNS name; a password encrypts
        the key."""
        base = self._file(f"{name}-{time.monotonic_ns()}")
        key, request, certificate = base + ".key", base + ".csr", base + ".pem"
        _new_key(key)
        kind = "IP" if host and host.replace(".", "").isdigit() else "DNS"
        extension = ["-addext", f"subjectAltName={kind}:{host}"] if host else []
        _openssl("req", "-new", "-key", key, "-subj", f"/CN={name}", *extension, "-out", request)
        now = time.time()
        _openssl("ca", "-batch", "-notext", "-config", self._config, "-in", request, "-out",
                 certificate, "-startdate", _utc(now - 3600), "-enddate", _utc(now + seconds))
        if password:
            locked = base + ".locked"
            _openssl("pkcs8", "-topk8", "-v2", "aes-256-cbc", "-in", key, "-passout",
                     f"pass:{password}", "-out", locked)
            os.chmod(locked, 0o600)
            key = locked
        return certificate, key

    def _file(self, name):
        return os.path.join(self.directory, name)


def put_in_place(source, target):
    """As an operator rotates a file: by a rename, so that nobody sees half of it."""
    fresh = target + ".new"
    with open(source, "rb") as old, open(fresh, "wb") as out:
        out.write(old.read())
    os.chmod(fresh, 0o600)
    os.replace(fresh, target)
