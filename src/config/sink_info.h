// Describes a sink's capabilities, and the terms that user-facing messages use for the sink.
//
// Each sink declares both in src/sinks/NAME/config/settings.h. The defaults describe a plain
// message queue behind KeyedSink.
#pragma once

namespace outrider {

struct SinkCapabilities {
  /// True if the sink commits records and their checkpoint atomically, as exactly_once requires.
  bool transactions = false;
  /// True if checkpoints are stored in delivery.position_topic instead of the checkpoint table.
  bool position_topic = false;
  /// True if a record can be sent to a specific partition of its topic.
  bool partitions = false;
  /// True if the broker deletes records by their timestamp, so an old event may expire on arrival.
  bool retention = false;
  /// True if `outrider verify` can read published records back.
  bool verifiable = false;
  /// True if the broker may deduplicate records by id. The source must then give each row a
  /// globally unique id, or distinct rows could be dropped as duplicates.
  bool deduplicates = false;
  /// True if topic names allow only letters, digits, '.', '_' and '-', not all printable UTF-8.
  bool strict_topic_names = false;
  /// True if only a service that embeds the relay can open the sink, and so no command can send.
  bool only_in_service = false;
};

struct SinkWords {
  /// The name of the sink's configuration section, such as "kafka". It also labels sink errors.
  const char* section;
  const char* name;
  /// The name that messages use for the sink's checkpoint store.
  const char* checkpoints = "the checkpoint table";
  /// The broker's term for its destinations, such as "topics" or "queues".
  const char* destinations = "queues";
  const char* size_setting = nullptr;  ///< The topic setting that limits a record's size, if any.
  /// The numbers of the `outrider doctor` checks that examine this sink's topics, if any.
  const char* topic_checks = nullptr;
};

}  // namespace outrider
