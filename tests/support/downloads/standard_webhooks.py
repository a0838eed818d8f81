"""The Python libraries of Standard Webhooks and CloudEvents, as independent judges of requests."""

import importlib
import sys

from support.downloads.fetch import python_with

VERSION = "1.4.2"
_CLOUDEVENTS = """\
cloudevents==2.2.0
deprecation==2.1.0
packaging==26.4
python-dateutil==4.0.0
tzdata==2026.6
"""


def fetch():
    """The folder that holds the library."""
    python = python_with("standardwebhooks", f"standardwebhooks=={VERSION}\n{_CLOUDEVENTS}")
    (folder,) = python.parent.parent.glob("lib/python*/site-packages")
    return str(folder)


def library(module="standardwebhooks"):
    """One of their modules, in this process."""
    if (folder := fetch()) not in sys.path:
        sys.path.append(folder)
    return importlib.import_module(module)
