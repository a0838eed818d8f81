"""The list of proofs that `./dev prove` prints."""

import re
import subprocess
import sys

from e2e import prove as proofs


def test_the_list_needs_nothing_but_python():
    """`./dev prove` on a machine with nothing installed: -S leaves out what apt and pip brought."""
    listed = subprocess.run([sys.executable, "-S", proofs.__file__], capture_output=True, text=True,
                            check=True)
    assert sorted(re.findall(r"^  (\S+)", listed.stdout, flags=re.M)) == sorted(proofs.paths())
    assert re.search(r"^dead letters:\n(  .*\n)*  poison ", listed.stdout, flags=re.M)
