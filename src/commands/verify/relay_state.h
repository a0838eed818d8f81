// RelayState reads the relay's progress and the events that it has set aside.
//
// It reads the slot, the checkpoint topic and the dead-letter queue, so it needs no running relay
// and disturbs none. Calls block, and return database and Kafka errors. The constructor's arguments
// must outlive the object.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "commands/verify/set_aside.h"
#include "commands/verify/table_scan.h"
#include "commands/verify/topic_scan.h"
#include "core/ports/position.h"
#include "postgres/dead_letters/discards.h"

namespace outrider::verify {

struct Letter {
  std::string table;
  std::string event_id;
  /// The dead letter's number in its table; unset if it is stored in a topic.
  std::optional<std::int64_t> number;
  std::string reason;
  std::string error;
  std::string key;
  std::int64_t attempts = 0;
};
using LetterVisitor = std::function<Result<>(const Letter&)>;
using DiscardVisitor = std::function<Result<>(const Discard&)>;
/// Receives the index of a scanned table, and an event id.
using SetAsideVisitor = std::function<Result<>(std::uint32_t, std::string_view, const SetAside&)>;

class RelayState {
 public:
  /// If `kafka` is null, only the database is read.
  RelayState(const PipelineConfig& config, const Options& options, const ScannedTables& scanned,
             Database& database, KafkaReader* kafka, Activity& activity)
      : config_(config),
        options_(options),
        scanned_(scanned),
        database_(database),
        kafka_(kafka),
        activity_(activity) {}

  /// Waits up to Options::wait_seconds for a running relay to advance the slot past all scanned
  /// rows, and returns the relay's progress.
  Result<RelayProgress> await_progress();
  Result<> read_dead_letters(const LetterVisitor& visit);
  /// Visits the dead letters in the Kafka dead-letter topic. read_dead_letters() calls this too.
  Result<> read_letter_topic(const LetterVisitor& visit);
  /// Call it after read_dead_letters(). Returns the facts of an event that neither has visited.
  Result<EventFacts> read_discards(const DiscardVisitor& visit);
  /// Calls both, for the scanned tables.
  Result<EventFacts> read_set_aside(const SetAsideVisitor& visit);

 private:
  Result<RelayProgress> await_slot();
  Result<std::optional<StoredPosition>> stored_position();
  Result<bool> snapshot_is_due(bool has_slot);
  Result<> read_whole_topic(const std::string& topic, const RecordVisitor& visit);
  Result<> read_letter_table(Database& database, const LetterVisitor& visit);
  Result<> read_polled_letters(std::uint32_t index, const LetterVisitor& visit);

  const PipelineConfig& config_;
  const Options& options_;
  const ScannedTables& scanned_;
  Database& database_;
  KafkaReader* const kafka_;
  Activity& activity_;
};

}  // namespace outrider::verify
