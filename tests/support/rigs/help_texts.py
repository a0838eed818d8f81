"""Reads the commands and examples out of `outrider --help`."""

import functools
import re
import subprocess

from support.rigs.relay import binary


@functools.cache
def help_text(*words):
    return subprocess.check_output([binary(), *words, "--help"], text=True, timeout=30)


def commands_in(text):
    """In the order of the help, which lists them before the examples and the options."""
    listed = re.split(r"\n(?:Examples|Arguments|Options):\n", text)[0]
    return re.findall(r"^  ([a-z][\w-]*)  ", listed, flags=re.M)


def examples_in(text):
    """The command lines, with their line breaks."""
    return re.findall(r"^  # .*\n  (outrider (?:.*\\\n)*.*)", text, flags=re.M)


def all_commands(*words):
    """The words of every command below this one, such as ("gaps",) and ("gaps", "list")."""
    for name in commands_in(help_text(*words)):
        yield (*words, name)
        yield from all_commands(*words, name)
