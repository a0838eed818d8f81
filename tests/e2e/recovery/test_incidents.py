"""Whoever runs the first command that each message names mends an incident with two at most."""

import re
import shlex

import pytest

from audit.incidents import INCIDENTS, Incident
from support.rigs.neighbours import outrider

# The log quotes a command. A command's own advice is a whole line.
COMMAND = re.compile(r'(?:run|with) \\?"outrider (?P<quoted>[^"\\]+)|: outrider (?P<whole>.+)')
IN_CI = ("new_server", "connector_with_an_advanced_slot")


@pytest.mark.parametrize(
    "name",
    [pytest.param(each, marks=() if each in IN_CI else pytest.mark.full) for each in INCIDENTS],
)
def test_the_messages_lead_to_the_repair(victim_postgres, victim_kafka, name):
    with Incident(victim_postgres, victim_kafka) as incident:
        message = incident.stage(name).r.relay.log_text().rpartition("outrider starts")[2]
        assert "one that is polled" not in message
        commands = []
        while advised := COMMAND.search(message):
            commands.append(advised[0])
            assert len(commands) <= 2, commands
            words = shlex.split(advised["whole"] or advised["quoted"])
            # The log names the relay's file, but none of its other flags.
            done = outrider(*words, *(incident.flags[2:] if advised["quoted"] else []), code=None)
            print(done.stdout, done.stderr)
            message = done.stdout
            incident.restart()
        incident.assert_mended()
