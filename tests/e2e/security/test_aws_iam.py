"""The whole relay with IAM logins to both sides, and a build that lacks them.

Credentials are dummies from a container endpoint on loopback. The tests of a login need a relay
with aws-c-auth, and make the portable build unless the one under test has it.
"""

import contextlib
import os

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.downloads import aws_tools
from support.downloads.fetch import conda_installer
from support.packaging.portable_build import dev_in_turn
from support.proofs import stop_cleanly
from support.proxies.iam_gates import REGION, MskGate, RdsGate
from support.rigs.relay import (
    EXIT_CONFIGURATION,
    EXIT_OK,
    ROOT,
    check_config,
    pipeline,
)
from support.rigs.rig import Rig, first_appearances
from support.rigs.verify import command, run
from support.servers.certificates import Authority
from support.servers.login_endpoints import AwsEndpoint

NO_LIBRARY = "asks for AWS IAM, but this outrider was built without aws-c-auth"
IAM_DSN = "postgresql://relay@127.0.0.1:1/shop?aws_iam=on&sslrootcert=/rds.pem"


def checked(dsn="host=127.0.0.1", **more):
    return check_config({"version": 1, "pipelines": [{**pipeline(dsn, "127.0.0.1:1"), **more}]})


def has_library():
    return checked(IAM_DSN).returncode == EXIT_OK


def test_check_config_knows_whether_the_build_has_iam():
    asked = {
        "source.dsn": checked(IAM_DSN),
        "dead_letters.dsn": checked(dead_letters={"dsn": IAM_DSN}),
        "kafka.aws_iam": checked(kafka={"bootstrap_servers": "127.0.0.1:1", "aws_iam": True}),
    }
    for setting, done in asked.items():
        if has_library():
            assert done.returncode == EXIT_OK, done.stderr
        else:
            assert done.returncode == EXIT_CONFIGURATION
            assert f"{setting} {NO_LIBRARY}" in done.stderr.replace('"', ""), done.stderr


@pytest.mark.parametrize("more", ["", "sslcert=/own.pem"])
def test_a_token_is_not_given_to_a_server_that_no_authority_verifies(more):
    done = checked(f"host=127.0.0.1 user=relay aws_iam=on {more}")
    assert done.returncode == EXIT_CONFIGURATION and "add sslrootcert" in done.stderr


def test_a_region_without_iam_is_refused():
    done = checked(kafka={"bootstrap_servers": "127.0.0.1:1", "aws_region": REGION})
    assert done.returncode == EXIT_CONFIGURATION and "without kafka.aws_iam" in done.stderr


@pytest.mark.parametrize(
    "properties", [{"security.protocol": "plaintext"}, {"sasl.mechanism": "AWS_MSK_IAM"}]
)
def test_properties_that_would_skip_the_iam_login_are_refused(properties):
    kafka = {"bootstrap_servers": "127.0.0.1:1", "aws_iam": True, "properties": properties}
    done = checked(kafka=kafka)
    assert done.returncode == EXIT_CONFIGURATION and "aws_iam would not be used" in done.stderr


@pytest.fixture(scope="module")
def gates(_victim_postgres):
    _victim_postgres.start()
    with contextlib.ExitStack() as stack:
        if not has_library():
            if not conda_installer():
                pytest.skip("the portable build needs micromamba or conda on the PATH")
            dev_in_turn("build", "conda", "outrider")
            patch = stack.enter_context(pytest.MonkeyPatch.context())
            patch.setenv("OUTRIDER_BIN", os.path.join(ROOT, "build/conda/src/app/outrider"))
        signers = stack.enter_context(contextlib.closing(aws_tools.Signers()))
        authority = Authority()
        msk = stack.enter_context(contextlib.closing(MskGate(signers)))
        rds = stack.enter_context(contextlib.closing(RdsGate(signers, _victim_postgres, authority)))
        yield msk, rds, authority


@pytest.fixture
def aws(gates, monkeypatch):
    with AwsEndpoint(lifetime_s=20) as endpoint:
        for gate in gates[:2]:
            gate.aws, gate.accepted, gate.refused = endpoint, [], []
        for name, value in {**endpoint.as_container(), "AWS_REGION": REGION}.items():
            monkeypatch.setenv(name, value)
        yield endpoint


