"""Kafka's error codes, and the response in which a broker would report one for a request."""

import enum


class Error(enum.IntEnum):
    UNKNOWN_SERVER_ERROR = -1
    CORRUPT_MESSAGE = 2
    UNKNOWN_TOPIC_OR_PARTITION = 3
    LEADER_NOT_AVAILABLE = 5
    NOT_LEADER_OR_FOLLOWER = 6
    REQUEST_TIMED_OUT = 7
    COORDINATOR_LOAD_IN_PROGRESS = 14
    COORDINATOR_NOT_AVAILABLE = 15
    NOT_COORDINATOR = 16
    NOT_ENOUGH_REPLICAS = 19
    NOT_ENOUGH_REPLICAS_AFTER_APPEND = 20
    TOPIC_AUTHORIZATION_FAILED = 29
    TOPIC_ALREADY_EXISTS = 36
    INVALID_CONFIG = 40
    NOT_CONTROLLER = 41
    UNSUPPORTED_FOR_MESSAGE_FORMAT = 43
    POLICY_VIOLATION = 44
    CONCURRENT_TRANSACTIONS = 51
    KAFKA_STORAGE_ERROR = 56
    INVALID_RECORD = 87


def has_error(part):
    """Whether a response, or a part of one, reports an error anywhere."""
    if isinstance(part, dict):
        return any(
            value if name.endswith("ErrorCode") else has_error(value)
            for name, value in part.items()
        )
    return isinstance(part, list) and any(map(has_error, part))


def error_response(api, request, code, real=None):
    """The body that fails every part of `request`. Metadata needs the broker's `real` response."""
    failed = {"ErrorCode": code, "ErrorMessage": None}
    match api:
        case "InitProducerId" | "EndTxn":
            return {**failed, "ProducerId": -1, "ProducerEpoch": -1}
        case "FindCoordinator":
            nobody = {**failed, "NodeId": -1, "Port": -1}
            keys = request.get("CoordinatorKeys", ())
            return {**nobody, "Coordinators": [{**nobody, "Key": key} for key in keys]}
        case "Metadata":
            return {**real, "Topics": [_topic_metadata(topic, code) for topic in real["Topics"]]}
        case "CreateTopics":
            return {"Topics": [{**failed, "Name": topic["Name"]} for topic in request["Topics"]]}
        case "DescribeConfigs":
            return {"Results": [{**resource, **failed} for resource in request["Resources"]]}
        case "Produce":
            topics = _per_partition(
                request["TopicData"],
                ("PartitionData", "PartitionResponses"),
                lambda asked: {**failed, "Index": asked["Index"], "BaseOffset": -1},
            )
            return {"Responses": topics}
        case "Fetch":
            topics = _per_partition(
                request["Topics"],
                ("Partitions", "Partitions"),
                lambda asked: {**failed, "PartitionIndex": asked["Partition"], "HighWatermark": -1},
            )
            return {"Responses": topics}
        case "ListOffsets":
            topics = _per_partition(
                request["Topics"],
                ("Partitions", "Partitions"),
                lambda asked: {**failed, "PartitionIndex": asked["PartitionIndex"]},
            )
            return {"Topics": topics}
        case "AddPartitionsToTxn":
            topics = _per_partition(
                request["V3AndBelowTopics"],
                ("Partitions", "ResultsByPartition"),
                lambda index: {"PartitionIndex": index, "PartitionErrorCode": code},
            )
            return {"ResultsByTopicV3AndBelow": topics}
    raise ValueError(f"no error response is defined for {api}")


def _per_partition(topics, fields, answer):
    asked, answered = fields
    return [{**topic, answered: [answer(one) for one in topic[asked]]} for topic in topics]


def _topic_metadata(topic, code):
    if code != Error.LEADER_NOT_AVAILABLE:
        return {**topic, "ErrorCode": code, "Partitions": []}
    leaderless = [{**one, "ErrorCode": code, "LeaderId": -1} for one in topic["Partitions"]]
    return {**topic, "Partitions": leaderless}
