"""What the server warns of, or what its settings risk, is told once and not at each reconnect."""

import contextlib
import json

import pytest

from support.rigs.neighbours import outrider
from support.rigs.rig import Rig
from support.servers.postgres_majors import MajorCluster

# The server accepts this setting, and warns of it at each login.
BAD_SETTING = "SET default_text_search_config = 'dropped'"
WARNING = 'invalid value for parameter "default_text_search_config"'


def login_check(r):
    report = outrider("doctor", "--json", "-c", r.relay.config_path, code=None).stdout
    return next(each for each in json.loads(report)["checks"] if each["number"] == 10)


def assert_told_once(r, words):
    r.relay.wait_for_log(words)
    check = login_check(r)
    assert (check["verdict"], check["found"].count(words)) == ("warn", 1)
    assert r.relay.log_text().count(words) == 1


def reconnect(r):
    mark = len(r.relay.log_text())
    r.sql("SELECT pg_terminate_backend(%s)", (r.slot_state()["active_pid"],))
    r.relay.wait_for_log("stream resumed", after=mark)


def test_a_warning_at_a_later_login_reaches_the_log_and_doctor(rig):
    r = rig().start()
    assert login_check(r)["verdict"] == "pass"
    r.sql(f"ALTER DATABASE {r.dbname} {BAD_SETTING}")
    reconnect(r)
    reconnect(r)
    assert_told_once(r, WARNING)
    r.insert("1")
    r.expect([1])


def test_a_warning_of_the_dead_letters_database_is_told_too(rig):
    other = rig()
    other.sql(f"ALTER DATABASE {other.dbname} {BAD_SETTING}")
    r = rig(over={"dead_letters": {"dsn": other.cluster.dsn(other.dbname)}}).start()
    assert_told_once(r, WARNING)


@pytest.mark.full
def test_a_password_that_will_expire_is_told(kafka):
    with (
        MajorCluster(19, auth="scram-sha-256") as cluster,
        contextlib.closing(Rig(cluster, kafka)) as r,
    ):
        soon = cluster.scalar("SELECT (now() + interval '60 hours')::text")
        r.sql("ALTER ROLE CURRENT_USER VALID UNTIL %s", (soon,))
        assert_told_once(r.start(), "will expire in 2 days")


def test_a_reconnect_repeats_no_warning_about_a_setting_and_tells_a_new_one(rig):
    r = rig().start()
    r.sql(f"ALTER DATABASE {r.dbname} SET wal_sender_timeout = '5s'")
    reconnect(r)
    reconnect(r)
    assert r.relay.log_text().count("max_slot_wal_keep_size is unlimited") == 1
    assert r.relay.log_text().count("wal_sender_timeout of the server (5000 ms)") == 1
