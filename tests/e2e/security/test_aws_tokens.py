"""The aws module with AWS's library: tokens against AWS's signers, and each source of credentials.

Keys are dummies. A source that uses the network is tested in a namespace that has only loopback.
"""

import contextlib
import json
import time

import pytest

from support.cleanup import wait_until
from support.downloads import aws_tools
from support.downloads.aws_tools import access_key_of, signed_parts
from support.downloads.fetch import conda_installer
from support.servers.certificates import Authority
from support.servers.login_endpoints import AwsEndpoint, loopback_only, server_tls

pytestmark = pytest.mark.skipif(
    not conda_installer(), reason="aws-c-auth needs micromamba or conda on the PATH"
)

REGION = "eu-west-1"
KEYS = ("DUMMYKEY", "Dummy/Secret+Key", None)
SESSION_KEYS = ("DUMMYSESSIONKEY", "Dummy/Secret+Key", "Dummy/Session+Token==")
CLOCKS = (1_700_000_000, 1_709_251_199.999, 4_102_444_800)  # Also a leap day's last moment.
LOGINS = (
    ("msk", "eu-west-1", {}),
    ("msk", "us-gov-west-1", {}),
    ("rds", "eu-west-1", {"host": "db.x.eu-west-1.rds.example", "port": 5432, "user": "relay"}),
    ("rds", "cn-north-1", {"host": "127.0.0.1", "port": 6543, "user": "a b+c@d/é~&=%41"}),
)


@pytest.fixture(scope="module")
def program():
    return aws_tools.build_driver()


@pytest.fixture(scope="module")
def signers():
    with contextlib.closing(aws_tools.Signers()) as made:
        yield made


@pytest.fixture(scope="module")
def authority():
    return Authority()


@pytest.fixture
def isolated(program, signers):
    """Comes after the fixtures that download."""
    with contextlib.ExitStack() as stack:
        try:
            stack.enter_context(loopback_only())
        except PermissionError as error:
            pytest.skip(str(error))
        yield stack


class Driver(aws_tools.Conversation):
    def request(self, service="msk", seconds=None, profile="", region=REGION, **login):
        microseconds = int((seconds or time.time()) * 1e6)
        fields = (service, microseconds, profile, region, *login.values())
        return self.ask("\t".join(map(str, fields))).split("\t")

    def access_key(self, **options):
        answer = self.request(**options)
        assert answer[0] != "error", answer
        return access_key_of(signed_parts("msk", answer[0]))

    def failure(self, **options):
        answer = self.request(**options)
        assert answer[0] == "error" and "Dummy" not in answer[2], answer
        return f"{answer[1]}: {answer[2]}"


@pytest.fixture
def driver(program):
    """Starts the module with these variables alone."""
    with contextlib.ExitStack() as stack:
        yield lambda **variables: stack.enter_context(
            contextlib.closing(Driver(program, env={**aws_tools.no_identity(), **variables}))
        )


def in_environment(keys):
    names = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN")
    return {name: value for name, value in zip(names, keys, strict=True) if value}


def profile_text(name, access_key):
    return f"[{name}]\naws_access_key_id = {access_key}\naws_secret_access_key = Dummy\n"


@pytest.mark.parametrize("keys", [KEYS, SESSION_KEYS], ids=["keys", "session"])
def test_tokens_have_the_signatures_of_the_signers_of_aws(driver, signers, keys):
    ours = driver(**in_environment(keys))
    signatures = set()
    for seconds in CLOCKS:
        for service, region, login in LOGINS:
            token, end, _polls = ours.request(service, seconds, region=region, **login)
            theirs = signed_parts(service, signers.sign(service, seconds, keys, region, **login))
            assert signed_parts(service, token) == theirs
            assert int(end) == int(seconds) + 900
            signatures.add(theirs["X-Amz-Signature"])
    assert len(signatures) == len(CLOCKS) * len(LOGINS)


