import pytest

from support.downloads import nats_tools


@pytest.fixture(
    scope="module",
    params=[None, *(pytest.param(name, marks=pytest.mark.full) for name in ("2.10", "newest"))],
    ids=lambda name: name or "installed",
)
def generation(request):
    nats_tools.server(request.param)
    return request.param
