"""AWS's own signers behind a pipe: a JSON request a line in, a token a line out.

Runs in the environment that downloads/aws_tools.py makes. Signing is local; nothing is sent.
"""

import datetime
import json
import sys

import botocore.auth
import botocore.session
from aws_msk_iam_sasl_signer import MSKAuthTokenProvider
from botocore.credentials import CredentialProvider, Credentials

_SESSION = botocore.session.Session()


class _Fixed(CredentialProvider):
    def __init__(self, keys):
        self._keys = keys

    def load(self):
        return Credentials(*self._keys)


def sign(service, seconds, keys, region, host=None, port=None, user=None):
    now = datetime.datetime.fromtimestamp(seconds, datetime.UTC).replace(tzinfo=None)
    botocore.auth.get_current_datetime = lambda: now
    if service == "msk":
        return MSKAuthTokenProvider.generate_auth_token_from_credentials_provider(
            region, _Fixed(keys)
        )[0]
    client = _SESSION.create_client(
        "rds",
        region,
        aws_access_key_id=keys[0],
        aws_secret_access_key=keys[1],
        aws_session_token=keys[2],
    )
    return client.generate_db_auth_token(host, port, user)


if __name__ == "__main__":
    for line in sys.stdin:
        print(sign(**json.loads(line)), flush=True)
