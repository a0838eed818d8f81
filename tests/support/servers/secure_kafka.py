"""A broker with a port for each way to log in: TLS, mutual TLS, SASL over TLS, a token.

Its certificate is made by servers/certificates.py. The tests' own admin calls and consumers use the
plain first port. reach(way) is the kafka section of a relay for one of the ways in LISTENERS.
"""

import base64
import json
import os
import re
import time

from support import cleanup
from support.clients import scram
from support.servers.certificates import Authority
from support.servers.kafka_broker import KafkaBroker

USER = "relay"
PASSWORD = "right"

# Name of the listener: (protocol, mechanisms, whether a client certificate is asked for).
LISTENERS = {
    "TLS": ("SSL", None, "none"),
    "MTLS": ("SSL", None, "required"),
    "SASLTLS": ("SASL_SSL", ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"), "none"),
    "BOTH": ("SASL_SSL", ("PLAIN", "SCRAM-SHA-512"), "required"),
    "TOKEN": ("SASL_PLAINTEXT", ("OAUTHBEARER",), "none"),
}
_SECURITY = "org.apache.kafka.common.security."
_JAAS = {
    "PLAIN": _SECURITY + f"plain.PlainLoginModule required user_{USER}=\"{PASSWORD}\";",
    "SCRAM-SHA-256": _SECURITY + "scram.ScramLoginModule required;",
    "SCRAM-SHA-512": _SECURITY + "scram.ScramLoginModule required;",
    "OAUTHBEARER": _SECURITY + "oauthbearer.OAuthBearerLoginModule required"
                   " unsecuredLoginStringClaim_sub=\"admin\";",
}


class SecureKafka(KafkaBroker):
    """`host_name` is what its certificate says; `relogin_ms` ends a login after so long."""

    def __init__(self, *, host_name="127.0.0.1", relogin_ms=0, **options):
        self.authority = Authority()
        self._host_name = host_name
        self._relogin_ms = relogin_ms
        self.ports = {name: cleanup.free_port() for name in LISTENERS}
        super().__init__(**options)
        self.set_scram_password(PASSWORD)

    def reach(self, way, **properties):
        """Brokers and properties, the authority in them; `_` in a name stands for a dot."""
        protocol = LISTENERS[way][0]
        known = {"security.protocol": protocol}
        if "SSL" in protocol:
            known["ssl.ca.location"] = self.authority.path
        given = {name.replace("_", "."): value for name, value in properties.items()}
        return {"bootstrap_servers": f"{self.host}:{self.ports[way]}",
                "properties": {name: value for name, value in {**known, **given}.items()
                               if value is not None}}

    def login(self, mechanism, password=PASSWORD, way="SASLTLS", **properties):
        return self.reach(way, sasl_mechanism=mechanism, sasl_username=USER,
                          sasl_password=password, **properties)

    def set_plain_password(self, password):
        """It stands in the broker's file, so the broker starts anew."""
        path = os.path.join(self.directory, "server.properties")
        with open(path, encoding="utf-8") as file:
            text = re.sub(f"user_{USER}=\"[^\"]*\"", f"user_{USER}=\"{password}\"", file.read())
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        self.restart()

    def set_scram_password(self, password, user=USER):
        """For both mechanisms; connections of now stay as they are."""
        scram.set_password((self.host, self.port), user, password)

    def _write_files(self, auto_create, log_append_time, message_max_bytes, extra):
        listeners = f"PLAINTEXT://{self.bootstrap_servers}"
        protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
        settings = {"ssl.keystore.type": "PEM", "ssl.keystore.location": self._keystore(),
                    "ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority.path,
                    "connections.max.reauth.ms": str(self._relogin_ms)}
        for name, (protocol, mechanisms, client) in LISTENERS.items():
            listeners += f",{name}://{self.host}:{self.ports[name]}"
            protocols += f",{name}:{protocol}"
            own = f"listener.name.{name.lower()}."
            settings[own + "ssl.client.auth"] = client
            if mechanisms:
                settings[own + "sasl.enabled.mechanisms"] = ",".join(mechanisms)
            for mechanism in mechanisms or ():
                settings[f"{own}{mechanism.lower()}.sasl.jaas.config"] = _JAAS[mechanism]
        settings["listener.name.token.oauthbearer.sasl.server.callback.handler.class"] = (
            _SECURITY + "oauthbearer.internals.unsecured."
            "OAuthBearerUnsecuredValidatorCallbackHandler")
        super()._write_files(auto_create, log_append_time, message_max_bytes, {
            "listeners": f"{listeners},CONTROLLER://{self.host}:{self._controller_port}",
            "advertised.listeners": listeners, "listener.security.protocol.map": protocols,
            **settings, **extra})

    def _keystore(self):
        certificate, key = self.authority.issue("broker", self._host_name)
        path = os.path.join(self.directory, "broker.pem")
        with open(path, "w", encoding="ascii") as out:
            for part in (key, certificate):
                with open(part, encoding="ascii") as text:
                    out.write(text.read())
        return path


def unsigned_token(seconds=3600, subject=USER):
    """A JWT without a signature, as the broker's validator for tests takes it."""
    def part(content):
        return base64.urlsafe_b64encode(json.dumps(content).encode()).decode().rstrip("=")

    now = time.time()
    return (part({"alg": "none"}) + "."
            + part({"sub": subject, "iat": now - 60, "exp": now + seconds}) + ".")
