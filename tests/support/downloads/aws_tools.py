"""For the tests of IAM logins: aws-c-auth (conda-forge), AWS's signers (PyPI)."""

import base64
import hashlib
import json
import os
import re
import subprocess
import threading
import urllib.parse

from support.downloads.fetch import conda_installer, fetched, from_conda, python_with, run
from support.paths import CHECKOUT, SUPPORT

_DRIVER_SOURCES = (
    "src/base/aws/*.cc",
    "src/base/loop/detached.cc",
    "src/base/base64.cc",
    "src/base/clock.cc",
    "src/base/percent_encoding.cc",
    "src/base/result.cc",
    "src/base/text.cc",
    "tests/e2e/security/aws_token_driver.cc",
)


def fetch():
    signers_python()
    if conda_installer():
        _library()


def signers_python():
    """An interpreter that has boto3."""
    return python_with("aws/signers", (SUPPORT / "downloads/aws-requirements.txt").read_text())


def _library_version():
    """The version that the release is built with."""
    return re.search(r"- (aws-c-auth\S*)", (CHECKOUT / "environment.yml").read_text()).group(1)


def _library():
    return fetched("aws/library", _library_version(), lambda to: from_conda(to, _library_version()))


def build_driver():
    """The aws module with its library as a program, whatever the relay was built with."""
    sources = [path for pattern in _DRIVER_SOURCES for path in sorted(CHECKOUT.glob(pattern))]
    headers = CHECKOUT.glob("src/base/**/*.h")
    digest = hashlib.sha256(_library_version().encode())
    for path in sources + sorted(headers):
        digest.update(path.read_bytes())

    def compile_in(folder):
        library, program, unit = _library(), folder / "driver", folder / "driver.cc"
        unit.write_text("".join(f'#include "{path}"\n' for path in sources))
        run(
            os.environ.get("CXX", "c++"),
            *("-std=c++20", "-pthread", '-DOUTRIDER_AWS_VERSION="test"', unit, "-o", program),
            *(f"-I{CHECKOUT}/src", "-isystem", library / "include"),
            *(f"-L{library}/lib", f"-Wl,-rpath,{library}/lib"),
            *(f"-laws-c-{part}" for part in ("auth", "http", "io", "sdkutils", "common")),
            *("-lfmt", "-lcrypto"),
        )

    return fetched("aws/token-driver", digest.hexdigest(), compile_in) / "driver"


class Conversation:
    """A program that answers each line with one; for any thread."""

    def __init__(self, *words, env):
        self._lock = threading.Lock()
        self._process = subprocess.Popen(
            words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8", env=env
        )

    def ask(self, line):
        with self._lock:
            print(line, file=self._process.stdin, flush=True)
            answer = self._process.stdout.readline()
        assert answer, f"{self._process.args[0]} ended with {self._process.wait()}"
        return answer.rstrip("\n")

    def close(self):
        self._process.kill()
        self._process.wait()


class Signers(Conversation):
    def __init__(self):
        super().__init__(
            signers_python(), "-I", SUPPORT / "clients/aws_signers.py", env=no_identity()
        )

    def sign(self, service, seconds, keys, region, **login):
        """`keys`: access key, secret key, and session token or None."""
        request = {"service": service, "seconds": seconds, "keys": keys, "region": region, **login}
        return self.ask(json.dumps(request))


def no_identity():
    """Variables under which no SDK finds credentials or asks the instance metadata service."""
    return {
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
    }


def signed_parts(service, token):
    """The address and every parameter of a token, but for the user agent, which is not signed."""
    if service == "msk":
        assert re.fullmatch(r"[\w-]+", token), "base64url without padding"
        token = base64.urlsafe_b64decode(token + "=" * (-len(token) % 4)).decode()
    address, _mark, query = token.partition("?")
    pairs = dict(pair.split("=", 1) for pair in query.split("&"))
    assert (pairs.pop("User-Agent", None) is not None) == (service == "msk")
    return {"address": address, **pairs}


def access_key_of(parts):
    return urllib.parse.unquote(parts["X-Amz-Credential"]).split("/")[0]
