"""Marks that run a test under both output plugins."""

import pytest

#: A slow test that hardly depends on the plugin leaves wal2json to `./dev test full`.
wal2json_in_full = pytest.mark.parametrize(
    "plugin", ["pgoutput", pytest.param("wal2json", marks=pytest.mark.full)]
)
