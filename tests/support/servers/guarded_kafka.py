"""A broker with a second port for user "relay", who may do what no ACL takes from him.

Admin calls and the tests' consumers use the first port, where everybody may do everything.
"""

from support import cleanup
from support.proxies import kafka_wire
from support.servers.kafka_broker import KafkaBroker

USER = "relay"
PASSWORD = "right"

TOPIC, TRANSACTIONAL_ID = 2, 5
_LITERAL, _WRITE, _DENY = 3, 4, 2
_READ, _ALLOW = 3, 3


def _acl_filter(kind, name, operation, permission):
    return {"ResourceTypeFilter": kind, "ResourceNameFilter": name, "PatternTypeFilter": _LITERAL,
            "PrincipalFilter": f"User:{USER}", "HostFilter": "*", "Operation": operation,
            "PermissionType": permission}


class GuardedKafka(KafkaBroker):
    """client() is the kafka section of a relay that logs in as that user."""

    def client(self):
        return {"bootstrap_servers": self.guarded, "properties": {
            "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
            "sasl.username": USER, "sasl.password": PASSWORD}}

    def forbid(self, name, kind=TOPIC):
        """Take the right to write to the topic, or with the transactional id, away."""
        self._create_acl(kind, name, _WRITE, _DENY)

    def allow(self, name, kind=TOPIC):
        """Give it back."""
        self._change_acls("DeleteAcls", "FilterResults",
                          Filters=[_acl_filter(kind, name, _WRITE, _DENY)])

    def grant_read(self, topic):
        """On a topic without other ACLs this leaves the user READ and DESCRIBE only."""
        self._create_acl(TOPIC, topic, _READ, _ALLOW)

    def _write_files(self, auto_create, log_append_time, message_max_bytes, extra):
        self.guarded = f"{self.host}:{cleanup.free_port()}"
        listeners = f"PLAINTEXT://{self.bootstrap_servers},SASL_PLAINTEXT://{self.guarded}"
        listeners += f",CONTROLLER://{self.host}:{self._controller_port}"
        super()._write_files(auto_create, log_append_time, message_max_bytes, {
            "listeners": listeners, "advertised.listeners": listeners,
            "listener.security.protocol.map":
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.sasl_plaintext.plain.sasl.jaas.config":
                "org.apache.kafka.common.security.plain.PlainLoginModule required "
                f"user_{USER}=\"{PASSWORD}\";",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS", "allow.everyone.if.no.acl.found": "true",
            **extra})

    def _create_acl(self, kind, name, operation, permission):
        self._change_acls("CreateAcls", "Results", Creations=[{
            "ResourceType": kind, "ResourceName": name, "ResourcePatternType": _LITERAL,
            "Principal": f"User:{USER}", "Host": "*", "Operation": operation,
            "PermissionType": permission}])
        # The controller answers before the broker knows.
        wanted = _acl_filter(kind, name, operation, permission)
        cleanup.wait_until(
            lambda: kafka_wire.call(self.port, "DescribeAcls", 2, **wanted)["Resources"],
            30, "the broker to apply the ACL", 0.01)

    def _change_acls(self, api, results, **request):
        """Debian 12's confluent-kafka has no calls for ACLs, and Kafka's own tool starts a JVM."""
        (result,) = kafka_wire.call(self.port, api, 2, **request)[results]
        assert result["ErrorCode"] == 0, result
