"""PostgreSQL from Debian's suites sid and experimental, in build/postgres."""

from support.downloads.fetch import fetched
from support.downloads.newer_debian import unpack

#: Its wal2json is 2.7 or later, which can leave out empty transactions.
WITH_WAL2JSON = 18
_PACKAGES = {
    WITH_WAL2JSON: ("postgresql-18", "postgresql-client-18", "postgresql-18-wal2json"),
    19: ("postgresql-19", "postgresql-client-19"),
}


def fetch():
    home(WITH_WAL2JSON)


def home(major):
    def fill(folder):
        unpack(folder, ("sid", "experimental"), _PACKAGES[major], f"usr/lib/postgresql/{major}/bin")

    return str(fetched(f"postgres/{major}", " ".join(_PACKAGES[major]), fill))
