#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <variant>

#include "base/parse_number.h"
#include "base/text.h"
#include "config/layers.h"
#include "config/related_options.h"
#include "config/secrets.h"
#include "config/sink_choice.h"
#include "config/sink_options.h"

namespace outrider {
namespace {

constexpr std::size_t kSlotBytesMax = 63;
constexpr int kPortMax = 65'535;
constexpr std::size_t kTopicBytesMax = 249;
constexpr std::size_t kPrefixBytesMax = 100;
constexpr std::size_t kSocketPathBytesMax = 107;  // sockaddr_un, unix(7).

bool is_pipeline_name(std::string_view name) {
  return is_alnum_or(name, "_-") && to_lower(name) == name;
}

// ReplicationSlotValidateName in PostgreSQL; NAMEDATALEN is 64.
bool is_slot_name(std::string_view name) {
  return !name.empty() && name.size() <= kSlotBytesMax && is_alnum_or(name, "_") &&
         to_lower(name) == name;
}

bool is_port(std::string_view text, int least) {
  const int number = parse_number<int>(text).value_or(-1);
  return number >= least && number <= kPortMax;
}

bool is_listen_address(std::string_view text) {
  std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || colon == 0 || colon + 1 == text.size()) {
    return false;
  }
  std::string_view host = text.substr(0, colon);
  bool bracketed = host.starts_with('[') && host.ends_with(']') && host.size() > 2;
  if (!bracketed && host.find_first_of(":[] ") != std::string_view::npos) {
    return false;
  }
  return is_port(text.substr(colon + 1), 0);
}

/// The value may be a secret somebody put into the wrong line, so it is not shown.
bool is_broker(std::string_view text) {
  return is_listen_address(text) && text.find_first_of("/@ \t") == std::string_view::npos &&
         is_port(text.substr(text.rfind(':') + 1), 1);
}

/// As the broker takes it (Topic.validate in Apache Kafka).
bool is_topic_name(std::string_view name) {
  return !name.empty() && name.size() <= kTopicBytesMax && name != "." && name != ".." &&
         is_alnum_or(name, "._-");
}

/// What wal2json can filter by: its list knows no way to write a comma, a blank or a backslash.
bool is_message_prefix(std::string_view prefix) {
  return !prefix.empty() && prefix.size() <= kPrefixBytesMax && is_alnum_or(prefix, "_-.:/");
}

std::string checkpoint_place(const PipelineConfig& config) {
  return capabilities_of(config.sink()).position_topic ? "delivery.position_topic"
                                                       : words_of(config.sink()).checkpoints;
}

class Validator {
 public:
  Validator(const std::string& source, bool complete, LoadedConfig& loaded, Problems& problems)
      : source_(source), complete_(complete), loaded_(loaded), problems_(problems) {}

  void run() {
    const std::string& listen = loaded_.config.http.listen;
    if (!listen.empty() && !is_listen_address(listen)) {
      problem("http.listen", "found \"" + listen +
                                 "\"; allowed: host:port or [ipv6]:port with a port up to 65535, "
                                 "or an empty text for no HTTP");
    }
    control_socket(loaded_.config.control.socket);
    if (complete_ && loaded_.config.pipelines.empty() && !problems_.has("pipelines")) {
      problems_.add(source_, "pipelines",
                    "no pipeline is defined; give -c a file that has one, "
                    "with name, source.dsn and " +
                        required_sink_options(kSinkKinds));
    }
    for (std::size_t i = 0; i < loaded_.config.pipelines.size(); ++i) {
      at_ = "pipelines[" + std::to_string(i) + "]";
      pipeline(i, loaded_.config.pipelines[i]);
    }
    const auto all = std::make_shared<const std::vector<PipelineConfig>>(loaded_.config.pipelines);
    for (PipelineConfig& each : loaded_.config.pipelines) {
      each.cleanup.file_pipelines = all;
    }
  }

 private:
  // Where the value was written, or else where its pipeline begins.
  std::string place_of(const std::string& path) const {
    if (auto found = loaded_.origins.find(path); found != loaded_.origins.end()) {
      return found->second.place();
    }
    auto found = loaded_.origins.find(at_);
    return found == loaded_.origins.end() ? source_ : found->second.place();
  }

