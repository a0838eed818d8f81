"""Replaces the prose in the string literals of C++ sources by random letters.

Each word is replaced anew wherever it stands, so code that searches for a sentence of another file
no longer finds it. SQL, format fields, option names and capitals stay.
"""

import re
import string

#: What libraries and servers say where they give no code, by the file that looks for it.
FOREIGN = {
    "src/postgres/client/sqlstate.cc": (
        "\\nconnection to server |does not support SSL|SSL error: |no password supplied"
        "|channel binding|authentication method|private key file|could not match |could not load "
        "|could not create SSL context|not supported|Connection refused|No route to host"
        "|could not translate host name|Network is unreachable|failed: No such file or directory"
        "|is shutting down|is starting up|timed out|Connection reset|unexpected eof"
        "|closed the connection unexpectedly|closed the connection|certificate verify failed"
        "|unsupported startup parameter: replication"
    ),
    "src/postgres/replication/replication_error.cc": "output plugin|not created in this database",
    "src/sinks/kafka/client/errors.cc": (
        "Connection refused|Failed to resolve|No route to host|Network is unreachable|timed out"
        "|Timed out|Connection reset|SSL alert number |unexpected eof|SSL transport error"
        "|Local: Broker transport failure|Local: Timed out|GSSAPI authentication not supported"
        '|]: Access denied|Failed to add partition \\"|SSL handshake failed'
    ),
    "src/sinks/kafka/client/stall_diagnosis.cc": "encountered error: ",
    "src/sinks/kafka/client/token_failure.cc": (
        'Failed to acquire SASL OAUTHBEARER token: |Failed to retrieve OIDC token from \\"'
    ),
    "src/sinks/kafka/topic_catalog.cc": " collides with existing topic",
    "src/sinks/rabbitmq/amqp_connection.cc": "connection limit",
    "src/sinks/rabbitmq/exchange_catalog.cc": "access to topic|message size",
    "src/sinks/rabbitmq/rabbit_socket.cc": (
        "alert certificate required|alert handshake failure|alert unknown ca|alert bad certificate"
        "|alert certificate expired|alert certificate revoked|alert certificate unknown"
        "|alert unsupported certificate|SSL certificate verification failed"
    ),
    "src/sinks/sqs/sqs_answer.cc": "must be shorter than",
}
#: Names and marks in the database and in sql/, which only look like prose.
NOT_PROSE = (
    "created by outrider|outrider polling |-- end of objects|timestamp without time zone"
    "| BETWEEN o.|, FAILOVER true)| (FAILOVER true)"
)

_LITERAL = r'"(?:[^"\\\n]|\\.)*"'
_TOKEN = re.compile(
    rf"""//[^\n]*|/\*.*?\*/|\#include[^\n]*|R"(\w*)\(.*?\)\1"|(?<!\w)'(?:[^'\\]|\\.)+'"""
    rf"|(?P<literals>{_LITERAL}(?:\s*{_LITERAL})*)",
    re.DOTALL,
)
_WORD = re.compile(r"""(?<=[ "(])[a-z]+(?=[ ")]|[,;:.][ "])""")
_PROSE = re.compile(r"""(?<=[ "(])[A-Za-z]+ [a-z]+(?=[ ")]|[,;:.][ "])""")
_SQL = re.compile(
    r"\b(SELECT|FROM|WHERE|AS|AND|OR|ON|SET|IS|NOT|NULL|JOIN|CREATE|GRANT|THEN|BY|INTO|TO)\b"
    r"|pg_catalog"
)


def literals(phrases):
    """The entries of one of the tables above, as they stand in the sources."""
    return [f'"{phrase}"' for phrase in phrases.split("|")]


def prose_in(text, path):
    """The matches of the runs of adjacent literals that are to be scrambled."""
    kept = {*literals(FOREIGN.get(path, "")), *literals(NOT_PROSE)}
    for token in _TOKEN.finditer(text):
        run = token["literals"]
        if run and run not in kept and _PROSE.search(run) and not _SQL.search(run):
            yield token


def scrambled(text, path, chance):
    """Returns the new text and the count of changes. `path` is relative to the checkout."""

    def letters(word):
        return "".join(chance.choices(string.ascii_lowercase, k=len(word[0])))

    parts, end = [], 0
    for token in prose_in(text, path):
        parts += [text[end : token.start()], _WORD.sub(letters, token[0])]
        end = token.end()
    return "".join([*parts, text[end:]]), len(parts) // 2
