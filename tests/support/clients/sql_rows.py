"""The rows of a statement's result."""

import re


def rows_of(cursor):
    """[] for a statement without rows."""
    if cursor.description:
        return cursor.fetchall()
    # psycopg2 describes no result for "SELECT FROM", although it has rows.
    return [()] * cursor.rowcount if re.match(rb"\s*SELECT\s+FROM\b", cursor.query) else []