  void problem(const std::string& path, const std::string& what) {
    if (!problems_.has(path)) {
      problems_.add(place_of(path), path, what);
    }
  }

  bool is_written(const std::string& path) const { return loaded_.origins.count(path) > 0; }

  void pipeline(std::size_t index, PipelineConfig& config) {
    const SinkChoice choice = choose_sink(loaded_, index, problems_);
    config.route.sink = choice.sink;
    for (const OptionFault& fault : choice.faults) {
      problem(fault.path, fault.what);
    }
    if (complete_ && !problems_.has(at_)) {
      required_values(index, config, choice.named);
    }
    names(config);
    messages(config);
    exclusions(index, config);
    router(index, config);
    for (const OptionFault& fault : fit_related_options(loaded_, index)) {
      problem(fault.path, fault.what);
    }
    sink_sections(config);
    delivery(config);
    missed_rows(config);
    dead_letters(config);
    polling(config);
    cleanup(config);
    other_slots(config);
    if (config.source.snapshot == SnapshotMode::only && config.outbox.tables.empty()) {
      problem(at_ + ".source.snapshot",
              "the value \"only\" has nothing to publish without outbox.tables");
    }
    if (config.source.snapshot != SnapshotMode::never && !config.delivery.witness) {
      problem(at_ + ".source.snapshot", "a snapshot's progress is kept in " +
                                            checkpoint_place(config) +
                                            "; set witness: true, or snapshot: never");
    }
  }

  // What the other router would read has no effect, so somebody expects what will not happen.
  void router(std::size_t index, const PipelineConfig& config) {
    if (config.route.router == RouterKind::native) {
      if (!config.debezium.properties.empty()) {
        problem(at_ + ".debezium.properties",
                "has no effect with route.router: native; set route.router: debezium, or remove "
                "it");
      }
      return;
    }
    for (const Option& option : options()) {
      const std::string path = option.concrete_path(index);
      if (option.rule.native_router && is_written(path)) {
        problem(path,
                "has no effect with route.router: debezium; say it in debezium.properties "
                "by Debezium's name, or set route.router: native");
      }
    }
  }

  void polled_status(const MarkConfig& marks) {
    const std::string at = at_ + ".source.polling.";
    if (marks.status_column.empty()) {
      if (marks.waiting_values.empty() && marks.sent_value.empty()) return;
      problem(at + (marks.sent_value.empty() ? "waiting_values" : "sent_value"),
              "needs status_column: name the column that has these values");
    } else if (marks.waiting_values.empty() || marks.sent_value.empty()) {
      problem(at + "status_column",
              "needs waiting_values and sent_value, such as [PENDING] and SENT");
    } else if (std::ranges::count(marks.waiting_values, marks.sent_value) > 0) {
      problem(at + "sent_value",
              "is one of waiting_values, so rows would be sent without end: remove it there");
    } else if (marks.sent_column == marks.status_column) {
      problem(at + "sent_column", "is the status_column too: remove it, or name a time column");
    }
  }

  void polled_flag(const MarkConfig& marks) {
    const std::string at = at_ + ".source.polling.";
    if (!marks.sent_time_column.empty() &&
        (marks.sent_column.empty() || marks.sent_column == marks.sent_time_column)) {
      problem(at + "sent_time_column",
              "needs a flag as sent_column; name a time that has no flag as sent_column alone");
    }
  }

  // PostgreSQL reads an offset as POSIX does, where +07 and UTC+7 lie west of Greenwich.
  void polled_due_zone(const PollingConfig& polling) {
    const std::string& zone = polling.due_zone;
    const std::size_t prefix = zone.starts_with("UTC") || zone.starts_with("GMT") ? 3 : 0;
    if (zone.find_first_of("+-0123456789") == prefix) {
      problem(at_ + ".source.polling.due_zone",
              "is an offset, whose sign PostgreSQL would reverse: name a zone, such as "
              "Asia/Jakarta");
    } else if (!zone.empty() && polling.due_column.empty()) {
      problem(at_ + ".source.polling.due_zone",
              "needs due_column: without it every row is sent at once");
    }
  }

