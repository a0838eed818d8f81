"""The releases with which an upgrade test runs."""

import pytest

from support.downloads import released


def releases_since(oldest):
    """pytest's parameters, newest first. All but the latest are left to ./dev test full."""
    return [
        pytest.param(one, marks=() if one == released.LATEST else pytest.mark.full)
        for one in reversed(released.since(oldest))
    ]
