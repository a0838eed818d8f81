"""boto3's SQS client and botocore's signer behind a pipe: a line of JSON in, one out.

Runs in the environment that downloads/aws_tools.py makes; servers/elasticmq.py speaks to it.
"""

import base64
import datetime
import functools
import json
import sys
from unittest import mock

import boto3
import botocore.auth
from botocore import xform_name
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials


@functools.cache
def _client(endpoint, region):
    return boto3.client("sqs", region, endpoint_url=endpoint)


def call(endpoint, region, action, of):
    return getattr(_client(endpoint, region), xform_name(action))(**of)


def sign(url, headers, body, keys, region):
    now = datetime.datetime.strptime(headers["x-amz-date"], "%Y%m%dT%H%M%SZ")
    # botocore adds the time and the session token itself.
    given = {name: headers[name] for name in ("content-type", "x-amz-target")}
    request = AWSRequest("POST", url, given, body.encode())
    with mock.patch.object(botocore.auth, "get_current_datetime", lambda: now):
        botocore.auth.SigV4Auth(Credentials(*keys), "sqs", region).add_auth(request)
    return request.headers["Authorization"]


if __name__ == "__main__":
    for line in sys.stdin:
        what, arguments = json.loads(line)
        answer = {"call": call, "sign": sign}[what](**arguments)
        print(json.dumps(answer, default=lambda data: base64.b64encode(data).decode()), flush=True)