  // What a table that is polled cannot give; silence would promise it.
  void polling(const PipelineConfig& config) {
    polled_status(config.source.polling);
    polled_flag(config.source.polling);
    polled_due_zone(config.source.polling);
    if (config.source.mode != SourceMode::polling) {
      return;
    }
    if (config.source.polling.channel.size() > kSlotBytesMax) {
      problem(at_ + ".source.polling.channel", "is longer than PostgreSQL's limit of 63 bytes");
    }
    const std::string how = "; with source.mode: polling ";
    if (config.delivery.guarantee == Delivery::exactly_once) {
      problem(at_ + ".delivery.guarantee",
              "exactly_once keeps the position in the log in the same transaction as the records" +
                  how + "there is none, so a crash may repeat records: set at_least_once");
    }
    if (config.source.snapshot != SnapshotMode::never) {
      problem(at_ + ".source.snapshot", "is for rows older than a slot" + how +
                                            "all rows that are not processed are published: set "
                                            "never");
    }
    if (!config.outbox.messages.prefixes.empty()) {
      problem(at_ + ".outbox.messages.prefixes",
              "logical messages exist only in the WAL" + how + "only rows are seen: remove it");
    }
    if (config.outbox.skip_replicated) {
      problem(at_ + ".outbox.skip_replicated",
              "only the WAL shows a row's origin" + how + "all rows are sent: set false");
    }
    if (config.outbox.position_headers) {
      problem(at_ + ".outbox.position_headers",
              "checkpoints are positions in the WAL" + how + "there are none: set false");
    }
    if (config.route.router == RouterKind::debezium) {
      problem(
          at_ + ".route.router",
          "Debezium's router needs details of a row that only the WAL has" + how + "set native");
    }
    if (config.dead_letters.on_topic_error == OnTopicError::dead_letter) {
      problem(at_ + ".dead_letters.on_topic_error", "a row is not at fault when its topic is" +
                                                        how +
                                                        "it waits in its table: set wait or stop");
    }
    if (!config.dead_letters.topic.empty() || !config.dead_letters.dsn.empty()) {
      problem(
          at_ + (config.dead_letters.topic.empty() ? ".dead_letters.dsn" : ".dead_letters.topic"),
          "names a place for dead letters" + how + "they stay in the outbox table: remove it");
    }
  }

  void cleanup(const PipelineConfig& config) {
    if (config.cleanup.retention_ms == 0) {
      return;
    }
    if (config.source.mode == SourceMode::wal && config.source.allow_row_filter) {
      problem(at_ + ".cleanup.retention_ms",
              std::string("the clean-up would remove rows that the row filter has kept from ") +
                  words_of(config.sink()).name +
                  "; set retention_ms: 0, or leave out source.allow_row_filter");
    }
    if (config.outbox.skip_replicated) {
      problem(at_ + ".cleanup.retention_ms",
              "the clean-up would remove replicated rows, which were not sent; set retention_ms: "
              "0, or outbox.skip_replicated: false");
    }
    if (config.outbox.tables.empty()) {
      problem(at_ + ".cleanup.retention_ms",
              "there is no outbox table to clean up: remove it, or set outbox.tables");
    }
    if (config.source.mode == SourceMode::wal && !config.delivery.witness) {
      problem(at_ + ".cleanup.retention_ms",
              "the clean-up needs receipts, and those need the checkpoint in " +
                  checkpoint_place(config) + "; set witness: true, or retention_ms: 0");
    }
  }

  void other_slots(const PipelineConfig& config) {
    const CleanupConfig& cleanup = config.cleanup;
    const std::string path = at_ + ".cleanup.other_slots";
    if (cleanup.retention_ms > 0 && !cleanup.names_other_slots && !config.outbox.filter.empty()) {
      problem(path,
              "is required for a clean-up beside a filter: list the slots of the other pipelines "
              "that read these tables, or write []");
    }
    for (const std::string& slot : cleanup.other_slots) {
      if (config.source.mode == SourceMode::polling) {
        problem(path,
                "cannot be heeded with source.mode: polling; let a pipeline that has a slot do the "
                "clean-up, or write []");
      } else if (!is_slot_name(slot) || slot == config.source.slot) {
        problem(path, "found \"" + slot +
                          "\"; allowed: the name of another replication slot, 1 to 63 of a-z, 0-9 "
                          "and _");
      }
    }
  }

  void sink_sections(const PipelineConfig& config) {
    for (const SinkKind sink : kSinkKinds) {
      const SinkOptions section = options_of(sink);
      if (section.validate == nullptr) continue;
      for (const OptionFault& fault : section.validate(config)) {
        problem(at_ + "." + fault.path, fault.what);
      }
    }
  }

