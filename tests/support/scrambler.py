"""Replaces the prose in the string literals of C++ sources by random letters.

Each occurrence of a word gets a token of its own, so code that searches for a sentence of another
place no longer finds it. A token is as long as its word, so lines are cut and wrapped as before.
SQL, format fields, option names, capitals and words of one or two letters stay.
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
    "created by outrider|outrider polling |-- begin of objects\\n|-- end of objects"
    "|timestamp without time zone| BETWEEN o.|, FAILOVER true)| (FAILOVER true)"
)

_LITERAL = r'"(?:[^"\\\n]|\\.)*"'
_TOKEN = re.compile(
    rf"""//[^\n]*|/\*.*?\*/|\#include[^\n]*|R"(\w*)\(.*?\)\1"|(?<!\w)'(?:[^'\\]|\\.)+'"""
    rf"|\.words =\s*{_LITERAL}|\{{{_LITERAL}, \d[\w' <]*\}}"  # Lists of values and of units.
    rf"|(?P<literals>{_LITERAL}(?:\s*{_LITERAL})*)",
    re.DOTALL,
)
_WORD = re.compile(r"""(?<=[ "(])[A-Za-z][a-z]{2,}(?=[,;:.]?(?:[ "]|\\n)|\))""")
_PROSE = re.compile(r"""(?<=[ "(])[A-Za-z]+ [a-z]+(?=[ ")]|[,;:.][ "])""")
_SQL = re.compile(
    r"\b(SELECT|FROM|WHERE|AS|AND|OR|ON|SET|IS|NOT|NULL|JOIN|CREATE|GRANT|THEN|BY|INTO|TO)\b"
    r"|pg_catalog"
)
# Our SQL has its keywords in capitals, so three words in a row are a message beside or inside it.
_SENTENCE = re.compile(r"""[ "](?:[a-z]+ ){2,}[a-z]+[,;:.]?[ "]""")
# The capital in second place tells a token from other words. In JSON it may follow an escape.
_SCRAMBLED = re.compile(r"(?:(?<![A-Za-z0-9\\])|(?<=\\n))[a-z][A-Z][a-z]+(?![A-Za-z0-9])")


def literals(phrases):
    """The entries of one of the tables above, as they stand in the sources."""
    return [f'"{phrase}"' for phrase in phrases.split("|")]


class Scrambler:
    """`words` is {token: the word that it stands for}."""

    def __init__(self, chance):
        self._chance = chance
        self.words = {}

    def scrambled(self, text, path):
        """`path` is relative to the checkout."""
        kept = {*literals(FOREIGN.get(path, "")), *literals(NOT_PROSE)}

        def replace(match):
            run = match["literals"]
            if not run or run in kept or not _PROSE.search(run):
                return match[0]
            if _SQL.search(run):
                return _SENTENCE.sub(lambda part: _WORD.sub(self._token, part[0]), run)
            return _WORD.sub(self._token, run)

        return _TOKEN.sub(replace, text)

    def _token(self, word):
        while True:
            first, second, *rest = self._chance.choices(string.ascii_lowercase, k=len(word[0]))
            token = "".join([first, second.upper(), *rest])
            if token not in self.words:
                self.words[token] = word[0]
                return token


def unscrambled(text, words):
    """The text with the words back in place of their tokens; the program may have added an s."""

    def word(match):
        token = match[0]
        if token not in words and token.endswith("s") and token[:-1] in words:
            return words[token[:-1]] + "s"
        return words.get(token, token)

    return _SCRAMBLED.sub(word, text)
