"""docs/manual/tutorial.md as it is written, on two terminals. Only the ports differ.

Its first block installs and builds, which ./dev test has done. A block that is followed by its
output is repeated until it prints that output, because a reader is slower than the relay.
"""

import os
import pathlib
import re

from support import cleanup
from support.clients.consumer import Consumer
from support.clients.keyboard import Keyboard
from support.rigs.reader import shows
from support.rigs.relay import ROOT, binary, environment

PAGE = pathlib.Path(ROOT, "docs", "manual", "tutorial.md")
BLOCK = re.compile(r"^```sh\n(.*?)^```\n(?:\n```text\n(.*?)^```)?", flags=re.M | re.S)
EMIT = r"^psql [^\n]*(?:outrider\.emit[^\n]*|<<'SQL'.*?^SQL)\n"
SHELL = 'while read -r line; do eval "$line"; echo "[exit code $?]"; done'
# The test is quicker than a reader, and a slot that is still in use cannot be dropped.
SLOT_IS_FREE = ('psql "$ADMIN" -Atc "SELECT active FROM pg_replication_slots"', "f")
RECOVERY = """… slot created pipeline=shop slot=outrider …
… a recovery begins: rows without a receipt are sent from the table …
… the recovery is complete pipeline=shop slot=outrider rows=1 …"""


def run_block(shell, script, expected):
    def attempt():
        shell.type(f"(set -e; . {script})\n" if expected else f"set -e; . {script}; set +e\n")
        if "outrider init" in script.read_text():
            shell.expect("Password for .*: ")
            shell.type("tutorial\n")
        output, code = shell.expect(r"^(.*?)\[exit code (\d+)\]").groups()
        print(output)
        return code == "0" and shows(output, expected)

    cleanup.wait_until(attempt, 180, f"the output\n{expected}", 0.5)


def test_the_tutorial_runs_as_written():
    ports = {written: str(cleanup.free_port()) for written in ("15432", "19092", "19093")}
    text = re.sub("|".join(ports), lambda port: ports[port[0]], PAGE.read_text(encoding="utf-8"))
    (install, _), (start_servers, _), *steps = BLOCK.findall(text)
    assert install.startswith("./dev setup test\n./dev build\n")
    folder = pathlib.Path(cleanup.server_directory("outrider-reader-"))
    folder.chmod(0o755)  # Under root, PostgreSQL runs as another user.
    (folder / "outrider").symlink_to(os.path.abspath(binary()))
    variables = {name: value for name, value in environment().items() if not name.startswith("PG")}
    variables.update(
        PATH=f"{folder}:{os.environ['PATH']}",
        HOME=str(folder),
        TMPDIR=str(folder),
        PSQL_PAGER="cat",
        OUTRIDER_HTTP__LISTEN=f"127.0.0.1:{cleanup.free_port()}",
    )
    with (
        Keyboard(start_servers.split(), cwd=ROOT, env=variables) as servers,
        Keyboard(["bash", "-c", SHELL], cwd=ROOT, env=variables) as shell,
    ):
        servers.expect("ready: ", 600)
        (drop,) = (at for at, (commands, _) in enumerate(steps) if "pg_drop_" in commands)
        checked = [*steps[:drop], SLOT_IS_FREE, *steps[drop:], ("cat relay.log", RECOVERY)]
        for commands, expected in checked:
            (folder / "block.sh").write_text(commands)
            run_block(shell, folder / "block.sh", expected)
        shell.type('echo "traced=$ID."\n')
        traced = shell.expect(r"traced=([0-9a-f-]+)\.")[1]
        records = Consumer(f"127.0.0.1:{ports['19092']}").read_until("outbox.event.order", 1, 120)
        assert {record.header("id").decode() for record in records} == {traced}
        # The earlier calls still work with the last configuration.
        calls = [commands for commands, _ in steps if "outrider.emit(" in commands]
        start = "outrider run -c outrider.yaml 2>>relay.log &\n"
        emits = re.findall(EMIT, "".join(calls), flags=re.M | re.S)
        assert len(emits) == 3
        (folder / "block.sh").write_text(start + "".join(emits))
        run_block(shell, folder / "block.sh", "")
        records = Consumer(f"127.0.0.1:{ports['19092']}").read_until("outbox.event.order", 4, 120)
        types = {record.header("outrider.event_type") for record in records}
        assert types == {b"OrderPlaced", b"Order Shipped"}
        (folder / "block.sh").write_text(steps[-1][0])
        run_block(shell, folder / "block.sh", "")
        servers.type("\x03")
        assert servers.exit_code() == 0, servers.screen
    assert not list(folder.glob("outrider-tutorial-*"))