  void control_socket(const std::string& path) {
    if (!path.empty() && path != "auto" &&
        (path.front() != '/' || path.size() > kSocketPathBytesMax)) {
      problem("control.socket", "found \"" + path + "\"; allowed: an absolute path of at most " +
                                    std::to_string(kSocketPathBytesMax) +
                                    " bytes, auto, or an empty text for no socket");
    }
  }

  void messages(const PipelineConfig& config) {
    const std::vector<std::string>& prefixes = config.outbox.messages.prefixes;
    const bool native = config.route.router == RouterKind::native;
    if (config.outbox.tables.empty() && prefixes.empty() && native) {
      problem(at_ + ".outbox.tables",
              "is empty, and so is outbox.messages.prefixes; name what events are written to");
    }
    for (const std::string& prefix : prefixes) {
      if (!is_message_prefix(prefix)) {
        problem(at_ + ".outbox.messages.prefixes",
                "found \"" + prefix + "\"; allowed in a prefix: 1 to " +
                    std::to_string(kPrefixBytesMax) + " of a-z, A-Z, 0-9 and _ - . : /");
      }
    }
  }

  void delivery(const PipelineConfig& config) {
    const DeliveryConfig& delivery = config.delivery;
    const bool exactly_once = delivery.guarantee == Delivery::exactly_once;
    topic_name(".delivery.position_topic", delivery.position_topic);
    if (exactly_once && !delivery.witness) {
      problem(at_ + ".delivery.witness",
              "exactly_once keeps its position in Kafka, which is the witness; remove "
              "\"witness: false\", or set guarantee: at_least_once");
    } else if (delivery.on_slot_lost == OnSlotLost::recreate && !delivery.witness) {
      problem(at_ + ".delivery.on_slot_lost",
              "without a checkpoint (delivery.witness) the relay cannot tell which events a new "
              "slot misses; set witness: true, or on_slot_lost: auto");
    }
  }

  // Polling misses no row, and `change-over` uses one file for both modes.
  void missed_rows(const PipelineConfig& config) {
    const DeliveryConfig& delivery = config.delivery;
    if (delivery.on_missed_rows != OnMissedRows::send) return;
    if (config.source.mode == SourceMode::polling) return;
    const auto contradicts = [this](bool does, const char* option, const std::string& why) {
      if (!does || !is_written(at_ + option)) return;
      problem(at_ + option, "contradicts delivery.on_missed_rows: send, which " + why +
                                "; remove it, or set on_missed_rows: report");
    };
    contradicts(delivery.on_slot_lost == OnSlotLost::stop, ".delivery.on_slot_lost",
                "goes on after a lost slot");
    contradicts(delivery.receipts == Receipts::off, ".delivery.receipts", "needs receipts");
    contradicts(!delivery.witness, ".delivery.witness", "needs a checkpoint");
    contradicts(config.source.allow_row_filter, ".source.allow_row_filter",
                "would send the rows that the publication withholds");
    contradicts(config.outbox.skip_replicated, ".outbox.skip_replicated",
                "would send the replicated rows");
    contradicts(config.source.snapshot == SnapshotMode::only, ".source.snapshot",
                "needs the stream");
  }

  void dead_letters(PipelineConfig& config) {
    DeadLetterConfig& letters = config.dead_letters;
    if (!letters.topic.empty() && !is_written(at_ + ".dead_letters.on_poison")) {
      letters.on_poison = OnPoison::dead_letter;
    }
    if (capabilities_of(config.sink()).position_topic) {
      kafka_topics(config);
    }
    if (!letters.topic.empty() && letters.on_poison == OnPoison::park_key) {
      problem(at_ + ".dead_letters.on_poison",
              "park_key has to read dead letters back, which needs the table; remove "
              "dead_letters.topic, or set on_poison: dead_letter");
    }
  }

  // The names of the other sinks are judged with the route (pipeline/pipeline_check.h).
  void kafka_topics(const PipelineConfig& config) {
    const std::string& letters = config.dead_letters.topic;
    if (!letters.empty()) topic_name(".dead_letters.topic", letters);
    apart_from_positions(config, ".route.topic", config.route.topic, "events");
    apart_from_positions(config, ".dead_letters.topic", letters, "dead letters");
  }

