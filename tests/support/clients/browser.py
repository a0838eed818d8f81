"""A real browser without a screen, for the tests of the status page.

Debian's chromium-headless-shell (Chromium's engine, without a desktop), driven over its DevTools
pipe: one JSON message after the other, each ended by a zero byte, so no web socket and no driver
program is needed. fetch() installs the package where it is missing and says how, or fails.
"""

import base64
import fcntl
import json
import os
import select
import shutil
import subprocess
import time
import unittest

from support import cleanup

PACKAGE = "chromium-headless-shell"
_PROGRAMS = (PACKAGE, "chromium", "/usr/lib/chromium/chromium-headless-shell")


def fetch():
    """Path of the browser; installs Debian's package when there is none."""
    found = _find()
    if found:
        return found
    as_root = [] if os.geteuid() == 0 else ["sudo", "-n"]
    install = [*as_root, "env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "install", "-q", "-y",
               "--no-install-recommends", PACKAGE]
    done = _run(install)
    if done.returncode != 0:
        updated = _run([*as_root, "apt-get", "update", "-q"]).returncode == 0
        if updated and _run(["apt-cache", "show", PACKAGE]).returncode != 0:
            raise unittest.SkipTest(f"apt offers no {PACKAGE}, and no chromium is on the PATH")
        done = _run(install)
    if done.returncode != 0 or not _find():
        raise RuntimeError(f"the tests of the status page need a browser; run: sudo apt-get install"
                           f" -y --no-install-recommends {PACKAGE}\n{done.stdout[-2000:]}")
    return _find()


def _find():
    for program in _PROGRAMS:
        found = shutil.which(program)
        if found:
            return found
    return None


def _run(command):
    try:
        return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              check=False)
    except OSError as error:
        return subprocess.CompletedProcess(command, 127, str(error))


def _high_pipe():
    """Ends with numbers that are not in the way of 3 and 4."""
    ends = os.pipe()
    high = [fcntl.fcntl(end, fcntl.F_DUPFD_CLOEXEC, 10) for end in ends]
    for end in ends:
        os.close(end)
    return high


class Browser:
    """One browser with one empty page. Close it, or use it in a with statement.

    errors: what scripts threw and the console said; requests: the URLs of all requests.
    """

    def __init__(self, width=1200, height=1500):
        self.errors = []
        self.requests = []
        self._directory = cleanup.temporary_directory("outrider-browser-")
        self._number = 0
        self._buffer = b""
        to_read, self._out = _high_pipe()
        self._in, to_write = _high_pipe()
        # Bash moves the ends to the numbers that the browser knows.
        self._process = subprocess.Popen(
            ["/bin/bash", "-c", f'exec "$@" 3<&{to_read} 4>&{to_write}', "browser", fetch(),
             "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
             "--disable-lcd-text",
             "--no-first-run", "--disable-background-networking", "--disable-component-update",
             "--remote-debugging-pipe", f"--user-data-dir={self._directory}",
             f"--window-size={width},{height}", "about:blank"],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            pass_fds=(to_read, to_write), start_new_session=True,
            preexec_fn=cleanup.child_setup())
        os.close(to_read)
        os.close(to_write)
        self._cancel_cleanup = cleanup.at_exit(self._destroy)
        self._session = None
        self._session = self._attach()
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.ask(f"{domain}.enable")

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    def close(self):
        self._destroy()
        self._cancel_cleanup()

    def ask(self, method, timeout_s=20, **parameters):
        """The result of one DevTools command."""
        self._number += 1
        message = {"id": self._number, "method": method, "params": parameters}
        if self._session:
            message["sessionId"] = self._session
        os.write(self._out, json.dumps(message).encode() + b"\0")
        deadline = time.monotonic() + timeout_s * cleanup.TIME_SCALE
        while True:
            answer = self._next(deadline, method)
            if answer.get("id") == self._number:
                if "error" in answer:
                    raise RuntimeError(f"{method}: {answer['error']}")
                return answer["result"]
            self._note(answer)

    def open(self, url):
        self.ask("Page.navigate", url=url)

    def script(self, expression):
        """The value of a JavaScript expression in the page."""
        result = self.ask("Runtime.evaluate", expression=expression, returnByValue=True,
                          awaitPromise=True)
        if "exceptionDetails" in result:
            raise RuntimeError(f"{expression}: {result['exceptionDetails']}")
        return result["result"].get("value")

    def text(self, selector):
        """What a reader sees there; None when there is no such element or it is hidden."""
        return self.script("(e => e && (e === document.body || e.offsetParent !== null)"
                           " ? e.innerText : null)"
                           f"(document.querySelector({json.dumps(selector)}))")

    def wait_text(self, selector, wanted, timeout_s=20):
        """Until the element's text has `wanted` in it, or `wanted(text)` is true; the text."""
        def seen():
            text = self.text(selector)
            if text is None:
                return None
            return text if (wanted(text) if callable(wanted) else wanted in text) else None

        try:
            return cleanup.wait_until(seen, timeout_s, f"{selector} to be as wanted")
        except TimeoutError as error:
            raise TimeoutError(f"{error}; it is {self.text(selector)!r}; errors: {self.errors}; "
                               f"page: {self.text('body')!r}") from None

    def dark(self, on):
        self.ask("Emulation.setEmulatedMedia",
                 features=[{"name": "prefers-color-scheme", "value": "dark" if on else "light"}])

    def screenshot(self, path):
        shot = self.ask("Page.captureScreenshot", format="png", captureBeyondViewport=True)
        with open(path, "wb") as out:
            out.write(base64.b64decode(shot["data"]))

    # Inside -----------------------------------------------------------------------------------

    def _attach(self):
        deadline = time.monotonic() + 30
        while True:
            pages = [each for each in self.ask("Target.getTargets", 30)["targetInfos"]
                     if each["type"] == "page"]
            if pages:
                return self.ask("Target.attachToTarget", targetId=pages[0]["targetId"],
                                flatten=True)["sessionId"]
            if time.monotonic() > deadline:
                raise TimeoutError("the browser has no page")
            time.sleep(0.05)

    def _next(self, deadline, method):
        while b"\0" not in self._buffer:
            left = deadline - time.monotonic()
            if left <= 0:
                raise TimeoutError(f"the browser does not answer {method}")
            if select.select([self._in], [], [], left)[0]:
                data = os.read(self._in, 1 << 20)
                if not data:
                    raise RuntimeError("the browser ended")
                self._buffer += data
        line, _zero, self._buffer = self._buffer.partition(b"\0")
        return json.loads(line)

    def _note(self, event):
        parameters = event.get("params", {})
        if event.get("method") == "Runtime.exceptionThrown":
            self.errors.append(json.dumps(parameters["exceptionDetails"]))
        elif event.get("method") == "Log.entryAdded":
            entry = parameters["entry"]
            if entry["level"] in ("error", "warning"):
                self.errors.append(entry["text"])
        elif event.get("method") == "Runtime.consoleAPICalled" and parameters["type"] == "error":
            self.errors.append(json.dumps(parameters["args"]))
        elif event.get("method") == "Network.requestWillBeSent":
            self.requests.append(parameters["request"]["url"])

    def _destroy(self):
        if self._process.poll() is None:
            # The whole group: its helpers are processes of their own.
            os.killpg(self._process.pid, 9)
            self._process.wait(20)
        for end in (self._in, self._out):
            try:
                os.close(end)
            except OSError:
                pass
        shutil.rmtree(self._directory, ignore_errors=True)
