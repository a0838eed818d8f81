"""The librdkafka that the packages carry, for a relay that was built against the system's.

`./dev setup librdkafka` builds it into build/shipped-librdkafka; scripts/dev/librdkafka.sh says
what is there. It merges Produce requests, unless the tests were started with --stock-librdkafka.
"""

import functools
import os

from support.downloads.fetch import conda_installer, run
from support.paths import BUILD, CHECKOUT

IS_STOCK = bool(os.environ.get("STOCK_LIBRDKAFKA"))


def environment():
    """Variables for Relay(env=...). Skips the test where there is no micromamba or conda."""
    import pytest

    if not conda_installer():
        pytest.skip("the shipped librdkafka needs micromamba or conda on the PATH")
    return {"LD_LIBRARY_PATH": fetch()}


def merging_environment():
    """The same, for a test that is about merged requests."""
    import pytest

    if IS_STOCK:
        pytest.skip("the stock librdkafka does not merge requests")
    return environment()


@functools.cache
def folder():
    """Builds the library if it is not there."""
    run(CHECKOUT / "dev", "setup", "librdkafka")
    return (BUILD / "shipped-librdkafka").resolve()


def fetch():
    """The folder with librdkafka and what it loads."""
    return str(folder() / "lib")


def for_every_program():
    """A folder without OpenSSL and libcurl, because servers and tools must keep the system's."""
    return folder() / "alone"
