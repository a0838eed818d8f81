"""A service's own spdlog, fmt, RapidJSON and mimalloc, which end whoever calls them."""

import re
from pathlib import Path

from support.downloads.fetch import run

TRAPPED_EXIT_CODE = 97
_NAMESPACES = ("6spdlog", "3fmt", "9rapidjson")  # As they stand in mangled names.
# The daemon's ways into mimalloc. The allocator does not call these itself.
_ALLOCATOR_CALLS = ("mi_heap_new", "mi_option_set")
_TRAP = f"""
#include <unistd.h>
void trap(void) {{
  static const char kText[] = "a hostile library was called\\n";
  _exit(write(2, kText, sizeof kText - 1) < 0 ? 1 : {TRAPPED_EXIT_CODE});
}}
"""


def symbols_of(file, *flags):
    return run("nm", "--format=just-symbols", *flags, file).splitlines()


def needed_by(file):
    """The names of the libraries, without their versions."""
    return set(re.findall(r"\(NEEDED\).*\[(.+?)\.so", run("readelf", "--dynamic", file)))


def build_for(victim, folder):
    """Returns a library for LD_PRELOAD, with each symbol of those three that `victim` knows."""
    known = [name for name in symbols_of(victim) if re.fullmatch(r"_Z\w+", name)]
    names = set(_ALLOCATOR_CALLS)
    for namespace in _NAMESPACES:
        found = {name for name in known if namespace in name}
        assert found, f"{victim} has no symbol of {namespace}"
        names |= found
    aliases = (f'void {name}(void) __attribute__((alias("trap")));\n' for name in sorted(names))
    source, library = Path(folder, "hostile.c"), Path(folder, "libhostile.so")
    source.write_text(_TRAP + "".join(aliases))
    run("cc", "-shared", "-fPIC", "-o", library, source)
    return library
