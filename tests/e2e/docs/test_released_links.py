"""The pages that a released binary names still lead somewhere. test_docs.py checks its sources."""

import re
from pathlib import Path

from support import named_pages
from support.paths import CHECKOUT


def test_pages_and_sections_that_a_released_binary_names_lead_somewhere(release, tmp_path):
    strings = b"\n".join(re.findall(rb"[ -~]{6,}", Path(release).read_bytes())).decode()
    named = named_pages.in_text(strings)
    assert len(named) > 5
    named_pages.write_redirects(tmp_path)
    assert named_pages.not_found(named, CHECKOUT, tmp_path) == []
