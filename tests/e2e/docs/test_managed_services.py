"""The page on managed services says of each what to set, and how that is known."""

import re
from pathlib import Path

import pytest

from support.rigs.relay import ROOT

DATABASES = ("RDS", "Aurora", "Cloud SQL", "Azure Database", "Supabase", "Neon", "CloudNativePG")
BROKERS = ("MSK", "Confluent Cloud", "Event Hubs", "Redpanda")


@pytest.mark.parametrize("service", DATABASES + BROKERS)
def test_each_service_has_its_evidence_and_a_section(service):
    page = Path(ROOT, "docs/guides/managed-services.md").read_text()
    assert re.search(rf"^\| \[[^]]*{service}[^|]*\| (run|imitated|read)\b", page, re.M)
    assert re.search(rf"^### .*{service}", page, re.M)