  void apart_from_positions(const PipelineConfig& config, const char* key, const std::string& topic,
                            const char* content) {
    if (topic.empty() || topic != config.delivery.position_topic) return;
    problem(at_ + key, "\"" + topic + "\" is delivery.position_topic, which is compacted: " +
                           content + " would be deleted; name another topic");
  }

  void topic_name(const std::string& key, const std::string& name) {
    if (!is_topic_name(name)) {
      problem(at_ + key, "found \"" + name +
                             "\"; allowed in the name of a topic: 1 to 249 of a-z, A-Z, 0-9, . _ "
                             "and -, but not . or ..");
    }
  }

  void required_values(std::size_t index, PipelineConfig& config, bool names_sink) {
    for (const Option& option : options()) {
      if (!option.rule.required || !option.in_pipeline() || !option.applies_to(config.sink())) {
        continue;
      }
      Field field = option.field({&loaded_.config, &config});
      auto* text = std::get_if<std::string*>(&field);
      auto* secret = std::get_if<SecretText*>(&field);
      if ((text != nullptr && (*text)->empty()) || (secret != nullptr && (*secret)->empty())) {
        problem(option.concrete_path(index),
                std::string("is required and has no default") +
                    (option.sink() && !names_sink
                         ? "; the pipeline names no sink: write this, " +
                               required_sink_options(std::span(kSinkKinds).subspan(1))
                         : ""));
      }
    }
  }

  void names(const PipelineConfig& config) {
    if (!is_pipeline_name(config.name)) {
      problem(at_ + ".name", "found \"" + config.name + "\"; allowed: a-z, 0-9, _ and -");
    }
    const std::string& slot = config.source.slot;
    if (!is_slot_name(slot)) {
      problem(at_ + ".source.slot", "found \"" + slot +
                                        "\"; allowed in the name of a replication slot: 1 to 63 of "
                                        "a-z, 0-9 and _");
    }
    if (const std::string& server = config.source.name; !server.empty() && !is_slot_name(server)) {
      problem(at_ + ".source.name",
              "found \"" + server + "\"; allowed: at most 63 of a-z, 0-9 and _");
    }
    unique(names_, config.name, ".name", "the name of");
    unique(slots_, slot, ".source.slot", "the slot of");
  }

  void unique(std::map<std::string, std::string>& seen, const std::string& value,
              const std::string& key, const std::string& whose) {
    if (value.empty()) {
      return;
    }
    auto [first, is_new] = seen.emplace(value, at_);
    if (!is_new) {
      problem(at_ + key, "\"" + value + "\" is already " + whose + " " + first->second +
                             "; each pipeline needs its own");
    }
  }

  void exclusions(std::size_t index, PipelineConfig& config) {
    for (const Option& option : options()) {
      if (option.is_excluded({&loaded_.config, &config}) &&
          is_written(option.concrete_path(index))) {
        const Option* other = find_option(option.rule.excluded_by);
        problem(option.concrete_path(index),
                "has no effect beside " + std::string(other->key()) + " (" +
                    loaded_.origin_of(other->concrete_path(index)).place() +
                    "); remove one of the two");
      }
    }
  }

  const std::string& source_;
  bool complete_;
  LoadedConfig& loaded_;
  Problems& problems_;
  std::string at_;
  std::map<std::string, std::string> names_;
  std::map<std::string, std::string> slots_;
};

}  // namespace

Result<> check_bootstrap_servers(std::string_view servers) {
  std::size_t number = 0;
  for (const std::string_view part : split_at(servers, ',')) {
    ++number;
    const std::string_view one = trim(part, " ");
    if (!is_broker(one)) {
      const bool scheme = one.find("://") != std::string_view::npos;
      return fail(ErrorKind::configuration,
                  "broker " + std::to_string(number) + " of the list is not host:port" +
                      (scheme ? ", it begins with a scheme" : ""),
                  "write host:port[,host:port…] with ports from 1 to 65535" +
                      std::string(scheme ? "; for TLS or SASL set security.protocol in "
                                           "kafka.properties"
                                         : ""));
    }
  }
  return {};
}

void validate(const std::string& source, bool complete, LoadedConfig& loaded, Problems& problems) {
  Validator(source, complete, loaded, problems).run();
}

}  // namespace outrider