@pytest.fixture
def iam_rig(gates, aws, _victim_postgres):
    msk, rds, authority = gates
    with contextlib.ExitStack() as stack:

        def make(**over):
            kafka = {
                "bootstrap_servers": f"127.0.0.1:{msk.port}",
                "aws_iam": True,
                "properties": {"security.protocol": "sasl_plaintext"},
            }
            over = {"kafka": kafka, **over}
            r = Rig(_victim_postgres, msk.broker, port=rds.port, over=over, log_level="debug")
            tls = f"sslmode=verify-full sslrootcert={authority.path}"
            r.pipeline["source"]["dsn"] += f" aws_iam=on {tls}"
            r.relay.write_config()
            return stack.enter_context(contextlib.closing(r))

        yield make


def reconnect(r):
    r.sql(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
        " WHERE datname = current_database() AND pid <> pg_backend_pid()"
    )


def keys_used(gate, service):
    tokens = list(gate.accepted)
    return {aws_tools.access_key_of(aws_tools.signed_parts(service, each)) for each in tokens}


@pytest.mark.full
@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
def test_iam_across_new_credentials_reconnects_and_an_outage(iam_rig, gates, aws, guarantee):
    msk, rds, _authority = gates
    r = iam_rig(delivery={"guarantee": guarantee}).start(timeout_s=90)
    written = 0

    def write():
        nonlocal written
        assert r.relay.running(), r.relay.log_text()[-3000:]
        r.numbers(20, start=written + 1)
        written += 20
        return True

    wait_until(lambda: write() and len(keys_used(msk, "msk")) > 1, 120, "new credentials", 0.1)
    reconnect(r)
    wait_until(lambda: write() and len(keys_used(rds, "rds")) > 1, 120, "a reconnect", 0.1)
    r.wait_confirmed(60)
    assert rds.logins == {"sql", "replication"} and not rds.refused and not msk.refused

    aws.fault = "hang"
    cause = "cannot get AWS credentials"
    wait_until(lambda: write() and cause in r.relay.get("/readyz")[1], 120, "the cause", 0.1)
    reconnect(r)
    mark = len(r.relay.log_text())
    r.relay.wait_for_log("did not answer within", 60, mark)
    assert r.relay.metric("outbox_loop_longest_turn_seconds") < 5
    aws.fault = None
    r.wait_confirmed(120)

    r.consumer = Consumer(msk.broker.bootstrap_servers, read_committed=True)
    seen = r.values()
    assert first_appearances(seen) == [str(number) for number in range(1, written + 1)]
    assert guarantee == "at_least_once" or len(seen) == written
    stop_cleanly(r.relay)
    log = r.relay.log_text()
    assert "Dummy" not in log and not any(token in log for token in msk.accepted + rds.accepted)


@pytest.mark.full
def test_commands_log_in_by_iam(iam_rig):
    r = iam_rig().start(timeout_s=90)
    r.insert("1")
    r.wait_confirmed(60)
    program, _verify, *config = command(r.relay)
    assert "by AWS IAM" in " ".join(run([program, "doctor", "--all", *config]).stdout.split())
    assert run([program, "verify", *config]).returncode == EXIT_OK
    stop_cleanly(r.relay)
    for words in (["teardown", "--yes"], ["forget-position"]):
        done = run([program, *words, *config])
        assert done.returncode == EXIT_OK, done.stdout + done.stderr


@pytest.mark.full
def test_a_refused_identity_or_none_ends_the_first_start(iam_rig, monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "DUMMYUNKNOWN")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "Dummy")
    r = iam_rig().start(wait_ready=False)
    assert r.relay.wait(90) == EXIT_CONFIGURATION
    assert "rds-db:connect" in r.relay.log_text()

    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    monkeypatch.delenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")
    assert r.start(wait_ready=False).relay.wait(90) == EXIT_CONFIGURATION
    assert "no source of AWS credentials is configured" in r.relay.log_text()