def test_profiles_and_their_order(driver, tmp_path):
    keys, config = tmp_path / "credentials", tmp_path / "config"
    keys.write_text(profile_text("default", "DEFAULT") + profile_text("shop", "SHOP"))
    answer = tmp_path / "answer"
    answer.write_text(json.dumps({"Version": 1, "AccessKeyId": "RUN", "SecretAccessKey": "Dummy"}))
    config.write_text(
        f"[profile run]\ncredential_process = /bin/cat {answer}\n[profile sso]\nsso_session = s\n"
    )
    files = {"AWS_SHARED_CREDENTIALS_FILE": str(keys), "AWS_CONFIG_FILE": str(config)}
    assert driver(**files, AWS_PROFILE="shop").access_key() == "SHOP"
    assert "has no keys" in driver(**files, AWS_PROFILE="sso").failure()
    with_keys = driver(**files, **in_environment(KEYS))
    assert with_keys.access_key() == KEYS[0]
    assert with_keys.access_key(profile="shop") == "SHOP"
    assert with_keys.access_key(profile="run") == "RUN"
    assert with_keys.failure(profile="typo").startswith('configuration: the AWS profile "typo"')

    rotating = driver(**files)
    assert rotating.access_key() == "DEFAULT"
    keys.write_text(profile_text("default", "ROTATED"))
    wait_until(lambda: rotating.access_key() == "ROTATED", 60, "the new key", 0.25)


def test_missing_credentials_are_a_wrong_setting(driver):
    assert driver().failure().startswith("configuration: no source of AWS credentials")
    half = driver(AWS_ACCESS_KEY_ID="DUMMYKEY").failure()
    assert half.startswith("configuration:") and "AWS_SECRET_ACCESS_KEY" in half


def start_source(source, stack, authority, tmp_path):
    """(endpoint, the variables that lead to it)"""
    if source in ("container", "instance"):
        endpoint = stack.enter_context(AwsEndpoint(lifetime_s=600))
        return endpoint, endpoint.as_container() if source == "container" else as_instance(endpoint)
    # The library takes a host name for STS, and no port.
    endpoint = stack.enter_context(
        AwsEndpoint(600, port=443, tls=server_tls(authority, "localhost"))
    )
    sts = {"AWS_ENDPOINT_URL_STS": "localhost", "AWS_CA_BUNDLE": authority.path}
    sts["AWS_REGION"] = REGION
    file = tmp_path / "file"
    if source == "web identity":
        file.write_text(endpoint.WEB_IDENTITY)
        sts.update(AWS_WEB_IDENTITY_TOKEN_FILE=str(file), AWS_ROLE_ARN=endpoint.ROLE)
    else:
        role = f"[default]\nrole_arn = {endpoint.ROLE}\nsource_profile = base\n"
        file.write_text(role + profile_text("profile base", "BASE"))
        sts["AWS_CONFIG_FILE"] = str(file)
    return endpoint, sts


def as_instance(endpoint):
    return {"AWS_EC2_METADATA_DISABLED": "false", "AWS_EC2_METADATA_SERVICE_ENDPOINT": endpoint.url}


SOURCES = ("web identity", "profile", "container", "instance")


@pytest.mark.parametrize("source", SOURCES)
def test_a_service_gives_credentials_once_for_many_tokens(
    isolated, driver, signers, authority, tmp_path, source
):
    endpoint, variables = start_source(source, isolated, authority, tmp_path)
    ours = driver(**variables)
    for _ in range(3):
        now = time.time()
        token, end, _polls = ours.request(seconds=now)
        assert token != "error", _polls
        ((keys, keys_end),) = endpoint.issued.values()
        theirs = signers.sign("msk", now, keys, REGION)
        assert signed_parts("msk", token) == signed_parts("msk", theirs)
        assert int(end) == pytest.approx(keys_end, abs=60), "a token ends with its credentials"
    assert source != "web identity" or endpoint.session_names == {"outrider"}


@pytest.mark.parametrize("source", SOURCES)
def test_a_failing_service_is_named_and_no_other_identity_is_taken(
    isolated, driver, authority, tmp_path, source
):
    node = isolated.enter_context(AwsEndpoint())
    endpoint, variables = start_source(source, isolated, authority, tmp_path)
    endpoint.fault = 403
    ours = driver(**{**as_instance(node), **variables})
    failure = ours.failure()
    assert failure.startswith("transient: cannot get AWS credentials") and source in failure
    endpoint.fault = None
    wait_until(lambda: ours.request()[0] != "error", 60, "the credentials")
    assert ours.access_key() in endpoint.issued and node.requests == 0


def test_credentials_are_renewed_in_the_background(isolated, driver):
    endpoint = isolated.enter_context(AwsEndpoint(lifetime_s=25))
    ours = driver(**endpoint.as_container())
    first = ours.access_key()
    endpoint.fault = "hang"
    wait_until(lambda: ours.access_key() == first and endpoint.requests > 1, 60, "a renewal")
    assert ours.request()[2] == "1", "the old credentials serve at once"
    endpoint.fault = None
    wait_until(lambda: ours.access_key() != first, 60, "the new credentials")
