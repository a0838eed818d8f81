"""Short forms of the proofs (tests/prove): their figures are in the JUnit file."""

import subprocess
import sys

import pytest

from prove import run as proofs


@pytest.mark.proof
@pytest.mark.parametrize("name", proofs.names())
def test_proof_holds(name):
    proofs.load(name).prove(short=True)


def test_the_list_needs_nothing_but_python():
    """`./dev prove` on a machine with nothing installed: -S leaves out what apt and pip brought."""
    listed = subprocess.run([sys.executable, "-S", proofs.__file__], capture_output=True, text=True,
                            check=True)
    assert [line.split()[0] for line in listed.stdout.splitlines()] == proofs.names()
