"""Follows pages of the manual as a reader does: it types their shell blocks, and compares output.

A test must run or excuse every shell block of its pages, so a new block cannot stay untested.
"""

import dataclasses
import re
import subprocess
import textwrap
from pathlib import Path

from support.cleanup import wait_until
from support.rigs.quickstart import PASSWORD, first_terminal
from support.rigs.relay import ROOT

_HEADING_OR_BLOCK = re.compile(
    r"^#+ (?P<heading>[^\n]*)|^(?P<indent> *)```(?P<language>\w*)\n(?P<body>.*?)^(?P=indent)```",
    flags=re.M | re.S,
)
# Each block runs in a shell of its own, so a file carries the variables from one to the next.
_RESTORE = "set -a; [[ ! -e ~/.variables ]] || . ~/.variables\n"
_SAVE = "trap 'export -p >~/.variables' EXIT\n"


@dataclasses.dataclass
class Block:
    heading: str
    commands: str
    output: str = ""


def shell_blocks(page):
    """A block's output is the first `text` block between it and the next heading or shell block."""
    found, heading, last = [], "", None
    for part in _HEADING_OR_BLOCK.finditer(Path(ROOT, page).read_text(encoding="utf-8")):
        if part["heading"]:
            heading, last = part["heading"], None
        elif part["language"] == "sh":
            last = Block(heading, textwrap.dedent(part["body"]))
            found.append(last)
        elif part["language"] == "text" and last and not last.output:
            last.output = textwrap.dedent(part["body"])
    return found


def shows(output, shortened):
    """Whether the output has each line of `shortened`, in which … stands for any text."""
    output = re.sub(r".*\x1b\[K", "", output)  # A slow command erases its progress line.
    lines = [map(re.escape, re.split(" ?… ?", line)) for line in shortened.splitlines() if line]
    return all(re.search(f"^{'.*'.join(parts)}$", output, flags=re.M) for parts in lines)


class Reader:
    """Each method takes the next unused shell block under the given heading, of any level.

    `replace` maps text of the page, such as an example's id, to the test's own. Leaving the
    `with` statement fails the test if a block of the pages was neither run nor excused.
    """

    def __init__(self, terminal, *pages):
        self.terminal = terminal
        self._unused = [block for page in pages for block in shell_blocks(page)]

    def __enter__(self):
        return self

    def __exit__(self, error, *_unused):
        assert error or not self._unused, f"neither run nor excused: {self._unused}"

    def run(self, heading, code=0, replace=None):
        """Runs the block once, checks its exit code and the output that the page shows."""
        block = self._take(heading, replace)
        actual, output = self.type(block.commands)
        assert actual == code, f"exit code {actual} of\n{block.commands}\n{output}"
        assert shows(output, block.output), f"the page shows\n{block.output}\nand not\n{output}"
        return output

    def repeat(self, heading, code=0, replace=None):
        """As run(), for a block that changes nothing, and whose output takes a moment to appear."""
        block = self._take(heading, replace)
        outputs = [""]

        def is_shown():
            actual, output = self.type(block.commands)
            outputs.append(output)
            return actual == code and shows(output, block.output)

        try:
            wait_until(is_shown, 60, f"the output\n{block.output}", 0.2)
        finally:
            print(outputs[-1])
        return outputs[-1]

    def start(self, heading, log, replace=None):
        """A context in which the relay runs that the block starts in the foreground."""
        return first_terminal(self.terminal, _RESTORE + self._take(heading, replace).commands, log)

    def excuse(self, heading, reason):
        """Passes over a block that cannot run in a test, and returns its commands."""
        assert reason
        return self._take(heading, None).commands

    def type(self, commands):
        """The exit code and output of commands that need not be on a page."""
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        shell = self.terminal.start(_RESTORE + _SAVE + commands, **pipes)
        # psql's \password asks twice.
        output = shell.communicate(f"{PASSWORD}\n{PASSWORD}\n", timeout=180)[0]
        return shell.returncode, output

    def _take(self, heading, replace):
        block = next((each for each in self._unused if each.heading == heading), None)
        assert block, f'no shell block is left under "{heading}"'
        self._unused.remove(block)
        commands, output = block.commands, self.terminal.ours(block.output)
        for written, ours in (replace or {}).items():
            commands, output = commands.replace(written, ours), output.replace(written, ours)
        return Block(heading, commands, output)
