"""A hook for conftest.py that stops the servers of an interrupted run."""

import pytest

from support import cleanup


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(exitstatus):
    """Python waits for an interrupted test's threads before it would stop that test's servers."""
    if exitstatus == pytest.ExitCode.INTERRUPTED:
        cleanup.run_callbacks()
