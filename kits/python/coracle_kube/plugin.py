"""The fixtures and the marker that pytest loads when this package is installed."""

from collections.abc import Generator, Iterator
from contextlib import suppress
from dataclasses import replace
from typing import Any

import pytest

from .cluster import Cluster, Options
from .error import Error


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "coracle(**options): changes coracle_options for the fixture coracle")


@pytest.fixture(scope="session")
def coracle_options() -> Options:
    """The options of all clusters. Override this fixture in conftest.py."""
    return Options()


@pytest.fixture
def coracle(request: pytest.FixtureRequest, coracle_options: Options) -> Iterator[Cluster]:
    """A cluster for this test alone. KUBECONFIG names it meanwhile."""
    for marker in reversed(list(request.node.iter_markers("coracle"))):
        if marker.args:
            raise TypeError("the marker coracle takes keywords only, as in coracle(nodes=2)")
        coracle_options = replace(coracle_options, **marker.kwargs)
    with Cluster(coracle_options) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def coracle_session(coracle_options: Options) -> Iterator[Cluster]:
    """One cluster for all tests of this process. KUBECONFIG names it from now on, except in tests with `coracle`."""
    with Cluster(coracle_options) as cluster:
        yield cluster


# The old form of a wrapper, since a plug-in that an older pytest cannot load would break all of its runs.
@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, Any]:
    """Adds the summaries and logs of a test's clusters to the output that pytest shows if the test fails."""
    outcome = yield
    for name, value in getattr(item, "funcargs", {}).items():
        if not isinstance(value, Cluster):
            continue
        if outcome.excinfo:
            # The test may have stopped its cluster.
            with suppress(Error):
                item.add_report_section("call", f"summary of {name}", value.command("report", "-o", "summary"))
        item.add_report_section("call", f"log of {name}", value.log())
