#!/usr/bin/env python3
"""Shows that two revisions of the C++ sources differ only in the layout of their SQL.

Usage: same_sql.py OLD NEW

Each changed file is reduced to its tokens. A text that is built from string literals, `+` and
fmt::format becomes one template, in which each argument stands where it is inserted. In a template,
a run of white space counts as one space, and as none just inside a parenthesis. White space in
quotes and in a `--` comment counts as it is. The exit code is 1 if anything else differs, apart
from C++ comments and includes of fmt.
"""

import difflib
import re
import subprocess
import sys
from dataclasses import dataclass, field

_TOKEN = re.compile(
    r"""(?P<ignored>//[^\n]*|/\*.*?\*/|\#include\ <fmt/\w+\.h>)
    |R"(?P<mark>\w*)\(.*?\)(?P=mark)"|"(?:\\.|[^"\\\n])*"|\d[\w'.]*|'(?:\\.|[^'\\])+'
    |(?:\w|::)+|->|\+\+|[-+=!<>]=|&&|\|\||<<|\S""",
    re.DOTALL | re.VERBOSE,
)
_FIELD = re.compile(r"\{\{|\}\}|\{(\w*)(:[^}]*)?\}")
_QUOTED = re.compile(r"""('[^']*(?:'|$)|"[^"]*(?:"|$)|--[^\n]*\n?)""")
#: These bind less tightly than `+`.
SEPARATORS = {",", ";", "?", ":", "=", "+=", "==", "!=", "&&", "||", "<<", "return"}


@dataclass
class Node:
    """A token, or an opening bracket with the nodes that it encloses."""

    text: str
    start: int
    end: int
    inner: list["Node"] = field(default_factory=list)


@dataclass
class Argument:
    nodes: list[Node]
    spec: str = ""


Template = list[str | Argument]


def parse(source: str) -> list[Node]:
    stack = [Node("", 0, 0)]
    for match in _TOKEN.finditer(source):
        if match["ignored"]:
            continue
        if match[0] in (")", "]", "}"):
            stack.pop().end = match.end()
            continue
        node = Node(match[0], match.start(), match.end())
        stack[-1].inner.append(node)
        if match[0] in ("(", "[", "{"):
            stack.append(node)
    (root,) = stack
    return root.inner


def split(nodes: list[Node], separators: set[str]) -> list[list[Node]]:
    """The runs between separators; each separator is a run of its own."""
    runs: list[list[Node]] = [[]]
    for node in nodes:
        if node.text in separators:
            runs += [[node], []]
        else:
            runs[-1].append(node)
    return runs


def literal(nodes: list[Node]) -> str | None:
    """The value of adjacent string literals."""
    if not nodes or not all(node.text.startswith(('"', 'R"')) for node in nodes):
        return None
    return "".join(
        node.text[node.text.index("(") + 1 : node.text.rindex(")")]
        if node.text[0] == "R"
        else node.text[1:-1].encode().decode("unicode_escape").encode("latin-1").decode()
        for node in nodes
    )


def arguments(nodes: list[Node], function: str) -> list[list[Node]]:
    """Empty unless the nodes are a call of the function."""
    is_call = [node.text for node in nodes] == [function, "("]
    return split(nodes[1].inner, {","})[::2] if is_call else []


def formatted(text: str, given: list[list[Node]]) -> Template:
    values = {}
    for index, nodes in enumerate(given):
        named = arguments(nodes, "fmt::arg")
        values[literal(named[0]) if named else str(index)] = named[1] if named else nodes
    pieces: Template = []
    at = unnamed = 0
    for match in _FIELD.finditer(text):
        pieces.append(text[at : match.start()])
        at = match.end()
        if match[1] is None:
            pieces.append(match[0][0])
            continue
        pieces.append(Argument(values[match[1] or str(unnamed)], match[2] or ""))
        unnamed += not match[1]
    if any("{" in rest or "}" in rest for rest in _FIELD.sub("", text)):
        raise ValueError(f"a single brace in {text!r}")
    return [*pieces, text[at:]]


def template(nodes: list[Node]) -> Template | None:
    """None unless the nodes build a text from at least one literal."""
    if any(node.text in SEPARATORS for node in nodes):
        return None
    pieces: Template = []
    for operand in split(nodes, {"+"})[::2]:
        copied = arguments(operand, "std::string") or arguments(operand, "std::to_string")
        if len(copied) == 1:
            operand = copied[0]
        elif [node.text for node in operand] == ["("]:
            operand = operand[0].inner
        call = arguments(operand, "fmt::format")
        if (text := literal(operand)) is not None:
            pieces.append(text)
        elif call and (text := literal(call[0])) is not None:
            pieces += formatted(text, call[1:])
        else:
            pieces.append(Argument(operand))
    return pieces if any(isinstance(piece, str) for piece in pieces) else None


def inlined(pieces: Template, inserted: list[str]) -> str:
    """The text, with a mark in place of each argument, which is added to `inserted`."""
    text = ""
    for piece in pieces:
        if isinstance(piece, str):
            text += piece
        elif not piece.spec and (nested := template(piece.nodes)):
            text += inlined(nested, inserted)
        else:
            text += "§"
            inserted.append(reduced(piece.nodes) + piece.spec)
    return text


def without_layout(sql: str) -> str:
    parts = _QUOTED.split(sql)
    parts[::2] = [
        re.sub(r"\s+", " ", part).replace("( ", "(").replace(" )", ")") for part in parts[::2]
    ]
    return "".join(parts)


def reduced(nodes: list[Node]) -> str:
    words = []
    for run in split(nodes, SEPARATORS):
        if pieces := template(run):
            inserted: list[str] = []
            words.append(f"{without_layout(inlined(pieces, inserted))!r} with {inserted}")
            continue
        for node in run:
            words.append(f"{node.text}{reduced(node.inner)}»" if node.inner else node.text)
    return " ".join(words).replace(" ; ", " ;\n")


def git(*words: str) -> str:
    return subprocess.run(["git", *words], check=True, capture_output=True, text=True).stdout


def main(old: str, new: str) -> int:
    paths = git("diff", "--name-only", old, new, "--", "src", "include").split()
    differing = 0
    for path in paths:
        before, after = (reduced(parse(git("show", f"{each}:{path}"))) for each in (old, new))
        if before != after:
            differing += 1
            lines = difflib.unified_diff(before.split("\n"), after.split("\n"), path, path, n=0)
            print(*lines, sep="\n")
    print(f"{len(paths)} files have changed, and {differing} in more than white space")
    return 1 if differing else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
