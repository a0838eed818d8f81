"""What a rig checks when it is closed, and that its settings are its own."""

import pytest

from support.rigs.control import obeyed, socket_in
from support.rigs.field_faults import arrive
from support.rigs.rig import Rig, merged


@pytest.mark.parametrize("expect", [Rig.expect, arrive])
def test_a_repeat_after_the_last_expectation_fails_the_test(rig, expect):
    r = rig()
    socket_in(r.relay)
    r.start().insert("1")
    expect(r, [1])
    obeyed(r.relay, "republish", "--since", "1h")
    with pytest.raises(AssertionError, match="1 expected records came again"):
        r.close()


def test_a_change_to_merged_settings_reaches_no_other_test():
    base, over = {"source": {"slot": "a"}}, {"delivery": {"guarantee": "exactly_once"}}
    for section in merged(base, over).values():
        section.clear()
    assert (base, over) == ({"source": {"slot": "a"}}, {"delivery": {"guarantee": "exactly_once"}})
