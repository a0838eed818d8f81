"""What the tests of IAM logins need, in build/aws: aws-c-auth (conda-forge), AWS's signers (PyPI).

`python -m support.downloads.aws_tools` fetches both.
"""

import base64
import contextlib
import fcntl
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import threading
import urllib.parse

from support.paths import BUILD, CHECKOUT, SUPPORT

_FOLDER = BUILD / "aws"
_LIBRARY = _FOLDER / "library"
_SIGNERS = _FOLDER / "signers"
_DRIVER_SOURCES = (
    "src/aws/*.cc",
    "src/loop/detached.cc",
    "src/base/base64.cc",
    "src/base/clock.cc",
    "src/base/result.cc",
    "src/base/text.cc",
    "tests/e2e/security/aws_token_driver.cc",
)


def installer():
    return shutil.which("micromamba") or shutil.which("conda")


def _run(*words):
    plain = {name: value for name, value in os.environ.items() if name != "LD_LIBRARY_PATH"}
    done = subprocess.run(words, capture_output=True, text=True, env=plain, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{words[0]} failed:\n{done.stdout}{done.stderr}")


@contextlib.contextmanager
def _outdated(name, version):
    """Whether that part has to be made; a block that ends well has made it."""
    _FOLDER.mkdir(parents=True, exist_ok=True)
    with open(_FOLDER / f"{name}.version", "a+", encoding="utf-8") as stamp:
        fcntl.flock(stamp, fcntl.LOCK_EX)
        stamp.seek(0)
        outdated = stamp.read() != version
        stamp.truncate(0)
        yield outdated
        stamp.write(version)


def fetch_signers():
    requirements = SUPPORT / "downloads/aws-requirements.txt"
    with _outdated("signers", requirements.read_text()) as outdated:
        if outdated:
            _run(sys.executable, "-m", "venv", "--clear", _SIGNERS)
            _run(_SIGNERS / "bin" / "pip", "install", "-q", "--no-compile", "-r", requirements)


def signers_python():
    """An interpreter that has boto3."""
    fetch_signers()
    return _SIGNERS / "bin" / "python"


def fetch_library():
    """Installs the version that the release is built with, and returns its name."""
    wanted = re.search(r"- (aws-c-auth\S*)", (CHECKOUT / "environment.yml").read_text()).group(1)
    with _outdated("library", wanted) as outdated:
        if outdated:
            shutil.rmtree(_LIBRARY, ignore_errors=True)
            options = ["-y", "-q", "--override-channels", "-c", "conda-forge", "-p", _LIBRARY]
            _run(installer(), "create", *options, wanted)
    return wanted


def build_driver():
    """The aws module with its library as a program, whatever the relay was built with."""
    sources = [path for pattern in _DRIVER_SOURCES for path in sorted(CHECKOUT.glob(pattern))]
    headers = [*CHECKOUT.glob("src/aws/*.h"), *CHECKOUT.glob("include/outrider/*/*.h")]
    digest = hashlib.sha256(fetch_library().encode())
    for path in sources + sorted(headers):
        digest.update(path.read_bytes())
    program, unit = _FOLDER / "driver", _FOLDER / "driver.cc"
    with _outdated("driver", digest.hexdigest()) as outdated:
        if outdated:
            unit.write_text("".join(f'#include "{path}"\n' for path in sources))
            _run(
                os.environ.get("CXX", "c++"),
                *("-std=c++20", "-pthread", '-DOUTRIDER_AWS_VERSION="test"', unit, "-o", program),
                *(f"-I{CHECKOUT}/include", f"-I{CHECKOUT}/src", "-isystem", _LIBRARY / "include"),
                *(f"-L{_LIBRARY}/lib", f"-Wl,-rpath,{_LIBRARY}/lib"),
                *(f"-laws-c-{part}" for part in ("auth", "http", "io", "sdkutils", "common")),
            )
    return program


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


if __name__ == "__main__":
    fetch_signers()
    if installer():
        fetch_library()
